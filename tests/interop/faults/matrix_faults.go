package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kedge/tests/interop/cluster"
)

// A fault is a row of the matrix. docs/reference/faults.md describes each one.
type fault struct {
	name    string
	prepare func(*trial, *cluster.Node) error   // before a member first starts
	seed    func(*trial, context.Context) error // once the cluster serves
	inject  injection

	duration   time.Duration // 0 for the default
	weight     int           // how many ordinary cells it displaces
	network    bool          // each member has a network namespace
	needsDown  bool          // it is meaningless with every member up
	kubernetes bool          // it also runs with kube-apiserver
	fatal      bool          // kedge may exit with an error on a target
	refusal    bool          // when it hits a quorum, kedge stops on purpose, because serving would lose data
}

// An injection starts a fault. Its context is canceled when the fault ends.
type injection func(*trial, context.Context) error

const (
	heavy         = 3
	heavyDuration = 6 * time.Second

	restartDelay    = 10 * time.Second // a full disk has taken effect by then
	restartDuration = 25 * time.Second // a request that is held after the restart times out before the fault ends
)

// Several matrices have these faults.
var (
	noFault        = &fault{name: "none", inject: func(*trial, context.Context) error { return nil }, duration: 10 * time.Second}
	fullRestart    = &fault{name: "disk-full-restart", prepare: mount((*cluster.Node).MountTmpfs), inject: thenRestart(fillUntilNoticed), duration: restartDuration, weight: 2, refusal: true}
	hungRestart    = &fault{name: "disk-hung-restart", prepare: interceptSyncs, inject: thenRestart(breakSyncs(time.Hour, 0)), duration: restartDuration}
	deletedRestart = &fault{name: "directory-deleted-restart", inject: thenRestart(onTargets(deleteData)), duration: restartDuration, refusal: true}
)

var faults = []*fault{
	{name: "sync-0.2s", prepare: interceptSyncs, inject: breakSyncs(200*time.Millisecond, 0), kubernetes: true},
	{name: "sync-1.5s", prepare: interceptSyncs, inject: breakSyncs(1500*time.Millisecond, 0), kubernetes: true},
	{name: "sync-5s", prepare: interceptSyncs, inject: breakSyncs(5*time.Second, 0), kubernetes: true, duration: 25 * time.Second},
	{name: "disk-hung", prepare: interceptSyncs, inject: breakSyncs(time.Hour, 0), kubernetes: true},
	{name: "disk-frozen", prepare: mount((*cluster.Node).MountExt4), inject: onTargets((*cluster.Node).Freeze), kubernetes: true},
	{name: "disk-full", prepare: mount((*cluster.Node).MountTmpfs), inject: fillDisks, kubernetes: true, weight: 2, refusal: true},
	{name: "disk-failing", prepare: interceptSyncs, inject: breakSyncs(0, unix.EIO), kubernetes: true, fatal: true},
	// etcd notices when it purges old files, every 30 s.
	{name: "directory-deleted", inject: onTargets(deleteData), kubernetes: true, duration: 32 * time.Second, refusal: true},
	fullRestart, hungRestart, deletedRestart,
	{name: "crash", inject: onTargets(crash), kubernetes: true},
	{name: "pause", inject: onTargets(pause), kubernetes: true},
	{name: "cpu-starved", inject: starve},
	{name: "few-descriptors", inject: onTargets(exhaustDescriptors)},
	{name: "memory-cap", seed: seedLargeValues, inject: capMemory, duration: heavyDuration, weight: heavy},
	{name: "one-way-out", network: true, inject: cut(func(_ *trial, target, peer *cluster.Node) (out, in bool) { return true, false })},
	{name: "one-way-in", network: true, inject: cut(func(_ *trial, target, peer *cluster.Node) (out, in bool) { return false, true })},
	{name: "partial", network: true, inject: cut(toNextMember)},
	{name: "lossy", network: true, inject: losePackets},
	{name: "dns-silent", prepare: assignName, inject: silenceNames(true)},
	{name: "dns-dead-peer", prepare: assignName, inject: silenceNames(false), needsDown: true, duration: 20 * time.Second},
	{name: "large-read", seed: seedLargeValues, inject: largeRead(false), duration: heavyDuration, weight: heavy},
	{name: "large-read-gzip", seed: seedLargeValues, inject: largeRead(true), duration: heavyDuration, weight: heavy + 1},
	{name: "large-write", inject: largeWrites(false), duration: heavyDuration, weight: heavy},
	{name: "large-write-gzip", inject: largeWrites(true), duration: heavyDuration, weight: heavy},
}

// A memberFault affects one member, and returns how to undo that, or nil.
type memberFault func(*cluster.Node) (heal func() error, err error)

func (t *trial) apply(f memberFault, nodes ...*cluster.Node) error {
	for _, n := range nodes {
		heal, err := f(n)
		if err != nil {
			return fmt.Errorf("%s: %w", n, err)
		}
		if heal != nil {
			t.heals = append(t.heals, heal)
		}
	}
	return nil
}

func onTargets(f memberFault) injection {
	return func(t *trial, _ context.Context) error { return t.apply(f, t.targets...) }
}

// thenRestart kills and starts the targets while the fault lasts. A member may refuse that start.
func thenRestart(inject injection) injection {
	return func(t *trial, ctx context.Context) error {
		t.restartTargets(ctx, restartDelay, func(n *cluster.Node) { n.AllowExit("exit status 1") })
		return inject(t, ctx)
	}
}

// restartTargets kills and starts the targets after the delay, and then passes each to started.
func (t *trial) restartTargets(ctx context.Context, delay time.Duration, started func(*cluster.Node)) {
	var failed error
	t.heals = append(t.heals, func() error { return failed })
	t.background.Go(func() {
		if !sleep(ctx, delay) {
			return
		}
		for _, n := range t.targets {
			n.Kill()
		}
		for _, n := range t.targets {
			failed = errors.Join(failed, n.Start())
			started(n)
		}
	})
}

func interceptSyncs(t *trial, n *cluster.Node) error {
	syncs, err := n.Launcher.InterceptSyncs()
	if err != nil {
		return err
	}
	if t.syncs == nil {
		t.syncs = map[*cluster.Node]*cluster.Syncs{}
	}
	t.syncs[n] = syncs
	t.cleanups = append(t.cleanups, syncs.Close)
	return nil
}

func breakSyncs(delay time.Duration, errno syscall.Errno) injection {
	return func(t *trial, _ context.Context) error {
		for _, n := range t.targets {
			t.syncs[n].Inject(delay, errno)
		}
		t.heals = append(t.heals, func() error {
			hits := 0
			for _, n := range t.targets {
				hits += t.syncs[n].Heal()
			}
			if hits == 0 {
				return errors.New("the fault affected no sync")
			}
			return nil
		})
		return nil
	}
}

func mount(filesystem func(*cluster.Node) error) func(*trial, *cluster.Node) error {
	return func(t *trial, n *cluster.Node) error {
		t.cleanups = append(t.cleanups, n.Unmount)
		return filesystem(n)
	}
}

func fillDisks(t *trial, ctx context.Context) error {
	t.useUpPreallocatedSpace(ctx)
	return t.apply((*cluster.Node).Fill, t.targets...)
}

func deleteData(n *cluster.Node) (func() error, error) {
	err := os.RemoveAll(n.Data())
	if err != nil { // the member has created a file meanwhile
		err = os.RemoveAll(n.Data())
	}
	return nil, err
}

func crash(n *cluster.Node) (func() error, error) {
	n.Kill()
	return nil, nil
}

func pause(n *cluster.Node) (func() error, error) { return n.Resume, n.Pause() }

// starve lets each target run for a tenth of the time, as a CPU quota would.
func starve(t *trial, ctx context.Context) error {
	for i, n := range t.targets {
		t.background.Go(func() {
			sleep(ctx, time.Duration(i)*170*time.Millisecond) // separate machines are not in phase
			for ctx.Err() == nil && n.Pause() == nil {
				sleep(ctx, 450*time.Millisecond)
				_ = n.Resume() // fails only if the member has exited
				sleep(ctx, 50*time.Millisecond)
			}
		})
	}
	return nil
}

// limit lowers a soft resource limit of a running member.
func limit(n *cluster.Node, resource int, value uint64) (func() error, error) {
	var old unix.Rlimit
	if err := unix.Prlimit(n.Pid(), resource, nil, &old); err != nil {
		return nil, err
	}
	heal := func() error {
		if n.Ended() != "" {
			return nil
		}
		if err := unix.Prlimit(n.Pid(), resource, &old, nil); !errors.Is(err, unix.ESRCH) {
			return err
		}
		return nil // the member has just exited
	}
	return heal, unix.Prlimit(n.Pid(), resource, &unix.Rlimit{Cur: value, Max: old.Max}, nil)
}

// exhaustDescriptors leaves a member eight spare descriptors, and opens more idle connections than that.
func exhaustDescriptors(n *cluster.Node) (func() error, error) {
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	if err != nil {
		return nil, err
	}
	restore, err := limit(n, unix.RLIMIT_NOFILE, uint64(len(open)+8))
	if err != nil {
		return nil, err
	}
	var idle []net.Conn
	for range 32 {
		if conn, err := net.DialTimeout("tcp", n.Client, time.Second); err == nil {
			idle = append(idle, conn)
		}
	}
	return func() error {
		for _, conn := range idle {
			conn.Close()
		}
		return restore()
	}, nil
}

func capMemory(t *trial, ctx context.Context) error {
	err := t.apply(func(n *cluster.Node) (func() error, error) { return limit(n, unix.RLIMIT_DATA, 512<<20) }, t.targets...)
	if err != nil {
		return err
	}
	return t.sendLarge(ctx, readTxn(largeValues), false, 1)
}

// cut drops the packets between each target and its peers, in the directions that the rule selects.
func cut(rule func(t *trial, target, peer *cluster.Node) (out, in bool)) injection {
	return func(t *trial, _ context.Context) (err error) {
		t.heals = append(t.heals, func() error { return t.network.Heal(t.live) })
		for _, target := range t.targets {
			for _, peer := range t.live {
				out, in := rule(t, target, peer)
				if out && peer != target {
					err = errors.Join(err, t.network.Cut(target, peer))
				}
				if in && peer != target {
					err = errors.Join(err, t.network.Cut(peer, target))
				}
			}
		}
		return err
	}
}

// toNextMember separates the leader from one follower, or a follower from the other one.
func toNextMember(t *trial, target, peer *cluster.Node) (out, in bool) {
	next := peer == t.live[(slices.Index(t.live, target)+1)%len(t.live)]
	return next, next
}

func losePackets(t *trial, _ context.Context) error {
	return t.apply(func(n *cluster.Node) (func() error, error) { return t.network.Lose(n, 0.1) }, t.targets...)
}

func assignName(t *trial, n *cluster.Node) error { return t.matrix.names.Assign(n) }

// silenceNames makes lookups of the member that is down hang, and optionally those of the targets. Established
// connections need no lookup, so the targets then restart.
func silenceNames(ofTargets bool) injection {
	return func(t *trial, ctx context.Context) error {
		var silent []*cluster.Node
		if ofTargets {
			silent = slices.Clone(t.targets)
		}
		if t.down != nil {
			silent = append(silent, t.down)
		}
		t.restartTargets(ctx, 6*time.Second, func(*cluster.Node) {}) // Go caches /etc/hosts for 5 s
		return t.apply(t.matrix.names.Silence, silent...)
	}
}
