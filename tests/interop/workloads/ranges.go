package main

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
)

func ranges(c *v3.Client) {
	const prefix = "/registry/objects/"
	n := scaled(100_000)
	fill(c, prefix, n, small)
	old := revision(c)
	fill(c, prefix, n/10, small)
	commit(c)

	order, next := shuffled(n, 1), 0
	get := func(name string, options ...v3.OpOption) {
		read(name, func() {
			next++
			expect(must(c.Get(ctx, key(prefix, order[next%n]), options...)).Count, 1)
		})
	}
	get("Get")
	get("Get, serializable, old revision", v3.WithSerializable(), v3.WithRev(old))

	list := func(name string, want int, options ...v3.OpOption) {
		read(name, func() {
			response := must(c.Get(ctx, prefix, append(options, v3.WithPrefix())...))
			expect(len(response.Kvs), want)
			expect(response.Count, int64(n))
		})
	}
	list("List", n)
	read("List in pages, old revision", func() { expect(listInPages(c, prefix, old), n) })
	read("RangeStream", func() {
		expect(len(must(v3.GetStreamToGetResponse(must(c.GetStream(ctx, prefix, v3.WithPrefix())))).Kvs), n)
	})
	list("Count", 0, v3.WithCountOnly())
	list("Keys only", n, v3.WithKeysOnly())
	list("Keys only, old revision", n, v3.WithKeysOnly(), v3.WithRev(old))
	list("Revision filters", n/10, v3.WithMinModRev(old+1), v3.WithMaxCreateRev(old))
	list("Last key", 1, v3.WithSort(v3.SortByKey, v3.SortDescend), v3.WithLimit(1))
	list("Newest 10", 10, v3.WithSort(v3.SortByModRevision, v3.SortDescend), v3.WithLimit(10))
	list("Sort by version", n, v3.WithSort(v3.SortByVersion, v3.SortAscend))
	list("Sort by value", n, v3.WithSort(v3.SortByValue, v3.SortDescend))
	list("First 10 by value", 10, v3.WithSort(v3.SortByValue, v3.SortAscend), v3.WithLimit(10))
	read("Txn: compare all values", func() {
		expect(must(c.Txn(ctx).If(v3.Compare(v3.Value(prefix), "!=", "").WithPrefix()).Commit()).Succeeded, true)
	})
	maintenance := pb.NewMaintenanceClient(c.ActiveConnection())
	once("Hash and HashKV", func() {
		must(maintenance.Hash(ctx, &pb.HashRequest{}))
		must(maintenance.HashKV(ctx, &pb.HashKVRequest{}))
	})
	write(c, "Delete all, with previous values", func() {
		expect(len(must(c.Delete(ctx, prefix, v3.WithPrefix(), v3.WithPrevKV())).PrevKvs), n)
	})
	write(c, "Compact all", func() { compactAll(c) })
}
