package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

const (
	defaultDuration = 15 * time.Second // of a fault
	recoveryTime    = 5 * time.Second  // is scored with the fault
)

// A client puts load on a cluster and scores the service that it gets.
type client interface {
	// run sends requests for the duration, and waits for their responses.
	run(ctx context.Context, duration time.Duration) score
	close()
}

// A trial is one round of a cell on one cluster.
type trial struct {
	matrix *matrix
	cell   cell
	logs   string

	scratch string
	monitor *member.Monitor
	cluster *cluster.Cluster
	network *cluster.Network
	syncs   map[*cluster.Node]*cluster.Syncs
	client  client

	live    []*cluster.Node // the leader first
	down    *cluster.Node   // nil if every member is up
	targets []*cluster.Node

	heals      []func() error
	cleanups   []func()       // run after the members have exited
	background sync.WaitGroup // parts of the fault, which stop when it does
	large      largeRequests
}

func (t *trial) start(ctx context.Context, programs []string) (err error) {
	f := t.cell.fault
	if err := errors.Join(os.RemoveAll(t.logs), os.MkdirAll(t.logs, 0o755)); err != nil {
		return err
	}
	if t.scratch, err = os.MkdirTemp(t.matrix.scratch, "trial-"); err != nil {
		return err
	}
	t.monitor = member.NewMonitor(t.scratch, t.logs)
	if f.network {
		if t.network, err = cluster.NewNetwork(); err != nil {
			return err
		}
		t.cleanups = append(t.cleanups, t.network.Close)
	}
	options := cluster.Options{Parent: t.scratch, Seed: t.matrix.seed, Programs: programs, Network: t.network, Prepare: t.prepare}
	if t.cell.way != nil { // kubeadm sets this. Without it, kube-apiserver sometimes cannot start behind etcd's gRPC proxy.
		options.Flags = []string{"--watch-progress-notify-interval=5s"}
	}
	if t.cluster, err = cluster.New(ctx, options); err != nil {
		return err
	}
	if f.seed != nil {
		if err := f.seed(t, ctx); err != nil {
			return err
		}
	}
	if t.cell.down {
		leader, _, err := t.cluster.Leader(ctx)
		if err != nil {
			return err
		}
		t.down = t.cluster.Follower(leader)
		t.down.Kill()
	}
	if t.cell.way != nil {
		return t.startAPIServer(ctx)
	}
	if t.cell.access != nil {
		return t.startApplications(ctx)
	}
	return t.startEtcdClient(ctx)
}

func (t *trial) prepare(n *cluster.Node) error {
	n.Launcher = t.newLauncher()
	if t.cell.fault.prepare == nil {
		return nil
	}
	return t.cell.fault.prepare(t, n)
}

func (t *trial) newLauncher() *cluster.Launcher {
	launcher := cluster.NewLauncher()
	t.cleanups = append(t.cleanups, launcher.Close)
	return launcher
}

func (t *trial) chooseTargets(ctx context.Context) error {
	leader, _, err := t.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if t.live != nil && leader != t.live[0] { // the applications are on the earlier target already
		_, err := pb.NewMaintenanceClient(leader.Conn()).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: t.live[0].ID()})
		return err
	}
	followers := slices.DeleteFunc(t.cluster.Serving(), func(n *cluster.Node) bool { return n == leader })
	t.live = append([]*cluster.Node{leader}, followers...)
	t.targets = map[string][]*cluster.Node{"leader": t.live[:1], "follower": t.live[1:2], "all": t.live}[t.cell.target]
	return t.cluster.Dead()
}

func (t *trial) measure(ctx context.Context) (score, error) {
	if err := t.chooseTargets(ctx); err != nil {
		return score{}, err
	}
	duration := cmp.Or(t.cell.fault.duration, defaultDuration)
	notes := fmt.Sprintf("%s: leader %s, targets %v, down %v, for %s\n", time.Now().UTC().Format(time.RFC3339Nano), t.live[0], t.targets, t.down, duration)
	faulty, stop := context.WithCancel(ctx)
	defer stop()
	if t.cell.fault.fatal {
		for _, n := range t.targets {
			n.AllowExit("exit status 1")
		}
	}
	if err := t.cell.fault.inject(t, faulty); err != nil {
		return score{}, err
	}
	var s score
	var err error
	if t.cell.way == nil {
		var load sync.WaitGroup
		load.Go(func() { s = t.client.run(ctx, duration+recoveryTime) })
		sleep(ctx, duration)
		stop()
		err = errors.Join(t.heal(), t.restartExited(&notes))
		if etcd, ok := t.client.(*etcdClient); ok {
			etcd.reconnect(ctx, recoveryTime)
		}
		load.Wait()
	} else { // kube-apiserver's randomized reconnect backoff would decide the score of a recovery
		s = t.client.run(ctx, duration)
		stop()
		err = t.heal()
	}
	s.Large = t.large.wait(&notes)
	return s, errors.Join(err, s.invalid, ctx.Err(), os.WriteFile(filepath.Join(t.logs, "notes"), []byte(notes+s.errors), 0o644))
}

func (t *trial) heal() (err error) {
	t.background.Wait()
	for _, heal := range t.heals {
		err = errors.Join(err, heal())
	}
	t.heals = nil
	return err
}

// restartExited does what a supervisor would, for the members that still have their data.
func (t *trial) restartExited(notes *string) (err error) {
	for _, n := range t.live {
		exit := n.Ended()
		if exit != "" {
			*notes += fmt.Sprintf("%s exited: %s\n", n, exit)
		}
		segments, _ := filepath.Glob(filepath.Join(n.Data(), "member", "wal", "*.wal")) // a refused start leaves empty directories
		if len(segments) > 0 && (exit != "" || n.Pid() == 0) {
			err = errors.Join(err, n.Start())
		}
	}
	return err
}

func (t *trial) close() (err error) {
	_ = t.heal() // a process on a frozen file system cannot be killed
	if t.client != nil {
		t.client.close()
	}
	if t.monitor != nil {
		err = t.monitor.Close()
		logs, _ := filepath.Glob(filepath.Join(t.scratch, "cluster-*", "*", "log")) // also if the cluster did not start
		for _, path := range logs {
			log, _ := os.ReadFile(path)
			_ = os.WriteFile(filepath.Join(t.logs, filepath.Base(filepath.Dir(path))+".log"), log, 0o644)
		}
	}
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
	if t.cluster != nil {
		t.cluster.Close()
	}
	os.RemoveAll(t.scratch)
	return err
}
