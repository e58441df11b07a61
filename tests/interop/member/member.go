// Package member starts and stops one server of the tests: kedge or etcd, on
// loopback, with its data in a temporary folder.
package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// Two servers that are compared are told the same advertised URLs, wherever they
// really listen: member and cluster ids are hashes of the peer URL and the token,
// so they come out equal and are compared like any other field. Members of a
// cluster have to find each other, and so advertise where they are.
const (
	advertisedPeer   = "http://127.0.0.1:2380"
	advertisedClient = "http://127.0.0.1:2379"
)

// Member is one running server: a process started here and stopped by its pid.
type Member struct {
	Endpoint string // host:port of the client listener

	command []string // program and leading arguments
	home    string   // holds data/ and the log
	peer    string
	cluster []string // flags that say who is in it
	process *Process
	read    int // how much of the log was given out by NewLines
}

// New starts a server with an empty data directory below parent. The command is
// the program and, after spaces, leading arguments.
func New(parent, name, command string) (*Member, error) {
	members, err := NewCluster(parent, name, []string{command})
	if err != nil {
		return nil, err
	}
	return members[0], nil
}

// NewCluster is New for the members of one cluster, a command each.
func NewCluster(parent, name string, commands []string) ([]*Member, error) {
	var last error
	// Another process may take a port between the look and the start.
	for range 3 {
		members, err := place(parent, name, commands)
		if err != nil {
			return nil, err
		}
		if last = StartAll(members); last == nil {
			return members, nil
		}
		taken := false
		for _, m := range members {
			if strings.Contains(LogTail(m.LogPath(), 40), "address already in use") {
				taken = true
				m.process.AllowExit("exit status 1")
			}
			m.Close()
		}
		if !taken {
			break
		}
	}
	return nil, last
}

// place gives each member a folder, its ports, and what it must know of the others.
func place(parent, name string, commands []string) ([]*Member, error) {
	var members []*Member
	var initial []string
	for i, command := range commands {
		home, err := os.MkdirTemp(parent, name+"-")
		if err != nil {
			return nil, err
		}
		var ports [2]int
		for n := range ports {
			if ports[n], err = FreePort(); err != nil {
				return nil, err
			}
		}
		m := &Member{command: strings.Fields(command), home: home,
			Endpoint: fmt.Sprintf("127.0.0.1:%d", ports[0]), peer: fmt.Sprintf("127.0.0.1:%d", ports[1])}
		members = append(members, m)
		initial = append(initial, fmt.Sprintf("m%d=http://%s", i+1, m.peer))
	}
	if len(members) == 1 {
		members[0].cluster = []string{"--name=default", "--advertise-client-urls=" + advertisedClient,
			"--initial-advertise-peer-urls=" + advertisedPeer, "--initial-cluster=default=" + advertisedPeer}
		return members, nil
	}
	for i, m := range members {
		m.cluster = []string{fmt.Sprintf("--name=m%d", i+1), "--advertise-client-urls=http://" + m.Endpoint,
			"--initial-advertise-peer-urls=http://" + m.peer, "--initial-cluster=" + strings.Join(initial, ",")}
	}
	return members, nil
}

// StartAll starts members at the same time, since none serves without a majority.
func StartAll(members []*Member) error {
	failed := make(chan error, len(members))
	for _, m := range members {
		go func() { failed <- m.Start() }()
	}
	var first error
	for range members {
		if err := <-failed; err != nil && first == nil {
			first = err
		}
	}
	return first
}

// LogPath is the file with all that the member's processes printed.
func (m *Member) LogPath() string { return filepath.Join(m.home, "log") }

// Start starts the process on the data that is there, and waits until it serves.
func (m *Member) Start() error {
	command := append(append([]string{}, m.command...),
		"--data-dir="+filepath.Join(m.home, "data"),
		"--listen-client-urls=http://"+m.Endpoint,
		"--listen-peer-urls=http://"+m.peer)
	command = append(command, m.cluster...)
	process, err := StartProcess(m.LogPath(), command)
	if err != nil {
		return err
	}
	m.process = process
	if err := m.waitReady(20 * time.Second); err != nil {
		m.Stop(syscall.SIGKILL)
		return fmt.Errorf("%s: %w\n%s", m.command[0], err, LogTail(m.LogPath(), 8))
	}
	return nil
}

func (m *Member) waitReady(limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for time.Now().Before(deadline) {
		select {
		case <-m.process.Exited():
			return fmt.Errorf("ended while starting: %s", m.process.Gone())
		default:
		}
		probe, err := net.DialTimeout("tcp", m.Endpoint, 200*time.Millisecond)
		if err != nil {
			time.Sleep(10 * time.Millisecond)
			continue
		}
		probe.Close()
		conn, err := grpc.NewClient("passthrough:///"+m.Endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("ready")})
		cancel()
		conn.Close()
		if err == nil || status.Code(err) == codes.InvalidArgument { // it wants to know who asks
			return nil
		}
		time.Sleep(20 * time.Millisecond)
	}
	return errors.New("not ready in time")
}

// Stop ends the process with a signal, with SIGKILL if that takes too long.
func (m *Member) Stop(signal syscall.Signal) {
	if m.process != nil {
		m.process.Stop(signal)
	}
}

// Gone tells how the process ended, if it did.
func (m *Member) Gone() string { return m.process.Gone() }

// Close stops the member and removes its data.
func (m *Member) Close() {
	if m.process != nil {
		m.process.Close()
	}
	os.RemoveAll(filepath.Join(m.home, "data"))
}

// LastWords is what a process that died left in its log.
func (m *Member) LastWords() string { return LastWords(m.LogPath()) }

// Said is how often a text stands in its log.
func (m *Member) Said(text string) int {
	data, _ := os.ReadFile(m.LogPath())
	return strings.Count(string(data), text)
}

// NewLines are the whole lines of its log since the last call.
func (m *Member) NewLines() []string {
	data, _ := os.ReadFile(m.LogPath())
	fresh := string(data[m.read:])
	end := strings.LastIndexByte(fresh, '\n') + 1
	m.read += end
	return strings.Split(fresh[:end], "\n")
}
