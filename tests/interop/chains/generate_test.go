package chains

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
)

const (
	past      = 2010
	future    = 2200
	utf8Tag   = 0x0c
	printable = 0x13
)

// A sample starts as a valid chain, and then gets a few mutations, which may or may not break it.
type sample struct {
	*rand.Rand
	keys          *keys
	path          []*certificate // the original chain, from the leaf to the root
	sent, trusted []*certificate // sent does not include the leaf
	host          string
	version       int
	mutations     []string
	format        func(text string) string // changes one of the PEM files
	certs, key    string
	authorities   string
}

func pick[T any](s *sample, choices ...T) T { return choices[s.IntN(len(choices))] }

func (s *sample) chance(percent int) bool { return s.IntN(100) < percent }
func (s *sample) leaf() *certificate      { return s.path[0] }
func (s *sample) root() *certificate      { return s.path[len(s.path)-1] }
func (s *sample) any() *certificate       { return pick(s, s.path...) }
func (s *sample) ca() *certificate        { return pick(s, s.path[1:]...) }

// some concatenates up to limit different choices.
func (s *sample) some(limit int, choices ...[]byte) (all []byte) {
	for _, i := range s.Perm(len(choices))[:1+s.IntN(limit)] {
		all = append(all, choices[i]...)
	}
	return all
}

func (s *sample) anyKey() crypto.Signer {
	if s.chance(8) {
		return pick(s, s.keys.rare...)
	}
	return pick(s, s.keys.common...)
}

func email(text string) []byte { return tagged(0x81, []byte(text)) }
func dns(text string) []byte   { return tagged(0x82, []byte(text)) }
func uri(text string) []byte   { return tagged(0x86, []byte(text)) }
func directory() []byte        { return tagged(0xa4, name(utf8Tag, "other")) }

func ip(addresses ...string) []byte {
	var all []byte
	for _, address := range addresses {
		all = append(all, netip.MustParseAddr(address).AsSlice()...)
	}
	return tagged(0x87, all)
}

// issue makes a CA certificate. Without a parent it is self-signed.
func (s *sample) issue(commonName string, parent *certificate) *certificate {
	c := &certificate{version: 3, serial: 1 + s.IntN(1<<20), subject: name(utf8Tag, commonName), key: s.anyKey(), notBefore: past - 1, notAfter: future + 1}
	if parent == nil {
		parent = c
	}
	c.issuer, c.signer = parent.subject, parent.key
	c.set(basicConstraints, true, sequence(derTrue))
	c.set(subjectKeyID, false, tagged(4, c.subject))
	c.set(authorityKeyID, false, sequence(tagged(0x80, parent.subject)))
	return c
}

func newSample(keys *keys, seed, index uint64) *sample {
	s := &sample{Rand: rand.New(rand.NewPCG(seed, index)), keys: keys, host: "m1.etcd.test"}
	s.version = pick(s, 12, 13, 13, 13)
	s.path = []*certificate{s.issue("root", nil)}
	for i := range pick(s, 0, 1, 1, 2, 3) {
		s.path = slices.Insert(s.path, 0, s.issue(fmt.Sprint("intermediate ", i), s.path[0]))
	}
	s.sent, s.trusted = slices.Clone(s.path[:len(s.path)-1]), []*certificate{s.root()}
	s.path = slices.Insert(s.path, 0, s.issue("leaf", s.path[0]))
	s.leaf().remove(basicConstraints)
	s.leaf().set(subjectAltName, false, sequence(dns(s.host), ip("127.0.0.1")))
	for range pick(s, 1, 1, 2, 2, 3) {
		m := pick(s, mutations...)
		s.mutations = append(s.mutations, m.name)
		m.apply(s)
	}
	s.writePEM()
	return s
}

type mutation struct {
	name  string
	apply func(s *sample)
}

var mutations = []mutation{
	{"version", func(s *sample) {
		c := pick(s, s.root(), s.any())
		c.version = pick(s, 1, 1, 1, 2)
		if s.chance(80) {
			c.extensions = nil
		}
	}},
	{"dates", func(s *sample) { s.invalidateDates(s.any()) }},
	{"twin", (*sample).addTwin},
	{"cross-signing", (*sample).crossSign},
	{"host name", (*sample).changeHostName},
	{"wildcard", func(s *sample) {
		s.host = pick(s, "m2.etcd", "m2.etcd", "M2.Etcd.", "a.m2.etcd", "etcd", "m_2.etcd", "-m.etcd", ".etcd", "*.etcd", "xn--a.etcd")
		s.leaf().set(subjectAltName, false, sequence(s.some(2, dns("*.etcd"), dns("*.ETCD"), dns("m*.etcd"), dns("*.*.etcd"), dns("*"), dns("*.etcd."))))
	}},
	{"IP address", func(s *sample) {
		s.host = pick(s, "127.0.0.1", "::1", "[::1]", "::ffff:127.0.0.1", "127.0.0.01", "fe80::1")
		s.leaf().set(subjectAltName, false, sequence(s.some(4, ip("127.0.0.1"), ip("::1"), ip("::ffff:127.0.0.1"), ip("fe80::1"), dns("127.0.0.1"), dns("*.0.0.1"))))
	}},
	{"odd SAN", func(s *sample) {
		odd := pick(s, dns("caf\xc3\xa9"), dns(""), dns("a b"), dns("a..b"), email("\xff@a"), email("nobody"), tagged(0x87, []byte{1, 2, 3}),
			uri("spiffe://a.test/b"), uri("urn:a:b"), uri("https://a..test"), uri("https://a:b/"), uri("https://a b/"), uri("https://a/%zz"),
			uri("https://%61.test"), uri("https://a%25b"), uri("a_b://c"), uri("1:a"), uri("a/b:c"), directory())
		s.any().set(subjectAltName, s.chance(50), sequence(pick(s, dns(s.host), dns(s.host), nil), odd))
	}},
	{"key IDs", func(s *sample) {
		switch c := s.any(); s.IntN(6) {
		case 0, 1:
			c.remove(pick(s, subjectKeyID, authorityKeyID))
		case 2, 3:
			c.set(subjectKeyID, s.chance(20), tagged(4, []byte("wrong")))
		default:
			c.set(authorityKeyID, s.chance(20), sequence(pick(s, tagged(0x80, []byte("wrong")), slices.Concat(tagged(0xa1, directory()), tagged(0x82, []byte{7})))))
		}
	}},
	{"basic constraints", func(s *sample) {
		if c := s.any(); s.chance(25) {
			c.remove(basicConstraints)
		} else {
			c.set(basicConstraints, s.chance(50), sequence(pick(s, derTrue, derTrue, nil), pick(s, nil, integer(0), integer(-1))))
		}
	}},
	{"path length", func(s *sample) { s.ca().set(basicConstraints, true, sequence(derTrue, integer(s.IntN(3)))) }},
	{"key usage", func(s *sample) {
		c := s.any()
		if c == s.leaf() {
			s.version = 13 // in TLS 1.2, OpenSSL demands digitalSignature of a server's ECDSA key (docs/guides/tls.md)
		}
		c.set(keyUsage, s.chance(50), tagged(3, pick(s, []byte{2, 0x04}, []byte{1, 0x86}, []byte{7, 0x80}, []byte{5, 0x20}, []byte{0})))
	}},
	{"extended key usage", func(s *sample) {
		usage := func(arc int) []byte { return oid(1, 3, 6, 1, 5, 5, 7, 3, arc) }
		for range 1 + s.IntN(2) {
			usages := s.some(3, usage(1), usage(2), usage(1), usage(2), usage(3), oid(2, 5, 29, 37, 0), oid(1, 2, 3), oid(2, 16, 840, 1, 113730, 4, 1), nil)
			s.any().set(extKeyUsage, s.chance(30), sequence(usages))
		}
	}},
	{"DNS constraints", func(s *sample) {
		s.constrain([][]byte{dns("m2.etcd.test"), dns("*.etcd.test"), dns("etcd.test"), dns("A.Test"), dns("xetcd.test"), dns("a.test.")},
			dns("etcd.test"), dns(".etcd.test"), dns("TEST"), dns("m2.etcd.test"), dns("other"), dns(""), dns("test."), directory())
	}},
	{"IP constraints", func(s *sample) {
		s.constrain([][]byte{ip("10.1.2.3"), ip("127.0.0.1"), ip("::1"), ip("::ffff:10.1.2.3")},
			ip("10.0.0.0", "255.0.0.0"), ip("127.0.0.0", "255.255.255.254"), ip("0.0.0.0", "0.0.0.0"), ip("::", "::"), ip("fe80::", "ffc0::"), ip("10.0.0.0", "255.0.255.0"))
	}},
	{"email constraints", func(s *sample) {
		s.constrain([][]byte{email("a@b.test"), email("A@B.test"), email(`"a"@b.test`), email("a@c.b.test"), email("a..b@b.test"), email("b.test")},
			email("a@b.test"), email("b.test"), email(".b.test"), email("test"), email("other"), email("@b.test"))
	}},
	{"URI constraints", func(s *sample) {
		s.constrain([][]byte{uri("spiffe://b.test/x"), uri("https://u@c.B.test:1/"), uri("https://other?b.test"), uri("urn:b.test"), uri("https://10.0.0.1"), uri("https://[::1]:1")},
			uri("b.test"), uri(".b.test"), uri("test"), uri("other"), uri("10.0.0.1"))
	}},
	{"policies", (*sample).addPolicies},
	{"unknown extension", func(s *sample) {
		// 18 and 9 are extensions that OpenSSL knows and Go does not.
		s.any().set(pick(s, 99, 18, 9), s.chance(60), sequence(dns("a")))
	}},
	{"malformed", func(s *sample) {
		switch c := s.any(); s.IntN(4) {
		case 0:
			c.serial = pick(s, -5, 0)
		case 1:
			c.extensions = append(c.extensions, extension{98, false, derNull}, extension{pick(s, 97, 98), false, derNull})
		case 2:
			c.set(pick(s, keyUsage, subjectAltName, basicConstraints, nameConstraints, policies, extKeyUsage, 31), false, derNull)
		default:
			s.leaf().subject = name(pick[byte](s, printable, utf8Tag, 0x16, 0x14, 0x12), pick(s, "a_b", "*.a", "caf\xc3\xa9", "\xff", "12"))
		}
	}},
	{"signature", func(s *sample) {
		i := s.IntN(len(s.path))
		if i+1 < len(s.path) && s.chance(50) {
			s.path[i+1].key = s.keys.rare[1]
			s.path[i].signer = s.keys.rare[1]
		}
		s.path[i].scheme = pick(s, withSHA512, withSHA1, withSHA1, withSHA224, withPSS, withShortSalt)
		s.path[i].corrupt = s.chance(15)
	}},
	{"issuer name", func(s *sample) {
		s.path[len(s.path)-2].issuer = pick(s, name(printable, "root"), name(utf8Tag, "ROOT"))
	}},
	{"trust", func(s *sample) {
		s.trusted = append(pick(s, nil, s.trusted), pick(s, s.leaf(), s.any(), s.issue("root", nil)))
	}},
	{"self-signed leaf", func(s *sample) {
		s.leaf().issuer, s.leaf().signer = s.leaf().subject, s.leaf().key
		s.trusted = append(s.trusted, pick(s, s.leaf(), s.leaf(), s.leaf().clone()))
	}},
	{"intermediates", func(s *sample) {
		s.sent = append(s.sent, pick(s, s.any(), s.root(), s.issue("unrelated", nil)))
		s.Shuffle(len(s.sent), func(i, j int) { s.sent[i], s.sent[j] = s.sent[j], s.sent[i] })
		s.sent = s.sent[pick(s, 0, 0, 1):]
	}},
	{"PEM", func(s *sample) { s.format = pick(s, formats...) }},
}

func (s *sample) invalidateDates(c *certificate) {
	if s.chance(50) {
		c.notAfter = past
	} else {
		c.notBefore = future
	}
}

func (s *sample) insert(list *[]*certificate, c *certificate) {
	*list = slices.Insert(*list, s.IntN(len(*list)+1), c)
}

// addTwin adds a second certificate with a CA's name, and breaks one of the two.
func (s *sample) addTwin() {
	original := s.ca()
	twin := original.clone()
	switch broken := pick(s, twin, twin, original); s.IntN(6) {
	case 0:
		broken.key = s.anyKey()
	case 1:
		broken.set(extKeyUsage, false, sequence(oid(1, 2, 3)))
	case 2:
		broken.set(nameConstraints, true, sequence(tagged(0xa0, sequence(dns("other")))))
	default:
		s.invalidateDates(broken)
	}
	s.insert(pick(s, &s.sent, &s.trusted), twin)
}

// crossSign has a second root sign one of the CAs, and may close a cycle.
func (s *sample) crossSign() {
	other, cross := s.issue("other root", nil), s.ca().clone()
	cross.issuer, cross.signer = other.subject, other.key
	self, back := cross.clone(), other.clone()
	self.issuer, self.signer = self.subject, self.key
	back.issuer, back.signer = cross.subject, cross.key
	for _, c := range []*certificate{cross, self, back, other} {
		if s.chance(70) {
			s.insert(&s.sent, c)
		}
	}
	if s.chance(25) {
		s.invalidateDates(pick(s, other, cross, s.root()))
	}
	s.trusted = pick(s, s.trusted, []*certificate{other}, []*certificate{other, s.root()})
}

func (s *sample) changeHostName() {
	names := []string{"m1.etcd.test", "M1.ETCD.test", "m1.etcd.test.", ".etcd.test", "*.etcd.test", "m1.*.test", "m1..test", "a$b.test", "leaf"}
	s.host = pick(s, names...)
	s.leaf().set(subjectAltName, false, sequence(dns(pick(s, s.host, pick(s, names...), s.host+"\x00.other"))))
	if s.chance(10) {
		s.leaf().remove(subjectAltName)
	}
}

// constrain gives a CA some of the constraints, and gives a certificate some of the names.
func (s *sample) constrain(names [][]byte, constraints ...[]byte) {
	for i := range constraints {
		constraints[i] = sequence(constraints[i])
	}
	permitted, excluded := tagged(0xa0, s.some(3, constraints...)), tagged(0xa1, s.some(1, constraints...))
	s.ca().set(nameConstraints, s.chance(50), sequence(pick(s, permitted, permitted, excluded, slices.Concat(permitted, excluded))))
	pick(s, s.leaf(), s.any()).set(subjectAltName, false, sequence(dns(s.host), s.some(2, names...)))
}

func (s *sample) addPolicies() {
	a, b, anyPolicy := oid(1, 2, 3, 1), oid(1, 2, 3, 2), oid(2, 5, 29, 32, 0)
	for _, c := range s.path {
		if s.chance(90) {
			c.set(policies, s.chance(50), sequence(s.some(2, sequence(a), sequence(b), sequence(anyPolicy))))
		}
		if s.chance(50) {
			explicit, mapping := tagged(0x80, []byte{byte(s.IntN(3))}), tagged(0x81, []byte{byte(s.IntN(2))})
			c.set(policyConstraints, true, sequence(explicit, pick(s, nil, mapping)))
		}
		if s.chance(30) {
			c.set(policyMappings, true, sequence(s.some(2, sequence(a, b), sequence(b, a), sequence(a, a), sequence(b, b), sequence(a, anyPolicy))))
		}
		if s.chance(25) {
			c.set(inhibitAnyPolicy, true, integer(s.IntN(2)))
		}
	}
}

func replacing(old, replacement string) func(string) string {
	return func(text string) string { return strings.ReplaceAll(text, old, replacement) }
}

var formats = []func(string) string{
	replacing("\n", "\n\n"),
	replacing("\n", "\r\n"),
	replacing("\n", " \t\n"),
	replacing("\n", "\n "),
	replacing("\n", ""),
	replacing("\nM", "\n \tM "),
	replacing("\nM", "\n!M"),
	replacing("=", ""),
	replacing("-----\nM", "-----\nComment: a header\n\nM"),
	replacing("-----\nM", "-----\nComment: a header\nM"),
	replacing("-----BEGIN", "Bag Attributes: text\n-----BEGIN"),
	replacing("-----BEGIN", "-----BEGIN CERTIFICATE-----\nMIIB\n-----BEGIN"),
	replacing("-----END ", "-----END OTHER "),
	replacing("\n-----END", "-----END"),
	func(text string) string { return strings.TrimSuffix(text, "\n") },
	func(text string) string { return text + "-----BEGIN CERTIFICATE-----\nMIIB" },
	func(text string) string { return block("EC PARAMETERS", oid(1, 2, 840, 10045, 3, 1, 7)) + text },
}

func block(label string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der}))
}

func (s *sample) writePEM() {
	encoded := map[*certificate]string{}
	blocks := func(list ...*certificate) (text string) {
		for _, c := range list {
			if encoded[c] == "" {
				encoded[c] = block("CERTIFICATE", c.encode())
			}
			text += encoded[c]
		}
		return text
	}
	s.certs, s.authorities = blocks(s.leaf())+blocks(s.sent...), blocks(s.trusted...)
	label, der := "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(s.leaf().key))
	if key, ok := s.leaf().key.(*ecdsa.PrivateKey); ok && s.chance(50) {
		label, der = "EC PRIVATE KEY", must(x509.MarshalECPrivateKey(key))
	} else if key, ok := s.leaf().key.(*rsa.PrivateKey); ok && s.chance(50) {
		label, der = "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)
	}
	if s.chance(5) {
		s.mutations = append(s.mutations, "key label")
		label = pick(s, "PRIVATE KEY", "EC PRIVATE KEY", "ECDSA PRIVATE KEY", "RSA PRIVATE KEY", "KEY")
	}
	s.key = block(label, der)
	if s.chance(3) {
		s.mutations = append(s.mutations, "combined file")
		s.key += s.certs
		s.certs = s.key
	}
	if s.format != nil {
		file := pick(s, &s.certs, &s.key, &s.authorities)
		*file = s.format(*file)
	}
}

// withDecoys makes a valid chain whose intermediate comes after that many certificates with the same name.
func withDecoys(keys *keys, count int) *sample {
	s := &sample{Rand: rand.New(rand.NewPCG(0, 0)), keys: keys, host: "a", version: 13, mutations: []string{"decoys"}}
	root := s.issue("root", nil)
	intermediate := s.issue("intermediate", root)
	s.path, s.trusted = []*certificate{s.issue("leaf", intermediate)}, []*certificate{root}
	s.leaf().set(subjectAltName, false, sequence(dns(s.host)))
	for i := range count {
		decoy := intermediate.clone()
		decoy.serial += i
		decoy.notAfter = past
		s.sent = append(s.sent, decoy)
	}
	s.sent = append(s.sent, intermediate)
	s.writePEM()
	return s
}

// withMesh makes 60 untrusted CAs that all sign each other, which gives an unbounded search 60! paths.
func withMesh(keys *keys) *sample {
	s := &sample{Rand: rand.New(rand.NewPCG(0, 0)), keys: keys, host: "a", version: 13, mutations: []string{"mesh"}}
	ca := s.issue("mesh", nil)
	s.path, s.trusted = []*certificate{s.issue("leaf", ca)}, []*certificate{s.issue("root", nil)}
	s.leaf().set(subjectAltName, false, sequence(dns(s.host)))
	for i := range 60 {
		node := ca.clone()
		node.set(subjectAltName, false, sequence(dns(fmt.Sprint("node", i))))
		s.sent = append(s.sent, node)
	}
	s.writePEM()
	return s
}

// withRSAKey makes a valid chain, and adds a certificate that the chain does not need.
func withRSAKey(keys *keys, bits int) *sample {
	s := withDecoys(keys, 0)
	extra := s.issue("extra", s.root())
	modulus := new(big.Int).SetBit(big.NewInt(1), bits-1, 1)
	extra.key = &rsa.PrivateKey{PublicKey: rsa.PublicKey{N: modulus, E: 65537}}
	s.sent = append(s.sent, extra)
	s.writePEM()
	return s
}
