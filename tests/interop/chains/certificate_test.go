package chains

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"slices"
	"testing"
	"testing/cryptotest"
	"time"
)

// This file encodes certificates by hand, because x509.CreateCertificate refuses to make most of the interesting ones.

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func tagged(tag byte, parts ...[]byte) []byte {
	return must(asn1.Marshal(asn1.RawValue{
		Class: int(tag >> 6), IsCompound: tag&0x20 != 0, Tag: int(tag & 0x1f), Bytes: slices.Concat(parts...),
	}))
}

func sequence(parts ...[]byte) []byte { return tagged(0x30, parts...) }
func integer(n int) []byte            { return must(asn1.Marshal(n)) }
func oid(arcs ...int) []byte          { return must(asn1.Marshal(asn1.ObjectIdentifier(arcs))) }

var (
	derTrue = []byte{1, 1, 0xff}
	derNull = []byte{5, 0}
)

// The last arc of the extensions under 2.5.29.
const (
	subjectKeyID      = 14
	keyUsage          = 15
	subjectAltName    = 17
	basicConstraints  = 19
	nameConstraints   = 30
	policies          = 32
	policyMappings    = 33
	authorityKeyID    = 35
	policyConstraints = 36
	extKeyUsage       = 37
	inhibitAnyPolicy  = 54
)

type extension struct {
	id       int
	critical bool
	value    []byte
}

type scheme int

const (
	withSHA256 scheme = iota
	withSHA512
	withSHA1
	withSHA224
	withPSS
	withShortSalt
)

type certificate struct {
	version, serial     int
	subject, issuer     []byte
	key, signer         crypto.Signer
	notBefore, notAfter int // years
	extensions          []extension
	scheme              scheme
	corrupt             bool
}

func (c *certificate) clone() *certificate {
	twin := *c
	twin.serial += 1000
	twin.extensions = slices.Clone(c.extensions)
	return &twin
}

func (c *certificate) remove(id int) {
	c.extensions = slices.DeleteFunc(c.extensions, func(e extension) bool { return e.id == id })
}

func (c *certificate) set(id int, critical bool, value []byte) {
	c.remove(id)
	c.extensions = append(c.extensions, extension{id, critical, value})
}

func name(stringTag byte, commonName string) []byte {
	return sequence(tagged(0x31, sequence(oid(2, 5, 4, 3), tagged(stringTag, []byte(commonName)))))
}

func (c *certificate) algorithm() ([]byte, crypto.SignerOpts) {
	hash := [...]crypto.Hash{crypto.SHA256, crypto.SHA512, crypto.SHA1, crypto.SHA224, crypto.SHA256, crypto.SHA256}[c.scheme]
	switch c.signer.(type) {
	case ed25519.PrivateKey:
		return sequence(oid(1, 3, 101, 112)), crypto.Hash(0)
	case *ecdsa.PrivateKey:
		arcs := map[crypto.Hash][]int{crypto.SHA1: {1}, crypto.SHA224: {3, 1}, crypto.SHA256: {3, 2}, crypto.SHA512: {3, 4}}
		return sequence(oid(append([]int{1, 2, 840, 10045, 4}, arcs[hash]...)...)), hash
	}
	pkcs1 := func(arc int) []byte { return oid(1, 2, 840, 113549, 1, 1, arc) }
	if c.scheme < withPSS {
		return sequence(pkcs1([...]int{11, 13, 5, 14}[c.scheme]), derNull), hash
	}
	salt := map[scheme]int{withPSS: 32, withShortSalt: 16}[c.scheme]
	digest := sequence(oid(2, 16, 840, 1, 101, 3, 4, 2, 1), derNull)
	parameters := sequence(tagged(0xa0, digest), tagged(0xa1, sequence(pkcs1(8), digest)), tagged(0xa2, integer(salt)))
	return sequence(pkcs1(10), parameters), &rsa.PSSOptions{SaltLength: salt, Hash: hash}
}

func (c *certificate) encode() []byte {
	var version, extensions []byte
	if c.version != 1 {
		version = tagged(0xa0, integer(c.version-1))
	}
	for _, e := range c.extensions {
		var critical []byte
		if e.critical {
			critical = derTrue
		}
		extensions = append(extensions, sequence(oid(2, 5, 29, e.id), critical, tagged(4, e.value))...)
	}
	if extensions != nil {
		extensions = tagged(0xa3, sequence(extensions))
	}
	date := func(year int) []byte { return must(asn1.Marshal(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))) }
	algorithm, options := c.algorithm()
	body := sequence(version, integer(c.serial), algorithm, c.issuer, sequence(date(c.notBefore), date(c.notAfter)),
		c.subject, must(x509.MarshalPKIXPublicKey(c.key.Public())), extensions)
	signature := must(crypto.SignMessage(c.signer, rand.Reader, body, options))
	if c.corrupt {
		signature[len(signature)-1] ^= 1
	}
	return sequence(body, algorithm, tagged(3, []byte{0}, signature))
}

// keys are shared by all chains.
type keys struct {
	common, rare []crypto.Signer
}

// newKeys also seeds all later signatures, because their lengths decide what a damaged PEM file loses.
func newKeys(t *testing.T) *keys {
	cryptotest.SetGlobalRandom(t, *seed)
	k := &keys{}
	for range 8 {
		k.common = append(k.common, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)))
	}
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	k.rare = []crypto.Signer{
		must(edwards, err), must(rsa.GenerateKey(rand.Reader, 1024)), must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
	}
	return k
}
