// Command soak runs a cluster from kedgeutl init with every feature on, under
// real clients, while a seeded schedule overlaps faults with the operations of
// the runbook. docs/internals/simulation.md describes what it checks.
//
//	soak -seed 1 -duration 1h -old build/released/d7636ac4/kedge
//	soak -rounds restore+full-disk,crash+partition
//	soak -years 10 -server build/obj-canaries/bin/kedge
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

type options struct {
	seed                           uint64
	duration                       time.Duration
	rounds                         string
	nodes, years                   int
	server, probe, canary          string
	bin, old, apiserver, versitygw string
	results, scratch               string
	disk, isolated                 bool
}

func parse() (*options, error) {
	o := &options{}
	flag.Uint64Var(&o.seed, "seed", 1, "seed of the schedule and of the clients")
	flag.DurationVar(&o.duration, "duration", time.Hour, "time after which no further round starts")
	flag.StringVar(&o.rounds, "rounds", "", "run only these rounds, such as restore+full-disk,crash+partition")
	flag.IntVar(&o.nodes, "nodes", 40, "number of nodes in the Kubernetes load")
	flag.BoolVar(&o.disk, "disk", false, "keep the data on ext4, in images on the disk that holds -results, instead of on tmpfs")
	flag.StringVar(&o.bin, "bin", "build", "directory with kedge, kedgectl and kedgeutl")
	flag.IntVar(&o.years, "years", 0, "let this many years pass, instead of running rounds; -server must be from tests/interop/canaries/build")
	flag.StringVar(&o.canary, "canary", "none", "with -years, the bug to plant, such as backup-leaks")
	flag.StringVar(&o.server, "server", "", "the kedge to run (default: the one in -bin)")
	flag.StringVar(&o.probe, "probe", "build/interop/bin/soak-probe.so", "the library that moves the clocks and measures the heap")
	flag.StringVar(&o.old, "old", "", "an older kedge to start on; the first round then upgrades it")
	flag.StringVar(&o.apiserver, "apiserver", "kube-apiserver", "the kube-apiserver program")
	flag.StringVar(&o.versitygw, "versitygw", "build/interop/bin/versitygw", "the S3 server")
	flag.StringVar(&o.results, "results", "build/soak", "directory for the logs; a run replaces its subdirectory seed-SEED or aged-canary-CANARY")
	flag.StringVar(&o.scratch, "folder", "", "internal: directory for the bucket and temporary files")
	flag.BoolVar(&o.isolated, "isolated", false, "internal: the process is already in its own namespaces")
	flag.Parse()
	if flag.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %s", flag.Arg(0))
	}
	var err error
	o.server = cmp.Or(o.server, filepath.Join(o.bin, "kedge"))
	if o.years > 0 {
		o.results = filepath.Join(o.results, "aged-canary-"+o.canary)
	} else {
		o.results = filepath.Join(o.results, fmt.Sprint("seed-", o.seed))
		o.apiserver, err = exec.LookPath(o.apiserver)
	}
	for _, path := range []*string{&o.bin, &o.server, &o.probe, &o.old, &o.apiserver, &o.versitygw, &o.results} {
		if *path != "" && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	return o, err
}

func main() {
	o, err := parse()
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if !o.isolated {
		os.Exit(cluster.Isolate(ctx, "soak"))
	}
	if err := run(ctx, o); err != nil {
		fmt.Printf("FAILED seed %d: %v\nThe logs are in %s.\n0 passed, 1 failed\n", o.seed, err, o.results)
		os.Exit(1)
	}
	fmt.Println("1 passed, 0 failed")
}

func run(ctx context.Context, o *options) (err error) {
	plan, err := newSchedule(o)
	if err != nil {
		return err
	}
	if err := cluster.PrepareIsolation(o.scratch); err != nil {
		return err
	}
	runtime.GOMAXPROCS(1) // the clients mostly sleep, and waking a second thread for each request costs more than it gains
	monitor := member.NewMonitor(o.results)
	defer func() { err = errors.Join(err, monitor.Close()) }()
	s := newSite(ctx, o)
	defer s.close()
	if err := s.setUp(); err != nil {
		return err
	}
	if o.years > 0 {
		err = s.age()
	} else {
		err = s.playAll(plan)
	}
	if err != nil {
		s.keepEvidence()
	}
	s.counts.print()
	return errors.Join(err, s.failures.all())
}

func (s *site) playAll(plan *schedule) error {
	if err := s.startFirstClients(); err != nil {
		return err
	}
	s.started = time.Now()
	for r := plan.next(0); r != nil; r = plan.next(time.Since(s.started)) {
		if err := s.play(r); err != nil {
			return fmt.Errorf("%s: %w", r, err)
		}
	}
	return s.finish()
}
