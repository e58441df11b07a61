// Package cacher checks that the reads that kube-apiserver 1.38 serves from its cache stay linearizable while members fail.
package cacher

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"kedge/tests/interop/apiserver"
	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

var (
	server    = flag.String("server", "build/kedge", "the server under test; a relative path starts at the project's root")
	apiServer = flag.String("apiserver", "build/interop/bin/kube-apiserver138", "kube-apiserver 1.38 or later")
	seed      = flag.Uint64("seed", 1, "of the faults and the requests")
	duration  = flag.Duration("duration", 3*time.Minute, "of the load; every fault happens at least once")
	planted   = flag.Bool("planted", false, "the server has a planted bug: pass only if the history is not linearizable")
)

// An API server reads from the store while it rebuilds its cache, so the share is below 1.
const minCachedShare = 0.75

func TestNoReadIsStale(t *testing.T) {
	if links := must(net.Interfaces())(t); len(links) == 0 || links[0].Flags&net.FlagUp != 0 {
		t.Fatal("this test needs new namespaces: run go test as root with -exec 'unshare --net --mount'")
	}
	check(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	t.Setenv("NO_PROXY", "*")
	t.Log("seed", *seed)
	launcher := cluster.NewLauncher()
	t.Cleanup(launcher.Close)
	directory := member.TempDir(t)
	network := must(cluster.NewNetwork())(t)
	t.Cleanup(network.Close)
	program := must(member.Program(*server))(t)
	c := must(cluster.New(t.Context(), cluster.Options{Parent: directory, Programs: []string{program, program, program}, Network: network}))(t)
	t.Cleanup(c.Close)
	servers := startAPIServers(t, directory, launcher, c.Nodes())

	var cachedBefore []float64
	for i := range servers {
		cachedBefore = append(cachedBefore, cachedReads(t, directory, i))
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	l := startLoad(ctx, servers)
	if err := injectFaults(t, faults{c, network}, l); err != nil {
		t.Error(err) // the history may explain it
	}
	stop()
	l.clients.Wait()

	for i, s := range servers {
		cached := cachedReads(t, directory, i) - cachedBefore[i]
		t.Logf("API server %d: clients completed %d consistent reads, and the cache served %.0f", i, l.reads[i], cached)
		if cached < minCachedShare*float64(l.reads[i]) {
			t.Errorf("API server %d served less than %.0f%% of the reads from its cache", i, 100*minCachedShare)
		}
		s.Stop()
	}
	want := porcupine.Ok
	if *planted {
		want = porcupine.Illegal
	}
	result, text := judge(l.history)
	t.Logf("%d operations: %s", len(l.history), text)
	if result != want {
		t.Fatalf("want %s, got %s", want, result)
	}
	// These GETs do not wait for the cache, so the check must find a stale one.
	result, text = judge(slices.Concat(l.history, l.control))
	t.Logf("with %d GETs at resourceVersion=0, %s", len(l.control), text)
	if result != porcupine.Illegal {
		t.Error("the check found no stale GET at resourceVersion=0, so the run proves nothing")
	}
}

// startAPIServers gives the first API server all members. The others get one member each, as with kubeadm's stacked etcd.
func startAPIServers(t *testing.T, directory string, launcher *cluster.Launcher, nodes []*cluster.Node) []*apiserver.Server {
	program := must(member.Program(*apiServer))(t)
	var servers []*apiserver.Server
	for i, endpoints := range [][]*cluster.Node{nodes, nodes[1:2], nodes[2:3]} {
		home, log := apiServerFiles(directory, i)
		check(t, os.Mkdir(home, 0o700))
		s := must(apiserver.New(program, home, log, launcher))(t)
		t.Cleanup(s.Stop)
		check(t, s.Start(t.Context(), endpoints))
		check(t, s.Call(t.Context(), http.MethodPost, secrets, fmt.Sprintf(`{"metadata":{"name":"s%d"}}`, i), nil))
		servers = append(servers, s)
	}
	for _, name := range names {
		check(t, servers[0].Call(t.Context(), http.MethodPost, apiserver.ConfigMaps, body(name, initialValue, 0), nil))
	}
	return servers
}

// injectFaults goes through the faults in random order, again and again. All API servers must recover after each fault.
func injectFaults(t *testing.T, f faults, l *load) error {
	random := rand.New(rand.NewPCG(*seed, 0))
	nodes := f.cluster.Nodes()
	var order []int
	for round := 0; round < len(allFaults) || time.Since(l.began) < *duration; round++ {
		if round%len(allFaults) == 0 {
			order = random.Perm(len(allFaults))
		}
		fault := allFaults[order[round%len(allFaults)]]
		victim, leader := nodes[round%len(nodes)], nodes[(round+1)%len(nodes)]
		if fault.ofLeader {
			leader = victim
		}
		if err := f.makeLeader(t.Context(), leader); err != nil {
			return fmt.Errorf("cannot make %s the leader: %w", leader, err)
		}
		time.Sleep(time.Second + time.Duration(random.Int64N(int64(time.Second))))
		t.Logf("%5.1fs: %s (%s)", time.Since(l.began).Seconds(), fault.name, victim)
		if err := fault.inject(f, victim); err != nil {
			return err
		}
		if err := f.cluster.WaitReady(t.Context()); err != nil {
			return err
		}
		for healed := time.Now(); !l.servedSince(healed); time.Sleep(100 * time.Millisecond) {
			if time.Since(healed) > time.Minute {
				return fmt.Errorf("an API server does not serve a minute after the fault %q", fault.name)
			}
		}
	}
	return nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}
