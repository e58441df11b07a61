package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/metadata"
)

const (
	writeInterval  = 200 * time.Millisecond
	readInterval   = 500 * time.Millisecond
	leaseInterval  = 2 * time.Second
	requestTimeout = 10 * time.Second // longer than the servers' own 7 s
	objectPrefix   = "/registry/objects/"
)

// etcdClient uses a cluster as kube-apiserver does. Like kube-apiserver, it has several connections to each member.
// With only one, round robin over two members would send all writes to one and all reads to the other.
type etcdClient struct {
	writer, reader, leaser, watcher *clientv3.Client

	stopWatches context.CancelFunc
	watching    sync.WaitGroup
	events      []*timeline // of each watch
}

func (t *trial) startEtcdClient(ctx context.Context) (err error) {
	// These are the settings in k8s.io/apiserver/pkg/storage/storagebackend/factory.
	config := clientv3.Config{DialTimeout: 20 * time.Second, DialKeepAliveTime: 30 * time.Second, DialKeepAliveTimeout: 10 * time.Second,
		Logger: zap.NewNop()}
	for _, n := range t.cluster.Nodes() {
		config.Endpoints = append(config.Endpoints, n.ClientURL())
	}
	c := &etcdClient{}
	ctx, c.stopWatches = context.WithCancel(ctx)
	t.client = c
	for _, client := range []**clientv3.Client{&c.writer, &c.reader, &c.leaser, &c.watcher} {
		if *client, err = clientv3.New(config); err != nil {
			return err
		}
		if _, err := (*client).Get(ctx, objectPrefix); err != nil {
			return err
		}
	}
	return c.watchEveryMember(ctx, len(t.cluster.Serving()))
}

func (c *etcdClient) clients() []*clientv3.Client {
	return []*clientv3.Client{c.writer, c.reader, c.leaser, c.watcher}
}

func (c *etcdClient) close() {
	c.stopWatches()
	c.watching.Wait()
	for _, client := range c.clients() {
		if client != nil {
			client.Close()
		}
	}
}

// watchEveryMember opens watches until each member has one, so that the score does not depend on where a watch lands.
func (c *etcdClient) watchEveryMember(ctx context.Context, members int) error {
	watched := map[uint64]bool{}
	for attempt := 0; len(watched) < members; attempt++ {
		if attempt == 100 || !sleep(ctx, 20*time.Millisecond) {
			return errors.New("cannot open a watch on every member")
		}
		// Watches with different metadata get different streams.
		stream := clientv3.WithRequireLeader(metadata.AppendToOutgoingContext(ctx, "stream", fmt.Sprint(attempt)))
		first, cancel := context.WithCancel(stream)
		responses := c.watcher.Watch(first, objectPrefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
		created := <-responses
		if !created.Created || watched[created.Header.MemberId] {
			cancel()
			continue
		}
		watched[created.Header.MemberId] = true
		events := &timeline{}
		c.events = append(c.events, events)
		c.watching.Go(func() {
			defer cancel()
			c.follow(stream, responses, created.Header.Revision, events)
		})
	}
	return nil
}

// follow records when events arrive, and opens the watch again whenever it is canceled.
func (c *etcdClient) follow(ctx context.Context, responses clientv3.WatchChan, revision int64, events *timeline) {
	for {
		for response := range responses {
			if count := len(response.Events); count > 0 {
				revision = response.Events[count-1].Kv.ModRevision
				events.mark()
			}
		}
		if !sleep(ctx, 100*time.Millisecond) {
			return
		}
		responses = c.watcher.Watch(ctx, objectPrefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(revision+1))
	}
}

// reconnect cancels gRPC's randomized backoff for a while. Otherwise chance would decide when a restarted member is used again.
func (c *etcdClient) reconnect(ctx context.Context, duration time.Duration) {
	for end := time.Now().Add(duration); time.Now().Before(end) && sleep(ctx, 250*time.Millisecond); {
		for _, client := range c.clients() {
			client.ActiveConnection().ResetConnectBackoff()
		}
	}
}

var object = string(randomText(1000))

func create(ctx context.Context, client *clientv3.Client, key string, options ...clientv3.OpOption) error {
	_, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, object, options...)).Commit()
	return err
}

func (c *etcdClient) run(ctx context.Context, duration time.Duration) score {
	var writes timeline
	l := newOpenLoop(duration)
	l.every(ctx, writeInterval, "write", func(ctx context.Context, i int) error {
		err := create(ctx, c.writer, fmt.Sprint(objectPrefix, i))
		if err == nil {
			writes.mark()
		}
		return err
	})
	l.every(ctx, readInterval, "read", func(ctx context.Context, i int) error {
		_, err := c.reader.Get(ctx, fmt.Sprint(objectPrefix, i))
		return err
	})
	l.every(ctx, leaseInterval, "lease", func(ctx context.Context, i int) error {
		lease, err := c.leaser.Grant(ctx, 3600)
		if err != nil {
			return err
		}
		return create(ctx, c.leaser, fmt.Sprint("/registry/events/", i), clientv3.WithLease(lease.ID))
	})
	s := l.wait()
	s.Gap = writes.longestGap(l.start, l.end).Seconds()
	for _, events := range c.events {
		s.Silence = max(s.Silence, events.longestGap(l.start, l.end).Seconds())
	}
	return s
}

// openLoop sends requests on a fixed schedule, so that neither failing fast nor hanging changes their number.
type openLoop struct {
	start, end time.Time
	pending    sync.WaitGroup
	tally      tally
}

func newOpenLoop(duration time.Duration) *openLoop {
	now := time.Now()
	return &openLoop{start: now, end: now.Add(duration)}
}

func (l *openLoop) every(ctx context.Context, interval time.Duration, kind string, request func(context.Context, int) error) {
	for i := range int(l.end.Sub(l.start) / interval) {
		l.pending.Go(func() {
			sleep(ctx, time.Until(l.start.Add(time.Duration(i)*interval)))
			call, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			l.tally.add(kind, request(call, i))
		})
	}
}

func (l *openLoop) wait() score {
	l.pending.Wait()
	return score{Success: l.tally.percent(), errors: l.tally.errors()}
}
