package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/history"
)

// clients use the cluster all the time, except during a restore. Each restore starts a new history.
type clients struct {
	site       *site
	history    *history.History
	load       *history.Load
	kubernetes *kubernetes

	stopWatching, stopWorking context.CancelFunc
	workers                   sync.WaitGroup
}

func (s *site) startFirstClients() error {
	s.clients = &clients{site: s, load: &history.Load{Cluster: s.cluster, Clients: 4, Think: 60 * time.Millisecond, Keys: 8, Timeout: 3 * time.Second}}
	s.clients.load.Past.Store(500)
	var err error
	if s.clients.kubernetes, err = s.newKubernetes(); err != nil {
		return err
	}
	response, err := pb.NewKVClient(s.hosts[0].Conn()).Range(s.ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		return err
	}
	return s.clients.start(response.Header.Revision, history.Rows(response.Kvs))
}

// start takes the state that the store has at the revision.
func (c *clients) start(revision int64, rows []history.Row) error {
	s := c.site
	c.history = history.NewAt(revision, rows)
	c.history.Foreign = []string{"/", "compact_rev_key"}
	c.load.History = c.history
	c.load.NextEpoch()
	var watching, working context.Context
	watching, c.stopWatching = context.WithCancel(s.ctx)
	working, c.stopWorking = context.WithCancel(s.ctx)
	for _, kind := range []history.WatchKind{
		{Name: "staying", Stay: true, Progress: true},
		{Name: "moving", Previous: true, Fragment: true},
		{Name: "the Go client's", Official: true},
	} {
		c.history.StartWatch(watching, s.cluster, kind, c.history.First(), 0)
	}
	c.load.Start(s.ctx, watching, s.seed+uint64(revision))
	c.workers.Go(func() { every(working, 20*time.Second, c.load.NextEpoch) })
	c.workers.Go(func() { s.watchOutages(working) })
	return c.kubernetes.start(c.history)
}

func every(ctx context.Context, interval time.Duration, f func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
			f()
		}
	}
}

func (c *clients) stopLoad() {
	c.stopWorking()
	c.kubernetes.stop()
	c.load.Stop()
	c.workers.Wait()
	// A write can be acknowledged through one member while every watch is on others, which a fault holds back.
	_ = c.site.until("the watches", patience, func() error {
		if missing := c.history.Dropped(c.history.Seen()); missing > 0 {
			return fmt.Errorf("they lack %d writes", missing)
		}
		return nil
	}) // the check reports what they lack
}

func (c *clients) stopWatches() {
	c.stopWatching()
	c.history.WaitWatchesEnd()
}

// check verifies everything that the clients were told, up to a revision.
func (c *clients) check(revision int64) {
	v := c.history.Check(revision, true)
	for name, count := range map[string]int{"operations in the history": v.Operations, "operations that failed or timed out": v.Unknown,
		"revisions": v.Revisions, "watch events": v.Events, "linearizable keys": v.Keys - v.GaveUp, "leases": v.Leases} {
		c.site.counts.add(name, count)
	}
	if len(v.Failures) > 0 {
		c.site.failures.add("the history is wrong:\n    %s", strings.Join(v.Failures, "\n    "))
	}
}
