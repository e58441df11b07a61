package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// certificate is the one self-signed certificate that the members and the clients
// of a cluster with TLS present and trust. Its common name is root, so once
// authentication is enabled, a request without a token runs as the user root.
type certificate struct {
	file, keyFile string
	client        *tls.Config
}

func newCertificate(directory string) (*certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "root"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	c := &certificate{file: filepath.Join(directory, "root.crt"), keyFile: filepath.Join(directory, "root.key"),
		client: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}}
	return c, errors.Join(os.WriteFile(c.file, text, 0o600),
		os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
}

// enableTLS makes both ports of every member require the cluster's certificate.
func (c *Cluster) enableTLS() error {
	var err error
	if c.certificate, err = newCertificate(c.home); err != nil {
		return err
	}
	var flags []string
	for _, port := range []string{"--", "--peer-"} {
		flags = append(flags, port+"cert-file="+c.certificate.file, port+"key-file="+c.certificate.keyFile,
			port+"trusted-ca-file="+c.certificate.file, port+"client-cert-auth")
	}
	c.flags = append(flags, c.flags...)
	return nil
}

// DialOptions are what every client needs to reach the members.
func (c *Cluster) DialOptions() []grpc.DialOption {
	switch {
	case c.identity != nil:
		return []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(c.clientTLS())), grpc.WithContextDialer(c.identity.dial)}
	case c.certificate != nil:
		return []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(c.clientTLS()))}
	}
	return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}
}

func (c *Cluster) url(address string) string {
	if c.certificate == nil && c.identity == nil {
		return "http://" + address
	}
	return "https://" + address
}

// clientTLS is a client's configuration, or nil if the cluster does not use TLS.
func (c *Cluster) clientTLS() *tls.Config {
	if c.identity != nil {
		return c.identity.Config()
	}
	if c.certificate == nil {
		return nil
	}
	return c.certificate.client.Clone()
}

// ClientURL is the URL that the member advertises to clients.
func (n *Node) ClientURL() string { return n.cluster.url(n.Client) }

// PeerURL is the URL that the member advertises to other members.
func (n *Node) PeerURL() string { return n.cluster.url(n.Peer) }

// CtlFlags are the flags with which etcdctl and kedgectl reach the member.
func (n *Node) CtlFlags() []string {
	flags := []string{"--endpoints=" + n.ClientURL()}
	if c := n.cluster.certificate; c != nil {
		flags = append(flags, "--cacert="+c.file, "--cert="+c.file, "--key="+c.keyFile)
	}
	return flags
}
