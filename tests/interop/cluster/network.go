package cluster

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
)

// Network is a bridge on this machine with a network namespace for each member.
// Clients use the machine's own address on the bridge, so they reach every
// member whatever is cut between members.
//
// A cut from a to b is a permanent neighbour entry in a's namespace with an
// address that nobody has: what a sends to b is lost without a trace, and what
// b sends to a arrives. That needs nothing but iproute2 and no module of the
// kernel, and is put together to any shape of partition.
type Network struct {
	bridge string
	subnet string   // "10.x.y."
	delay  *os.File // the TUN device, after Delay

	mu    sync.Mutex
	names []string
	cuts  map[[2]string]bool
}

// Networks are numbered consecutively, so that those of one process never share a subnet.
const subnets = 50 * 250

var (
	firstNetwork = rand.IntN(subnets)
	networks     atomic.Int64
)

func ip(arguments ...string) error { return run("ip", arguments...) }

func run(program string, arguments ...string) error {
	out, err := exec.Command(program, arguments...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(arguments, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// NewNetwork makes the bridge. An error that is ErrNotPermitted means that this
// user or machine may not.
func NewNetwork() (*Network, error) {
	number := (firstNetwork + int(networks.Add(1))) % subnets
	w := &Network{bridge: fmt.Sprintf("k%x%03x", os.Getpid(), number%0x1000), subnet: fmt.Sprintf("10.%d.%d.", 200+number/250, number%250),
		cuts: map[[2]string]bool{}}
	for _, command := range []string{"link add " + w.bridge + " type bridge", "addr add " + w.subnet + "254/24 dev " + w.bridge,
		"link set " + w.bridge + " up", "netns add " + w.bridge + "n0"} {
		if err := ip(strings.Fields(command)...); err != nil {
			w.Close()
			return nil, fmt.Errorf("%w: %w", ErrNotPermitted, err)
		}
	}
	w.names = append(w.names, w.bridge+"n0")
	return w, nil
}

// ErrNotPermitted is why network namespaces are skipped.
var ErrNotPermitted = errors.New("no network namespaces here")

// Address is the machine's own address on the bridge.
func (w *Network) Address() string { return w.subnet + "254" }

// host makes a namespace and gives its address and how to run a program in it.
func (w *Network) host(number int) (string, []string, error) {
	name := fmt.Sprintf("%sn%d", w.bridge, number)
	outside, inside := fmt.Sprintf("%sv%d", w.bridge, number), fmt.Sprintf("%sw%d", w.bridge, number)
	host := w.subnet + fmt.Sprint(number)
	w.mu.Lock()
	w.names = append(w.names, name)
	w.mu.Unlock()
	for _, command := range []string{
		"netns add " + name,
		"link add " + outside + " type veth peer name " + inside,
		"link set " + inside + " netns " + name,
		"link set " + outside + " master " + w.bridge + " up",
		"-n " + name + " addr add " + host + "/24 dev " + inside,
		"-n " + name + " link set " + inside + " up",
		"-n " + name + " link set lo up",
	} {
		if err := ip(strings.Fields(command)...); err != nil {
			return "", nil, err
		}
	}
	if w.delay != nil {
		// With small packets, a member that catches up fills the one queue that all members share.
		mtu := fmt.Sprint(maxPacketBytes)
		if err := errors.Join(ip("link", "set", outside, "mtu", mtu, "type", "bridge_slave", "isolated", "on"),
			ip("-n", name, "link", "set", inside, "mtu", mtu)); err != nil {
			return "", nil, err
		}
	}
	return host, []string{"ip", "netns", "exec", name}, nil
}

// number of a node in its network: the last part of its address.
func (w *Network) number(n *Node) string {
	return strings.TrimSuffix(strings.TrimPrefix(n.Client, w.subnet), ":2379")
}

func (w *Network) neighbour(from, to *Node, verb string, more ...string) error {
	number := w.number(from)
	arguments := []string{"-n", w.bridge + "n" + number, "neigh", verb, w.subnet + w.number(to), "dev", w.bridge + "w" + number}
	return ip(append(arguments, more...)...)
}

// Cut loses all that from sends to to, until Heal.
func (w *Network) Cut(from, to *Node) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	link := [2]string{w.number(from), w.number(to)}
	if w.cuts[link] {
		return nil
	}
	w.cuts[link] = true
	return w.neighbour(from, to, "replace", "lladdr", "02:00:00:00:00:01", "nud", "permanent")
}

// CutBoth cuts both ways.
func (w *Network) CutBoth(a, b *Node) error { return errors.Join(w.Cut(a, b), w.Cut(b, a)) }

// Lose drops a random share of all packets to and from a member, until the
// caller calls heal. It uses a classic BPF filter, because many kernels lack netem.
func (w *Network) Lose(n *Node, share float64) (heal func() error, err error) {
	device := w.bridge + "v" + w.number(n)
	if err := run("tc", "qdisc", "add", "dev", device, "clsact"); err != nil {
		return nil, err
	}
	// Load a random number. Return TC_ACT_OK if it is above the threshold, and TC_ACT_SHOT otherwise.
	program := fmt.Sprintf("4,32 0 0 4294963256,37 0 1 %d,6 0 0 0,6 0 0 2", uint32(share*math.MaxUint32))
	for _, direction := range []string{"ingress", "egress"} {
		if err := run("tc", "filter", "add", "dev", device, direction, "bpf", "da", "bytecode", program); err != nil {
			return nil, err
		}
	}
	return func() error { return run("tc", "qdisc", "del", "dev", device, "clsact") }, nil
}

// Heal ends all cuts.
func (w *Network) Heal(nodes []*Node) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var failed error
	for _, from := range nodes {
		for _, to := range nodes {
			if link := [2]string{w.number(from), w.number(to)}; w.cuts[link] {
				failed = errors.Join(failed, w.neighbour(from, to, "del"))
				delete(w.cuts, link)
			}
		}
	}
	return failed
}

// Close removes the namespaces, their links and the bridge. What runs in them
// must have ended.
func (w *Network) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, name := range w.names {
		_ = ip("netns", "del", name)
		if i > 0 { // the namespace lives on until its last socket is gone
			_ = ip("link", "del", strings.Replace(name, w.bridge+"n", w.bridge+"v", 1))
		}
	}
	_ = ip("link", "del", w.bridge)
	if w.delay != nil {
		w.delay.Close()
	}
}
