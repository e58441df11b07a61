package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

func grant(c *v3.Client, count int) []v3.LeaseID {
	ids := make([]v3.LeaseID, count)
	each(count, clients, func(i int) { ids[i] = must(c.Grant(ctx, 3600)).ID })
	return ids
}

func leases(c *v3.Client) {
	n := scaled(5000)
	var ids []v3.LeaseID
	write(c, "Grant 5,000 leases", func() { ids = grant(c, n) })
	renewals := must(pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx))
	read("Renew them", func() {
		together(func() { each(n, 1, func(i int) { check(renewals.Send(&pb.LeaseKeepAliveRequest{ID: int64(ids[i])})) }) },
			func() { each(n, 1, func(int) { expect(must(renewals.Recv()).TTL, 3600) }) })
	})
	read("List them", func() { expect(len(must(c.Leases(ctx)).Leases), n) })
	write(c, "Revoke them", func() { each(n, clients, func(i int) { must(c.Revoke(ctx, ids[i])) }) })

	large, keys := grant(c, 1)[0], scaled(50_000)
	fill(c, "attached/", keys, small, v3.WithLease(large))
	commit(c)
	read("List a lease's 50,000 keys", func() { expect(len(must(c.TimeToLive(ctx, large, v3.WithAttachedKeys())).Keys), keys) })
	before := v3.WithRev(revision(c))
	write(c, "Revoke that lease", func() { must(c.Revoke(ctx, large)) })
	read("Keys only, before that revocation", func() {
		expect(len(must(c.Get(ctx, "attached/", v3.WithPrefix(), v3.WithKeysOnly(), before)).Kvs), keys)
	})
	expire(c)
}

func expire(c *v3.Client) {
	const ttl = 2
	n, s := scaled(1000), openStream(c)
	defer s.close()
	s.watch("expiring/", &pb.WatchCreateRequest{Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}})
	s.awaitCreated(1)
	write(c, "1,000 leases of 2 s expire", func() {
		each(n, clients, func(i int) { must(c.Put(ctx, key("expiring/", i), "", v3.WithLease(must(c.Grant(ctx, ttl)).ID))) })
		s.awaitEvents(n)
	})
}

func locks(c *v3.Client) {
	ids := grant(c, scaled(200))
	contend := func(name string, run func(lease v3.LeaseID)) {
		write(c, name, func() { each(len(ids), len(ids), func(i int) { run(ids[i]) }) })
	}
	contend("200 contenders: client's mutex", func(lease v3.LeaseID) {
		session := must(concurrency.NewSession(c, concurrency.WithLease(lease)))
		defer session.Orphan()
		mutex := concurrency.NewMutex(session, "mutex")
		check(mutex.Lock(ctx))
		check(mutex.Unlock(ctx))
	})
	lock, election := lockpb.NewLockClient(c.ActiveConnection()), electionpb.NewElectionClient(c.ActiveConnection())
	contend("200 contenders: Lock service", func(lease v3.LeaseID) {
		held := must(lock.Lock(ctx, &lockpb.LockRequest{Name: []byte("lock"), Lease: int64(lease)}))
		must(lock.Unlock(ctx, &lockpb.UnlockRequest{Key: held.Key}))
	})
	name := &electionpb.LeaderRequest{Name: []byte("election")}
	observer := must(election.Observe(ctx, name))
	contend("200 contenders: Election service", func(lease v3.LeaseID) {
		leader := must(election.Campaign(ctx, &electionpb.CampaignRequest{Name: name.Name, Lease: int64(lease)})).Leader
		must(election.Proclaim(ctx, &electionpb.ProclaimRequest{Leader: leader, Value: []byte("ready")}))
		expect(must(election.Leader(ctx, name)).Kv.Lease, int64(lease))
		must(election.Resign(ctx, &electionpb.ResignRequest{Leader: leader}))
	})
	must(observer.Recv())
}
