package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The functions in this file change the routing of loopback. Call them only in a network namespace of the caller's own.

// allowRules lets other rules take precedence over the table of local addresses.
var allowRules = sync.OnceValue(func() error {
	if first, err := exec.Command("ip", "rule", "show", "pref", "0").Output(); err == nil && len(first) == 0 {
		return nil // an earlier process in this namespace has done it
	}
	return errors.Join(ip("rule", "add", "pref", "100", "lookup", "local"), ip("rule", "del", "pref", "0"))
})

// addRules applies routing rules to the TCP packets that this machine sends.
func addRules(rules []string) (remove func() error, err error) {
	change := func(verb string) (err error) {
		for _, rule := range rules {
			err = errors.Join(err, ip(strings.Fields("rule "+verb+" pref 10 iif lo ipproto 6 "+rule)...))
		}
		return err
	}
	return func() error { return change("del") }, errors.Join(allowRules(), change("add"))
}

func port(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// Hide makes connections to the members' client ports fail immediately.
func Hide(nodes []*Node) (reveal func() error, err error) {
	var rules []string
	for _, n := range nodes {
		rules = append(rules, "dport "+port(n.Client)+" prohibit")
	}
	return addRules(rules)
}

// DelayPeers delays each packet between the members by half of the round trip.
func (c *Cluster) DelayPeers(roundTrip time.Duration) (stop func(), err error) {
	var peers []string
	for _, n := range c.Nodes() {
		peers = append(peers, n.Peer)
	}
	return Delay(peers, roundTrip)
}

// Delay delays each packet to and from these listening addresses by half of the round trip. It uses a TUN device, because many
// kernels lack netem, and because a TCP proxy would accept connections for a member that is down.
func Delay(addresses []string, roundTrip time.Duration) (stop func(), err error) {
	table := port(addresses[0]) // a number that no other cluster has
	device, err := openTUN("delay" + table)
	if err != nil {
		return nil, fmt.Errorf("cannot create a TUN device: %w", err)
	}
	go echoPackets(device, roundTrip/2)
	set := func(name, value string) error { return os.WriteFile("/proc/sys/net/ipv4/conf/"+name, []byte(value), 0) }
	name := device.Name()
	err = errors.Join(set(name+"/route_localnet", "1"), set(name+"/accept_local", "1"), set(name+"/rp_filter", "0"), set("all/rp_filter", "0"),
		ip("link", "set", name, "mtu", fmt.Sprint(maxPacketBytes), "up"),
		ip("route", "add", "default", "dev", name, "src", "127.0.0.1", "table", table))
	var rules []string
	for _, address := range addresses {
		rules = append(rules, "sport "+port(address)+" lookup "+table, "dport "+port(address)+" lookup "+table)
	}
	remove, failed := addRules(rules)
	stop = func() { _ = remove(); device.Close() }
	if err := errors.Join(err, failed, checkDelay(addresses[0], roundTrip)); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

func checkDelay(address string, roundTrip time.Duration) error {
	start := time.Now()
	conn, err := net.DialTimeout("tcp", address, 10*time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	if took := time.Since(start); took < roundTrip {
		return fmt.Errorf("a handshake with a delayed port took %s, although the round trip should be %s", took, roundTrip)
	}
	return nil
}

const maxPacketBytes = 65535

func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// echoPackets returns each packet to the kernel after the delay, until the device is closed.
func echoPackets(device *os.File, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	queue := make(chan packet, 4096)
	defer close(queue)
	go func() {
		for p := range queue {
			time.Sleep(time.Until(p.due))
			_, _ = device.Write(p.data) // TCP repeats a lost packet
		}
	}()
	buffer := make([]byte, maxPacketBytes)
	for size, err := device.Read(buffer); err == nil; size, err = device.Read(buffer) {
		queue <- packet{slices.Clone(buffer[:size]), time.Now().Add(delay)}
	}
}
