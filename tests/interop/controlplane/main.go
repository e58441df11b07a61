// Command controlplane drives three real API servers with the workload of `kedgectl check kubernetes`, in front of any store.
// It prints its figures as JSON. The exit status is 1 if the run did not pass, and 2 if it could not run.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"kedge/tests/interop/apiserver"
	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

const apiServers = 3

type options struct {
	program, endpoints, caCert, cert, key string
	nodes, podsPerNode                    int
	duration, warmUp, compactInterval     time.Duration
}

func readOptions() (options, error) {
	var o options
	flag.StringVar(&o.program, "apiserver", "", "the kube-apiserver program")
	flag.StringVar(&o.endpoints, "endpoints", "", "the store's client URLs, separated by commas")
	flag.StringVar(&o.caCert, "cacert", "", "the CA of the store's certificates")
	flag.StringVar(&o.cert, "cert", "", "the client certificate for the store")
	flag.StringVar(&o.key, "key", "", "the key of -cert")
	flag.IntVar(&o.nodes, "nodes", 300, "the size of the Kubernetes cluster")
	flag.IntVar(&o.podsPerNode, "pods-per-node", 1, "pods that never change")
	flag.DurationVar(&o.duration, "duration", 30*time.Second, "how long the load is measured")
	flag.DurationVar(&o.warmUp, "warm-up", 10*time.Second, "how long the load runs before that; a pod lives for about 8 s")
	flag.DurationVar(&o.compactInterval, "compact-interval", 5*time.Minute, "how often the API servers compact the store; 0 is never")
	flag.Parse()
	switch {
	case flag.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case o.program == "" || o.endpoints == "":
		return o, errors.New("-apiserver and -endpoints are required")
	case o.nodes < 1 || o.duration <= 0:
		return o, errors.New("-nodes and -duration must be positive")
	case o.podsPerNode < 0 || o.warmUp < 0 || o.compactInterval < 0:
		return o, errors.New("-pods-per-node, -warm-up and -compact-interval must not be negative")
	}
	return o, nil
}

// startServers also returns its servers after an error, so that the caller can stop them.
func startServers(ctx context.Context, o options, directory string, launcher *cluster.Launcher) ([]*apiserver.Server, error) {
	// A prefix of its own keeps a run from the objects of earlier runs.
	flags := []string{"--etcd-prefix=/load-" + rand.Text()[:6], "--etcd-compaction-interval=" + o.compactInterval.String(),
		"--etcd-cafile=" + o.caCert, "--etcd-certfile=" + o.cert, "--etcd-keyfile=" + o.key}
	var servers []*apiserver.Server
	for i := range apiServers {
		home := filepath.Join(directory, fmt.Sprint("apiserver", i+1))
		if err := os.Mkdir(home, 0o700); err != nil {
			return nil, err
		}
		server, err := apiserver.New(o.program, home, filepath.Join(home, "log"), launcher)
		if err != nil {
			return nil, err
		}
		servers = append(servers, server)
	}
	failures := make([]error, len(servers))
	var starts sync.WaitGroup
	for i, server := range servers {
		starts.Go(func() { failures[i] = server.StartWith(ctx, strings.Split(o.endpoints, ","), flags...) })
	}
	starts.Wait()
	return servers, errors.Join(failures...)
}

func measure(ctx context.Context, o options, directory string) (result, error) {
	launcher := cluster.NewLauncher()
	defer launcher.Close()
	o.announce("starting the API servers")
	servers, err := startServers(ctx, o, directory, launcher)
	for _, server := range servers {
		defer server.Stop()
	}
	if err != nil {
		return result{}, err
	}
	l := newLoad(o, servers)
	o.announce("creating the objects")
	if err := l.createObjects(ctx); err != nil {
		return result{}, err
	}
	return l.run(ctx)
}

func (o options) announce(phase string) { fmt.Fprintf(os.Stderr, "%d nodes: %s\n", o.nodes, phase) }

func run() (passed bool, err error) {
	o, err := readOptions()
	if err != nil {
		return false, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	directory, err := os.MkdirTemp("", "kedge-controlplane-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(directory)
	monitor := member.NewMonitor(directory)
	r, err := measure(ctx, o, directory)
	if err = errors.Join(err, monitor.Close()); err != nil {
		return false, err
	}
	return r.Pass, json.NewEncoder(os.Stdout).Encode(r)
}

func main() {
	passed, err := run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "controlplane:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}
