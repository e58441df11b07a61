package main

import (
	"io"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
)

const (
	objectPrefix   = "/registry/aged/"
	meanObjectSize = 5400
)

func objects() int { return scaled(20_000) }

// putObject writes a value of 1 to 16 KB. An object keeps its size.
func putObject(i int) v3.Op {
	return v3.OpPut(key(objectPrefix, i), value(i, logUniform(rand.New(rand.NewPCG(uint64(i), 0)), 1000, 16_000)))
}

func updateObjects(c *v3.Client, percent int, seed uint64) {
	order := shuffled(objects(), seed)
	batches(c, len(order)*percent/100, meanObjectSize, func(i int) v3.Op { return putObject(order[i]) })
}

func createObjects(c *v3.Client) { updateObjects(c, 100, 0) }

// age scatters the database's live and free pages. Like Kubernetes, each round compacts to the revision of the round before.
func age(c *v3.Client) {
	createObjects(c)
	for round := range uint64(4) {
		previous := revision(c)
		updateObjects(c, 30, 1+round)
		compact(c, previous)
	}
	commit(c)
}

// cold needs an aged database, and evicts it from the page cache before most rows.
func cold(c *v3.Client) {
	n, order := objects(), shuffled(objects(), 5)
	writeWithLatency(c, "Put p99 at 400 objects/s", func() time.Duration {
		return p99(scaled(6000), 400, func(i int) { must(c.Do(ctx, putObject(order[i]))) })
	})
	maintenance := pb.NewMaintenanceClient(c.ActiveConnection())
	putsDuring(c, "a snapshot", func() { must(io.Copy(io.Discard, must(c.SnapshotWithVersion(ctx)).Snapshot)) })
	gets := func() {
		each(n/20, 16, func(i int) { expect(must(c.Get(ctx, key(objectPrefix, order[n-1-i]))).Count, 1) })
	}
	tell("evict")
	once("1,000 cold gets", gets)
	tell("evict")
	putsDuring(c, "cold gets", gets)
	tell("evict")
	once("Cold list in pages", func() { expect(listInPages(c, objectPrefix, 0), n) })
	tell("evict")
	write(c, "Cold compaction", func() { compactAll(c) })
	tell("evict")
	once("Cold defragmentation", func() { must(maintenance.Defragment(ctx, &pb.DefragmentRequest{})) })
}

// churn appends small entries to the Raft log.
func churn(c *v3.Client) {
	each(scaled(2000), clients, func(i int) { must(c.Put(ctx, key("missed/", i), value(i, small))) })
	commit(c)
}
