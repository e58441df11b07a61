package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

const leaseSeconds = 10

// An application writes, lists, watches and keeps a lease through one library.
type application struct {
	trial    *trial
	library  *library
	launcher *cluster.Launcher
	driver   driver
	balancer *member.Process

	streams             sync.WaitGroup
	watchedAt, leasedAt atomic.Uint64 // the members that sent the last event and the last renewal
	leaseEnded, exited  atomic.Bool
	streamErrors        tally
	events              timeline
	ledger              ledger
	score               score
}

// applications are the client of a trial in the client matrix.
type applications struct {
	all         []*application
	stopStreams context.CancelFunc
}

func (a *application) file(suffix string) string {
	return filepath.Join(a.trial.logs, a.library.name+suffix)
}

func (a *application) key(name string) string { return "/" + a.library.name + "/" + name }

func (a *application) objects() string { return a.key("objects/") }

func (s *applications) each(ctx context.Context, step func(*application, context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.StartLimit)
	defer cancel()
	errs := make([]error, len(s.all))
	var running sync.WaitGroup
	for i, a := range s.all {
		running.Go(func() {
			if err := step(a, ctx); err != nil {
				errs[i] = fmt.Errorf("%s: %w", a.library.name, err)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// startApplications puts every watch and lease on the target, so that chance does not decide whether the fault affects them.
// A TCP balancer starts with the target. Otherwise the target is the only member that can be reached at first.
func (t *trial) startApplications(ctx context.Context) (err error) {
	access := t.cell.access
	if access.roundTrip > 0 {
		stop, err := t.cluster.DelayPeers(access.roundTrip)
		if err != nil {
			return err
		}
		t.cleanups = append(t.cleanups, stop)
	}
	if err := t.chooseTargets(ctx); err != nil {
		return err
	}
	streams, stop := context.WithCancel(ctx)
	s, launcher := &applications{stopStreams: stop}, t.newLauncher()
	for _, l := range access.libraries {
		s.all = append(s.all, &application{trial: t, library: l, launcher: launcher})
	}
	t.client = s
	if err := s.each(ctx, (*application).warmUp); err != nil {
		return err
	}
	var hidden []*cluster.Node
	if !access.way.tcp {
		hidden = t.others()
	}
	reveal, err := cluster.Hide(hidden)
	if err == nil {
		err = s.each(ctx, func(a *application, ctx context.Context) error { return a.open(ctx, streams) })
	}
	if err := errors.Join(err, reveal()); err != nil {
		return err
	}
	return s.each(ctx, (*application).awaitBalance)
}

// warmUp loads the library before any member is hidden, which keeps the reconnect backoffs short.
func (a *application) warmUp(ctx context.Context) (err error) {
	if a.driver, err = a.library.start(a); err != nil {
		return err
	}
	if err := a.driver.connect(ctx, []string{a.trial.targets[0].Client}); err != nil {
		return err
	}
	return a.driver.list(ctx, a.objects(), func(uint64, int64) {})
}

func (a *application) open(ctx, streams context.Context) error {
	endpoints, err := a.openWay(ctx)
	if err != nil {
		return err
	}
	if err := a.driver.connect(ctx, endpoints); err != nil {
		return err
	}
	var first int64
	if err := a.driver.put(ctx, a.key("probe"), func(_ uint64, revision int64) { first = revision }); err != nil {
		return err
	}
	a.streams.Go(func() { a.follow(streams, first) })
	a.streams.Go(func() {
		err := a.driver.keep(streams, a.key("leased"), leaseSeconds, func(member uint64, _ int64) { a.leasedAt.Store(member) })
		a.streamErrors.add("lease", cmp.Or(err, errors.New("the library considers it expired")))
		a.leaseEnded.Store(true)
	})
	for i := -1; a.checkPlacement() != nil && !a.leaseEnded.Load() && sleep(ctx, writeInterval); i-- {
		if err := a.write(ctx, i); err != nil {
			return err
		}
	}
	return a.checkPlacement()
}

func (a *application) checkPlacement() error {
	if target, watch, lease := a.trial.targets[0].ID(), a.watchedAt.Load(), a.leasedAt.Load(); watch != target || lease != target {
		return fmt.Errorf("the watch is on member %x and the lease on %x, but the target is %x\n%s", watch, lease, target, a.streamErrors.errors())
	}
	return nil
}

// awaitBalance waits until the writes go where they normally would: to all members, or to the target.
func (a *application) awaitBalance(ctx context.Context) error {
	wanted := 1
	if w := a.trial.cell.access.way; w == grpcProxy || (w == allEndpoints && a.library.balances) {
		wanted = len(a.trial.live)
	}
	for used := map[uint64]bool{}; len(used) < wanted || !used[a.trial.targets[0].ID()]; sleep(ctx, 100*time.Millisecond) {
		if err := a.driver.put(ctx, a.key("probe"), func(member uint64, _ int64) { used[member] = true }); err != nil {
			return fmt.Errorf("writes reached %d members, and must reach %d including the target: %w", len(used), wanted, err)
		}
	}
	return nil
}

// follow opens the watch again whenever the library stops resuming it.
func (a *application) follow(ctx context.Context, next int64) {
	for ctx.Err() == nil && !a.exited.Load() {
		err := a.driver.watch(ctx, a.objects(), next, func(member uint64, revision int64) {
			a.watchedAt.Store(member)
			a.ledger.watched(revision)
			if revision >= next {
				next = revision + 1
				a.events.mark()
			}
		})
		a.exited.Store(errors.Is(err, errDriverExited))
		a.streamErrors.add("watch", err)
		sleep(ctx, 100*time.Millisecond)
	}
}

func (a *application) write(ctx context.Context, i int) error {
	key := fmt.Sprint(a.objects(), i)
	return a.driver.put(ctx, key, func(_ uint64, revision int64) { a.ledger.acknowledge(key, revision) })
}

func (a *application) run(ctx context.Context, duration time.Duration) {
	var acknowledged timeline
	writes, lists := newOpenLoop(duration), newOpenLoop(duration)
	writes.every(ctx, writeInterval, "write", func(ctx context.Context, i int) error {
		err := a.write(ctx, i)
		if err == nil {
			acknowledged.mark()
		}
		return err
	})
	lists.every(ctx, readInterval, "list", func(ctx context.Context, _ int) error {
		return a.driver.list(ctx, a.objects(), a.ledger.expectList())
	})
	written, listed := writes.wait(), lists.wait()
	a.score = score{Success: written.Success, Lists: listed.Success, errors: written.errors + listed.errors + a.streamErrors.errors(),
		Gap: acknowledged.longestGap(writes.start, writes.end).Seconds(), Silence: a.events.longestGap(writes.start, writes.end).Seconds()}
}

// audit completes the score from what a member has stored.
func (a *application) audit(ctx context.Context) error {
	if a.exited.Load() {
		return errDriverExited
	}
	n, prefix := a.trial.others()[0], a.key("")
	if err := n.WaitReady(ctx, cluster.StartLimit); err != nil {
		return err
	}
	stored, err := pb.NewKVClient(n.Conn()).Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))})
	if err != nil {
		return err
	}
	for _, kv := range stored.Kvs {
		if string(kv.Key) == a.key("leased") && !a.leaseEnded.Load() {
			a.score.Lease = 100
		}
	}
	a.score.Wrong, a.score.Skipped = a.ledger.violations(stored.Kvs), float64(a.ledger.skipped())
	return nil
}

func (s *applications) run(ctx context.Context, duration time.Duration) score {
	var running sync.WaitGroup
	for _, a := range s.all {
		running.Go(func() { a.run(ctx, duration) })
	}
	running.Wait()
	total := score{libraries: map[*library]score{}, invalid: s.each(ctx, (*application).audit)}
	for _, a := range s.all {
		total.libraries[a.library] = a.score
		total.errors += a.library.name + ":\n" + a.score.errors
	}
	return total
}

func (s *applications) close() {
	s.stopStreams()
	for _, a := range s.all {
		a.streams.Wait()
		if a.driver != nil {
			a.driver.close()
		}
		if a.balancer != nil {
			a.balancer.Close()
		}
	}
}
