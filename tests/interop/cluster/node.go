// Package cluster starts clusters of any mix of servers on loopback, or in
// network namespaces, and does to their members what machines, networks and
// operators do: kill, pause, cut off, add, replace, remove.
package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"kedge/tests/interop/member"
)

// Node is one member: a program, its ports and its data folder, which outlive
// the process.
type Node struct {
	Name    string
	Program string // and leading arguments, by spaces
	Client  string // host:port of the client listener
	Peer    string // host:port at which its peers reach it

	Launcher *Launcher // if set, it starts the member's processes
	Config   string    // if set, this configuration file has all of the member's settings

	cluster    *Cluster
	listenPeer string   // differs from Peer behind a relay
	prefix     []string // of the command: into a network namespace
	home       string
	initial    string // --initial-cluster
	state      string // --initial-cluster-state
	conn       *grpc.ClientConn

	mu      sync.Mutex
	process *member.Process
	paused  bool
	id      uint64
}

func (n *Node) String() string { return n.Name }

// Log is the file with all that the member's processes printed.
func (n *Node) Log() string { return filepath.Join(n.home, "log") }

// Data is the member's data folder.
func (n *Node) Data() string { return filepath.Join(n.home, "data") }

// Conn is a connection to the member alone; it comes back when the member does.
func (n *Node) Conn() *grpc.ClientConn { return n.conn }

// Dial makes a connection of the caller's own.
func (n *Node) Dial() (*grpc.ClientConn, error) {
	backoff := grpc.ConnectParams{MinConnectTimeout: 500 * time.Millisecond}
	if n.cluster.clientTLS() != nil {
		backoff.MinConnectTimeout = 20 * time.Second // includes the handshake, which is slow on a busy machine
	}
	backoff.Backoff.BaseDelay = 10 * time.Millisecond
	backoff.Backoff.Multiplier = 1.3
	backoff.Backoff.MaxDelay = 100 * time.Millisecond
	return grpc.NewClient("passthrough:///"+n.Client, append(n.cluster.DialOptions(), grpc.WithConnectParams(backoff),
		grpc.WithDisableServiceConfig(), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))...)
}

func (n *Node) command() []string {
	client, peer := n.ClientURL(), n.PeerURL()
	command := append(append([]string{}, n.prefix...), strings.Fields(n.Program)...)
	if n.Config != "" {
		return append(command, "--config-file="+n.Config)
	}
	command = append(command, "--name="+n.Name, "--data-dir="+n.Data(),
		"--listen-client-urls="+client, "--advertise-client-urls="+client,
		"--listen-peer-urls="+n.cluster.url(n.listenPeer), "--initial-advertise-peer-urls="+peer,
		"--initial-cluster="+n.initial, "--initial-cluster-state="+n.state, "--initial-cluster-token=test")
	return append(command, n.cluster.flags...)
}

// Start starts the process on the data that is there, and doesn't wait.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	start := member.StartProcess
	if n.Launcher != nil {
		start = n.Launcher.Start
	}
	process, err := start(n.Log(), n.command())
	if err != nil {
		return err
	}
	n.process, n.paused = process, false
	return nil
}

// Process returns the member's process, or nil if it was stopped.
func (n *Node) Process() *member.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// Pid returns the ID of the member's process, or 0 if it was stopped.
func (n *Node) Pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return 0
	}
	return n.process.Pid()
}

// Kill is SIGKILL, and waits for the end.
func (n *Node) Kill() { n.stop(func(p *member.Process) { p.Stop(syscall.SIGKILL) }) }

// Stop is SIGTERM, and waits for the end.
func (n *Node) Stop() { n.stop(func(p *member.Process) { p.Stop(syscall.SIGTERM) }) }

// TearDown ends the process when the test is over. See member.Process.Close.
func (n *Node) TearDown() { n.stop((*member.Process).Close) }

// AllowExit declares how the current process, if any, may exit by itself.
func (n *Node) AllowExit(how string) {
	if process := n.Process(); process != nil {
		process.AllowExit(how)
	}
}

func (n *Node) stop(end func(*member.Process)) {
	n.mu.Lock()
	process := n.process
	n.process, n.paused = nil, false
	n.mu.Unlock()
	if process != nil {
		end(process)
	}
}

// Pause is SIGSTOP.
func (n *Node) Pause() error { return n.setPaused(syscall.SIGSTOP, true) }

// Resume is SIGCONT.
func (n *Node) Resume() error { return n.setPaused(syscall.SIGCONT, false) }

func (n *Node) setPaused(signal syscall.Signal, paused bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.process == nil {
		return fmt.Errorf("%s does not run", n.Name)
	}
	n.paused = paused
	return n.process.Signal(signal)
}

// Serving is whether its process is there and not paused.
func (n *Node) Serving() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process != nil && !n.paused
}

// Ended is how the process ended if that wasn't asked for, else "".
func (n *Node) Ended() string {
	n.mu.Lock()
	process := n.process
	n.mu.Unlock()
	if process == nil {
		return ""
	}
	select {
	case <-process.Exited():
		return process.Gone()
	default:
		return ""
	}
}

// WaitEnd waits until the process has ended by itself, which it must do in the given way.
func (n *Node) WaitEnd(how string, limit time.Duration) error {
	n.AllowExit(how)
	process := n.Process()
	if process == nil {
		return nil
	}
	select {
	case <-process.Exited():
		return nil
	case <-time.After(limit):
		return fmt.Errorf("%s still runs after %s", n.Name, limit)
	}
}

// Status asks the member itself.
func (n *Node) Status(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := pb.NewMaintenanceClient(n.conn).Status(ctx, &pb.StatusRequest{})
	if err == nil {
		n.mu.Lock()
		n.id = status.Header.MemberId
		n.mu.Unlock()
	}
	return status, err
}

// ClusterVersion is the cluster version that the member has applied, or "" if it
// does not answer.
func (n *Node) ClusterVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.PeerURL()+"/version", nil)
	if err != nil {
		return ""
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: n.cluster.clientTLS(), DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var versions struct{ Etcdcluster string }
	_ = json.NewDecoder(response.Body).Decode(&versions)
	return versions.Etcdcluster
}

// ID is the member's id, once it has told it.
func (n *Node) ID() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.id
}

// WaitReady waits until a linearizable read through the member succeeds.
func (n *Node) WaitReady(ctx context.Context, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	var last error
	for time.Now().Before(deadline) && ctx.Err() == nil {
		if ended := n.Ended(); ended != "" {
			return fmt.Errorf("%s (%s) ended: %s\n%s", n.Name, n.Program, ended, member.LastWords(n.Log()))
		}
		call, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		_, last = pb.NewKVClient(n.conn).Range(call, &pb.RangeRequest{Key: []byte("ready")})
		cancel()
		if last == nil {
			_, last = n.Status(ctx)
		}
		if last == nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return fmt.Errorf("%s (%s) is not ready after %s: %w\n%s", n.Name, n.Program, limit, last, member.LastWords(n.Log()))
}

// Count is how many lines of its log have a text.
func (n *Node) Count(text string) int {
	data, err := os.ReadFile(n.Log())
	if err != nil {
		return 0
	}
	return strings.Count(string(data), text)
}

// Leftovers are files that only a transfer that was cut short can have left.
func (n *Node) Leftovers() []string {
	found, _ := filepath.Glob(filepath.Join(n.Data(), "member", "snap", "*tmp*"))
	return found
}

// close ends the process and removes its data.
func (n *Node) close(keep bool) {
	n.TearDown()
	n.conn.Close()
	if !keep {
		os.RemoveAll(n.Data())
	}
}
