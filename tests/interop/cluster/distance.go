package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Delay delays each packet between members by half of the round trip. Call it before the first member exists, and only in a network
// namespace of the caller's own. The bridge then isolates its ports, and this machine answers the members' ARP requests and routes their
// packets through a TUN device. Cuts still work, and clients are not delayed.
func (w *Network) Delay(roundTrip time.Duration) (err error) {
	name := w.bridge + "d"
	if w.delay, err = openTUN(name); err != nil {
		return fmt.Errorf("cannot create a TUN device: %w", err)
	}
	go echoPackets(w.delay, roundTrip/2)
	set := func(name, value string) error { return os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0) }
	return errors.Join(set("ip_forward", "1"), set("conf/"+w.bridge+"/proxy_arp", "1"), set("neigh/"+w.bridge+"/proxy_delay", "0"),
		set("conf/all/rp_filter", "0"), set("conf/"+name+"/rp_filter", "0"),
		ip("link", "set", w.bridge, "address", "02:00:00:00:00:fe"), // it would otherwise change when a port is added
		ip("link", "set", name, "mtu", fmt.Sprint(maxPacketBytes), "txqueuelen", "10000", "up"),
		ip("route", "add", "default", "dev", name, "table", "1"), ip("rule", "add", "iif", w.bridge, "lookup", "1"))
}

// RoundTrip times a TCP handshake from one member's host to another's, on a port where nothing listens.
func (w *Network) RoundTrip(from, to *Node) (took time.Duration, err error) {
	namespace, err := os.Open("/run/netns/" + w.bridge + "n" + w.number(from))
	if err != nil {
		return 0, err
	}
	defer namespace.Close()
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		own, err := os.Open("/proc/thread-self/ns/net")
		if err == nil {
			defer own.Close()
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			start := time.Now()
			_, err = net.DialTimeout("tcp", w.subnet+w.number(to)+":1", 10*time.Second)
			took = time.Since(start)
			// A thread that stays locked ends, and takes the processes that it started with it.
			if unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil {
				runtime.UnlockOSThread()
			}
		}
		result <- err
	}()
	if err := <-result; !errors.Is(err, unix.ECONNREFUSED) {
		return 0, fmt.Errorf("expected %s to refuse a connection from %s, got %v", to, from, err)
	}
	return took, nil
}
