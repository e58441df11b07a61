package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Configured returns a cluster without members, for a caller that writes their
// configuration files and changes the membership itself.
func Configured(home string, network *Network, identity *Identity) *Cluster {
	return &Cluster{home: home, network: network, identity: identity, keep: true}
}

// Enter tells the clients about a member from NewMember.
func (c *Cluster) Enter(n *Node) { c.set(append(c.Nodes(), n)) }

// Leave makes the clients stop using a member.
func (c *Cluster) Leave(n *Node) {
	c.set(slices.DeleteFunc(c.Nodes(), func(other *Node) bool { return other == n }))
}

// Identity holds the certificates of a cluster's clients. As with kube-apiserver,
// new files take effect only with a restart.
type Identity struct {
	Now func() time.Time // if set, the time at which the servers' certificates must be valid

	mu          sync.Mutex
	certificate tls.Certificate
	roots       *x509.CertPool
	connections map[*trackedConn]bool
}

// Restart loads ca.crt, client.crt and client.key from the directory, and closes
// all connections.
func (i *Identity) Restart(directory string) error {
	certificate, err := tls.LoadX509KeyPair(filepath.Join(directory, "client.crt"), filepath.Join(directory, "client.key"))
	if err != nil {
		return err
	}
	trusted, err := os.ReadFile(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.certificate, i.roots = certificate, x509.NewCertPool()
	i.roots.AppendCertsFromPEM(trusted)
	for conn := range i.connections {
		conn.Conn.Close()
	}
	i.connections = map[*trackedConn]bool{}
	return nil
}

// Config verifies the server itself, because Go's own check cannot change its CAs.
func (i *Identity) Config() *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			i.mu.Lock()
			options := x509.VerifyOptions{Roots: i.roots}
			i.mu.Unlock()
			if i.Now != nil {
				options.CurrentTime = i.Now()
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			i.mu.Lock()
			defer i.mu.Unlock()
			certificate := i.certificate
			return &certificate, nil
		},
	}
}

type trackedConn struct {
	net.Conn
	identity *Identity
}

func (i *Identity) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	tracked := &trackedConn{conn, i}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.connections[tracked] = true
	return tracked, nil
}

func (t *trackedConn) Close() error {
	t.identity.mu.Lock()
	delete(t.identity.connections, t)
	t.identity.mu.Unlock()
	return t.Conn.Close()
}
