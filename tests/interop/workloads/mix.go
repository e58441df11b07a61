package main

import (
	"fmt"
	"math/rand/v2"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	v3 "go.etcd.io/etcd/client/v3"
)

// A draw is a random data set, and the source of random requests on it. The names of its rows describe them fully.
type draw struct {
	*rand.Rand
	c           *v3.Client
	prefix      string
	keys, size  int
	oldRevision int64
}

// mix searches for workloads that nobody has thought of.
func mix(leader *v3.Client) {
	d := draw{Rand: rand.New(rand.NewPCG(*seed, 0))}
	member, versions := d.IntN(2), logUniform(d.Rand, 1, 10)
	d.c, d.size, d.prefix = dial(addresses[member]), logUniform(d.Rand, 1, 200_000), strings.Repeat("p/", logUniform(d.Rand, 1, 200))
	most := 40_000_000 / versions / (d.size + len(d.prefix) + 500)
	d.keys = scaled(logUniform(d.Rand, max(10, most/30), most))
	name := fmt.Sprintf("seed %d, %s, %d keys of %d B with %d values of %d B: ", *seed, []string{"leader", "follower"}[member],
		d.keys, len(key(d.prefix, 0)), versions, d.size)
	write(leader, name+"fill", func() {
		for range versions {
			fill(d.c, d.prefix, d.keys, d.size)
			if d.oldRevision == 0 {
				d.oldRevision = revision(d.c)
			}
		}
	})
	for range 6 {
		d.reads(name)
	}
	d.resume(name, versions)
	for range 2 {
		d.writes(name)
	}
	write(leader, name+"compaction", func() { compactAll(d.c) })
}

// concurrency keeps the bytes that are in flight below 50 MB.
func (d draw) concurrency(keys int) int {
	return logUniform(d.Rand, 1, max(1, min(200, 50_000_000/(keys*(d.size+len(d.prefix)+200)))))
}

func (d draw) rangeOp() (op v3.Op, keys int, text string) {
	keys = logUniform(d.Rand, 1, d.keys)
	if d.IntN(3) == 0 {
		keys = d.keys
	}
	from, limit := d.IntN(d.keys-keys+1), logUniform(d.Rand, 1, keys)
	target, order := d.IntN(5), 1+d.IntN(2)
	options, text := []v3.OpOption{v3.WithRange(key(d.prefix, from+keys))}, fmt.Sprint("range of ", keys)
	maybe := func(oneIn int, name string, option v3.OpOption) {
		if d.IntN(oneIn) == 0 {
			options, text = append(options, option), text+", "+name
		}
	}
	maybe(2, fmt.Sprint("limit ", limit), v3.WithLimit(int64(limit)))
	maybe(2, fmt.Sprint(pb.RangeRequest_SortTarget(target), pb.RangeRequest_SortOrder(order)), v3.WithSort(v3.SortTarget(target), v3.SortOrder(order)))
	maybe(3, "old revision", v3.WithRev(d.oldRevision))
	maybe(3, "serializable", v3.WithSerializable())
	maybe(4, "keys only", v3.WithKeysOnly())
	maybe(8, "count only", v3.WithCountOnly())
	maybe(6, "min mod revision", v3.WithMinModRev(d.oldRevision))
	maybe(6, "max create revision", v3.WithMaxCreateRev(d.oldRevision/2+1))
	return v3.OpGet(key(d.prefix, from), options...), keys, text
}

func (d draw) reads(name string) {
	op, keys, text := d.rangeOp()
	if d.IntN(4) == 0 {
		op, text = v3.OpTxn(nil, []v3.Op{op}, nil), text+", in a txn"
	}
	count := d.concurrency(keys)
	read(fmt.Sprintf("%s%d clients, %s", name, count, text), func() { each(count, count, func(int) { must(d.c.Do(ctx, op)) }) })
}

func (d draw) resume(name string, versions int) {
	count, previous := d.concurrency(d.keys*versions), d.IntN(2) == 0
	read(fmt.Sprintf("%s%d watchers resume, previous values %t", name, count, previous), func() {
		each(count, count, func(int) {
			s := openStream(d.c)
			defer s.close()
			s.watch(d.prefix, &pb.WatchCreateRequest{StartRevision: 1, PrevKv: previous})
			s.awaitEvents(d.keys * versions)
		})
	})
}

func (d draw) writes(name string) {
	puts := logUniform(d.Rand, 1, min(d.keys, maxTxnOps, maxTxnSize/(d.size+len(d.prefix))))
	watchers, previous := logUniform(d.Rand, 1, 10)-1, d.IntN(2) == 0
	var options []v3.OpOption
	if previous {
		options = append(options, v3.WithPrevKV())
	}
	var reads []v3.Op
	keys, text := 0, "no range"
	if d.IntN(3) == 0 {
		reads = make([]v3.Op, 1)
		reads[0], keys, text = d.rangeOp()
	}
	txns := max(1, min(300, 20_000_000/((puts+keys)*(d.size+len(d.prefix)+500))))
	count, s := min(txns, d.concurrency(puts+keys)), openStream(d.c)
	defer s.close()
	for range watchers {
		s.watch(d.prefix, &pb.WatchCreateRequest{PrevKv: previous})
	}
	s.awaitCreated(watchers)
	name += fmt.Sprintf("%d clients, %d txns of %d puts, %d watchers, previous values %t, %s", count, txns, puts, watchers, previous, text)
	write(d.c, name, func() {
		together(func() { s.awaitEvents(watchers * txns * puts) }, func() {
			each(txns, count, func(i int) {
				var ops []v3.Op
				for j := range puts {
					ops = append(ops, v3.OpPut(key(d.prefix, (i*puts+j)%d.keys), value(i+j, d.size), options...))
				}
				must(d.c.Txn(ctx).Then(append(ops, reads...)...).Commit())
			})
		})
	})
}
