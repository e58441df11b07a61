package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
)

// latency sends one request at a time, so the round trips between the members decide how long it takes.
func latency(leader *v3.Client) {
	follower, lease := dial(addresses[1]), grant(leader, 1)[0]
	s := openStream(follower)
	s.watch("watched", &pb.WatchCreateRequest{})
	s.awaitCreated(1)
	n := scaled(100)
	puts := func(name string, put func(i int)) { write(leader, name, func() { each(n, 1, put) }) }
	puts("100 puts in turn, leader", func(i int) { must(leader.Put(ctx, "one", value(i, small))) })
	puts("100 puts in turn, follower with a watcher", func(i int) {
		must(follower.Put(ctx, "watched", value(i, small)))
		s.awaitEvents(1)
	})
	read("Get, follower", func() { expect(must(follower.Get(ctx, "one")).Count, 1) })
	read("Renew a lease, leader", func() { must(leader.KeepAliveOnce(ctx, lease)) })
	read("Renew a lease, follower", func() { must(follower.KeepAliveOnce(ctx, lease)) })
}

// distant sends large messages, whose time depends on flow control when the client is far away.
func distant(c *v3.Client) {
	size := scaled(1_000_000)
	put := func(i int) { must(c.Put(ctx, "distant", value(i, size))) }
	get := func(int) { expect(len(must(c.Get(ctx, "distant")).Kvs[0].Value), size) }
	each(10, 1, put) // TCP and HTTP/2 open their windows
	commit(c)
	write(c, "10 puts of 1 MB from 20 ms away", func() { each(10, 1, put) })
	each(10, 1, get)
	read("Get 1 MB from 20 ms away", func() { get(0) })
}
