package main

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// stream is a watch stream without the client library's bookkeeping, which creates watchers one at a time.
type stream struct {
	pb.Watch_WatchClient
	close func()
}

func openStream(c *v3.Client) stream {
	own, cancel := context.WithCancel(ctx)
	return stream{must(pb.NewWatchClient(c.ActiveConnection()).Watch(own, grpc.MaxCallRecvMsgSize(1<<30))), cancel}
}

func (s stream) watch(prefix string, request *pb.WatchCreateRequest) {
	request.Key, request.RangeEnd = []byte(prefix), []byte(v3.GetPrefixRangeEnd(prefix))
	check(s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
}

func (s stream) awaitCreated(watchers int) {
	for range watchers {
		expect(must(s.Recv()).Created, true)
	}
}

func (s stream) awaitEvents(count int) {
	for count > 0 {
		response := must(s.Recv())
		expect(response.Canceled, false)
		count -= len(response.Events)
	}
	expect(count, 0)
}

func watches(c *v3.Client) {
	n, from, s := scaled(20_000), revision(c)+1, openStream(c)
	watchAll := func(from int64) {
		for i := range n {
			s.watch(key("own/", i), &pb.WatchCreateRequest{StartRevision: from, WatchId: int64(i + 1)})
		}
	}
	once("Create 20,000 range watchers", func() {
		go watchAll(0)
		s.awaitCreated(n)
	})
	write(c, "One event for each", func() {
		go fill(c, "own/", n, small)
		s.awaitEvents(n)
	})
	once("Cancel them", func() {
		go each(n, 1, func(i int) {
			cancel := &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: int64(i + 1)}}
			check(s.Send(&pb.WatchRequest{RequestUnion: cancel}))
		})
		for range n {
			expect(must(s.Recv()).Canceled, true)
		}
	})
	once("Resume them", func() {
		go watchAll(from)
		s.awaitEvents(n)
	})
	commit(c) // etcd ignores a progress request until it has marked all watchers as synced
	read("Request their progress", func() {
		check(s.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
		expect(must(s.Recv()).WatchId, v3.InvalidWatchID)
	})
	s.close()
	fanOut(c)
}

func fanOut(c *v3.Client) {
	const events = 20
	streams := make([]stream, scaled(500))
	once("500 clients connect and watch", func() {
		each(len(streams), clients, func(i int) {
			streams[i] = openStream(dial(addresses[i%len(addresses)]))
			streams[i].watch("shared", &pb.WatchCreateRequest{})
			streams[i].awaitCreated(1)
		})
	})
	write(c, "20 events of 10 KB for each", func() {
		go each(events, 1, func(i int) { must(c.Put(ctx, "shared", value(i, 10_000))) })
		each(len(streams), len(streams), func(i int) { streams[i].awaitEvents(events) })
	})
}

func history(c *v3.Client) {
	const size, keys = 2000, 1000
	revisions, first := scaled(400), revision(c)+1
	batches(c, revisions*maxTxnOps, size, func(i int) v3.Op { return v3.OpPut(key("history/", i%keys), value(i, size)) })
	commit(c)
	resume := func(c *v3.Client, skip int, request *pb.WatchCreateRequest) {
		s := openStream(c)
		defer s.close()
		request.StartRevision = first + int64(skip)
		s.watch("history/", request)
		s.awaitEvents((revisions - skip) * maxTxnOps)
	}
	four := []*v3.Client{c, dial(addresses[0]), dial(addresses[0]), dial(addresses[0])}
	read("Four watchers resume across 80 MB", func() {
		each(len(four), len(four), func(i int) { resume(four[i], revisions*i/len(four), &pb.WatchCreateRequest{}) })
	})
	read("Resume with previous values, filter, fragments", func() {
		filters := []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE}
		resume(c, revisions*3/4, &pb.WatchCreateRequest{PrevKv: true, Fragment: true, Filters: filters})
	})
}
