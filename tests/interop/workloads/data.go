package main

import (
	"fmt"
	"math"
	"math/rand/v2"

	v3 "go.etcd.io/etcd/client/v3"
)

const (
	small      = 256 // bytes of a value, unless a row says otherwise
	maxTxnOps  = 100
	maxTxnSize = 500_000
	valueStart = `{"apiVersion":"v1","kind":"Object","id":`
)

var noise = func() string {
	bytes := make([]byte, 4<<20)
	must(rand.NewChaCha8([32]byte{}).Read(bytes))
	return string(bytes)
}()

func scaled(count int) int { return max(1, int(math.Round(float64(count)**scale))) }

func key(prefix string, i int) string { return fmt.Sprintf("%s%08d", prefix, i) }

// value returns incompressible values that start alike, as JSON does.
func value(i, size int) string {
	at := i * 31 % (len(noise) / 2)
	return (valueStart + noise[at:at+size])[:size]
}

// shuffled returns 0 to count-1 in an order that is the same for both stores.
func shuffled(count int, seed uint64) []int { return rand.New(rand.NewPCG(seed, 0)).Perm(count) }

func logUniform(r *rand.Rand, low, high int) int {
	return int(math.Round(float64(low) * math.Pow(float64(high)/float64(low), r.Float64())))
}

// batches sends count operations in large transactions. Its callers keep the keys of 100 consecutive operations distinct.
func batches(c *v3.Client, count, meanSize int, op func(i int) v3.Op) {
	per := max(1, min(maxTxnOps, maxTxnSize/meanSize))
	each((count+per-1)/per, 4, func(batch int) {
		var ops []v3.Op
		for i := batch * per; i < min(count, (batch+1)*per); i++ {
			ops = append(ops, op(i))
		}
		must(c.Txn(ctx).Then(ops...).Commit())
	})
}

// fill writes keys in random order, so that neighbors in the index are not neighbors in the backend.
func fill(c *v3.Client, prefix string, count, size int, options ...v3.OpOption) {
	order := shuffled(count, 0)
	batches(c, count, len(prefix)+size, func(i int) v3.Op { return v3.OpPut(key(prefix, order[i]), value(i, size), options...) })
}

func revision(c *v3.Client) int64 { return must(c.Get(ctx, "none")).Header.Revision }

func compact(c *v3.Client, revision int64) { must(c.Compact(ctx, revision, v3.WithCompactPhysical())) }

// compactAll also removes the newest tombstones, which a compaction at their own revision would keep.
func compactAll(c *v3.Client) { compact(c, must(c.Put(ctx, "compacted", "")).Header.Revision) }

// listInPages lists as kube-apiserver does, and returns the number of keys.
func listInPages(c *v3.Client, prefix string, revision int64) (count int) {
	for from := prefix; ; {
		page := must(c.Get(ctx, from, v3.WithRange(v3.GetPrefixRangeEnd(prefix)), v3.WithLimit(500), v3.WithRev(revision)))
		if count += len(page.Kvs); !page.More {
			return count
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}
