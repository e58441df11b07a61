package main

import (
	"bufio"
	"encoding/json"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
)

const (
	shortestRead = 200 * time.Millisecond
	commitWait   = 120 * time.Millisecond // a little more than the batch interval of both stores
)

var replies = bufio.NewReader(os.Stdin)

// tell calls a method of the survey's Meter (tests/bench/meter.py), which reads the members' CPU time.
func tell(method string, arguments ...any) {
	check(json.NewEncoder(os.Stdout).Encode(append([]any{method}, arguments...)))
	must(replies.ReadString('\n'))
}

func timed(run func()) time.Duration {
	start := time.Now()
	run()
	return time.Since(start)
}

// read measures a row that changes nothing. It repeats a short one, and reports the mean.
func read(name string, run func()) {
	tell("begin", name)
	took, repeats := time.Duration(0), 0
	for ; took < shortestRead; repeats++ {
		took += timed(run)
	}
	tell("end", took.Seconds(), repeats)
}

// once measures a row that cannot be repeated.
func once(name string, run func()) {
	tell("begin", name)
	tell("end", timed(run).Seconds())
}

// write measures a row that writes. Its CPU includes the backend commit that follows the responses.
func write(c *v3.Client, name string, run func()) {
	writeWithLatency(c, name, func() time.Duration { return timed(run) })
}

func writeWithLatency(c *v3.Client, name string, run func() time.Duration) {
	tell("begin", name)
	took := run()
	commit(c)
	tell("end", took.Seconds())
}

// commit waits until all writes are in the backend. kedge defers the commit of keys and leases for seconds, but not that of a role.
func commit(c *v3.Client) {
	must(c.RoleAdd(ctx, "commit"))
	must(c.RoleDelete(ctx, "commit"))
	time.Sleep(commitWait)
	tell("rest")
}

// each calls run for 0 to count-1, with that many clients at once.
func each(count, clients int, run func(i int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range min(clients, count) {
		group.Go(func() {
			for i := int(next.Add(1)); i <= count; i = int(next.Add(1)) {
				run(i - 1)
			}
		})
	}
	group.Wait()
}

// together runs the functions concurrently, and waits for all of them.
func together(functions ...func()) {
	each(len(functions), len(functions), func(i int) { functions[i]() })
}

// p99 starts count requests at a fixed rate. Latency counts from when a request was due, so it includes queueing.
func p99(count, perSecond int, run func(i int)) time.Duration {
	latencies, start := make([]time.Duration, count), time.Now()
	var group sync.WaitGroup
	for i := range count {
		due := start.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(due))
		group.Go(func() {
			run(i)
			latencies[i] = time.Since(due)
		})
	}
	group.Wait()
	slices.Sort(latencies)
	return latencies[(count-1)*99/100]
}

// putsDuring measures what another client notices in the two seconds after some work begins.
func putsDuring(c *v3.Client, what string, work func()) {
	other := dial(addresses[0])
	defer other.Close()
	must(other.Put(ctx, "other", ""))
	writeWithLatency(c, "Put p99 during "+what, func() (latency time.Duration) {
		together(work, func() { latency = p99(400, 200, func(i int) { must(other.Put(ctx, "other", value(i, small))) }) })
		return latency
	})
}
