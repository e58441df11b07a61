package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// Names gives members host names. A name resolves through /etc/hosts until it is
// silenced. Then its lookups go to a DNS server that never responds.
type Names struct {
	hosts  *os.File
	server net.PacketConn

	mu      sync.Mutex
	size    int64
	offsets map[*Node]int64 // of each member's line
}

// NewNames mounts files from the directory over /etc/hosts and /etc/resolv.conf.
// Call it only in mount and network namespaces of the caller's own.
func NewNames(directory string) (*Names, error) {
	const localhost = "127.0.0.1 localhost\n"
	// A pod's resolver has search domains, which multiply the time of a failing lookup.
	for name, content := range map[string]string{"hosts": localhost, "resolv.conf": "nameserver 127.0.0.1\nsearch a.test b.test\noptions ndots:5\n"} {
		file := filepath.Join(directory, name)
		if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
			return nil, err
		}
		if err := unix.Mount(file, "/etc/"+name, "", unix.MS_BIND, ""); err != nil {
			return nil, fmt.Errorf("cannot mount /etc/%s: %w", name, err)
		}
	}
	hosts, openError := os.OpenFile(filepath.Join(directory, "hosts"), os.O_WRONLY, 0)
	server, listenError := net.ListenPacket("udp", "127.0.0.1:53")
	return &Names{hosts: hosts, server: server, size: int64(len(localhost)), offsets: map[*Node]int64{}}, errors.Join(openError, listenError)
}

// Assign makes a member that has not started advertise a name to its peers.
func (d *Names) Assign(n *Node) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	address, port, err := net.SplitHostPort(n.Peer)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s-%d.db.test", n.Name, len(d.offsets))
	n.Peer = net.JoinHostPort(name, port)
	d.offsets[n] = d.size
	written, err := d.hosts.WriteAt(fmt.Appendf(nil, " %s %s\n", address, name), d.size)
	d.size += int64(written)
	return err
}

// Silence comments out the member's line. It changes one byte, so that no lookup
// sees a partial file.
func (d *Names) Silence(n *Node) (heal func() error, err error) {
	d.mu.Lock()
	offset := d.offsets[n]
	d.mu.Unlock()
	mark := func(first string) error {
		_, err := d.hosts.WriteAt([]byte(first), offset)
		return err
	}
	return func() error { return mark(" ") }, mark("#")
}

// Close stops the DNS server.
func (d *Names) Close() {
	d.server.Close()
	d.hosts.Close()
}
