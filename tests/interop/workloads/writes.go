package main

import (
	"strings"

	v3 "go.etcd.io/etcd/client/v3"
)

const clients = 100 // unless a row says otherwise

func writes(c *v3.Client) {
	n := scaled(5000)
	revisions := make([]int64, n)
	requests := func(name string, run func(i int, key string)) {
		write(c, name, func() { each(n, clients, func(i int) { run(i, key("small/", i)) }) })
	}
	requests("Put", func(i int, key string) { must(c.Put(ctx, key, value(i, small))) })
	requests("Put, keeping and returning the value", func(i int, key string) {
		response := must(c.Put(ctx, key, "", v3.WithIgnoreValue(), v3.WithIgnoreLease(), v3.WithPrevKV()))
		expect(string(response.PrevKv.Value), value(i, small))
		revisions[i] = response.Header.Revision
	})
	requests("Txn: compare and swap, nested", func(i int, key string) {
		exists, unchanged := v3.Compare(v3.Version(key), ">", 0), v3.Compare(v3.ModRevision(key), "=", revisions[i])
		swap := v3.OpTxn([]v3.Cmp{unchanged}, []v3.Op{v3.OpPut(key, value(i+1, small))}, []v3.Op{v3.OpGet(key)})
		expect(must(c.Txn(ctx).If(exists).Then(swap).Commit()).Responses[0].GetResponseTxn().Succeeded, true)
	})
	requests("Delete", func(_ int, key string) { expect(must(c.Delete(ctx, key)).Deleted, 1) })
	write(c, "Txn: 100 × 100 keys of 1 KB", func() { fill(c, strings.Repeat("segment/", 125), scaled(10_000), 1) })
	write(c, "50 puts of 1 MB", func() {
		each(scaled(50), 4, func(i int) { must(c.Put(ctx, key("large/", i), value(i, 1_000_000))) })
	})
}

// holes frees every other page of the database, so that no larger value fits into the free space.
func holes(c *v3.Client) {
	const size = 2100 // one page in LMDB
	batches(c, scaled(200_000), size, func(i int) v3.Op { return v3.OpPut(key([]string{"kept/", "freed/"}[i%2], i), value(i, size)) })
	commit(c)
	putsDuring(c, "100,000 deletes and their compaction", func() {
		must(c.Delete(ctx, "freed/", v3.WithPrefix()))
		compactAll(c)
	})
	write(c, "Put 10 KB beside 100,000 free pages", func() { fill(c, "larger/", scaled(5000), 10_000) })
}
