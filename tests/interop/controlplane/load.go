package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kedge/tests/interop/apiserver"
)

const (
	requestTimeout = 30 * time.Second
	maxInFlight    = 5000
	writeP99MS     = 1000 // Kubernetes' objective for mutating API calls
	delayP99MS     = 20   // above it, the driver did not keep to its schedule
)

// A load is an open loop: a slow response delays only the later requests for the same object.
type load struct {
	options
	servers []*apiserver.Server
	leases  []lease // of the nodes, then of the controllers

	begin, end time.Time // of the measured part
	stop       context.CancelCauseFunc
	inFlight   atomic.Int64

	mu                      sync.Mutex
	gets, lists             samples // of the controller
	podGets, scatteredLists samples
	writes, delays          samples
	errors                  int
	firstError              string
}

type samples []time.Duration

type latency struct {
	Count int     `json:"count"`
	P50   float64 `json:"p50_ms"`
	P99   float64 `json:"p99_ms"`
	Max   float64 `json:"max_ms"`
}

// result has the field names of `kedgectl check kubernetes -w json`.
type result struct {
	Pass            bool    `json:"pass"`
	Nodes           int     `json:"nodes"`
	Seconds         float64 `json:"seconds"`
	Writes          int     `json:"writes"`
	WritesPerSecond float64 `json:"writes_per_second"`
	Errors          int     `json:"errors"`
	FirstError      string  `json:"first_error"`
	Stopped         string  `json:"stopped"`
	Write           latency `json:"write"`
	Get             latency `json:"get"`
	ConsistentList  latency `json:"consistent_list"`
	PodGet          latency `json:"pod_get"`
	ConsistentRead  latency `json:"consistent_read"`
	GeneratorDelay  latency `json:"generator_delay"`
	GeneratorBehind bool    `json:"generator_behind"`
	GeneratorCPU    float64 `json:"generator_cpu"`
	APIServerCPU    float64 `json:"apiserver_cpu"`
}

func newLoad(o options, servers []*apiserver.Server) *load {
	return &load{options: o, servers: servers, leases: make([]lease, o.nodes+controllers)}
}

func (l *load) server(number int) *apiserver.Server { return l.servers[number%len(l.servers)] }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func sleepUntil(ctx context.Context, due time.Time) bool {
	select {
	case <-time.After(time.Until(due)):
		return true
	case <-ctx.Done():
		return false
	}
}

func (l *load) record(into *samples, since time.Time) {
	if since.Before(l.begin) {
		return
	}
	elapsed := time.Since(since)
	l.mu.Lock()
	defer l.mu.Unlock()
	*into = append(*into, elapsed)
}

// timed reports whether the call succeeded. An error counts during the warm-up too.
func (l *load) timed(ctx context.Context, into *samples, call func(context.Context) error) bool {
	defer l.inFlight.Add(-1)
	if l.inFlight.Add(1) > maxInFlight {
		l.stop(errors.New("too many requests are waiting"))
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	sent := time.Now()
	err := call(limited)
	if err == nil {
		l.record(into, sent)
		return true
	}
	if ctx.Err() == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.errors++; l.errors == 1 {
			l.firstError = err.Error()
		}
	}
	return false
}

func (l *load) send(ctx context.Context, into *samples, server int, r apiserver.Request) bool {
	return l.timed(ctx, into, func(ctx context.Context) error {
		if err := l.server(server).Send(ctx, r); err != nil {
			return fmt.Errorf("%s %s: %w", r.Method, r.Path, err)
		}
		return nil
	})
}

// pace starts the stream's requests until the end. A random phase keeps the streams from sending in batches.
func (l *load) pace(ctx context.Context, s stream, random *rand.Rand, requests *sync.WaitGroup) {
	due := l.begin.Add(seconds(random.Float64()/s.perSecond) - l.warmUp)
	for number := 0; due.Before(l.end) && sleepUntil(ctx, due); number++ {
		l.record(&l.delays, due)
		requests.Go(func() { s.send(ctx, number) })
		due = due.Add(seconds(s.spacing(random) / s.perSecond))
	}
}

// cpuTime includes the threads that have exited. The ticks of /proc/PID/stat are too coarse for short runs.
func cpuTime(pid int) (time.Duration, error) {
	var used unix.Timespec
	clock := int32(^pid<<3 | 2) // as clock_getcpuclockid(3) computes it
	if err := unix.ClockGettime(clock, &used); err != nil {
		return 0, fmt.Errorf("cannot read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}

type usage struct {
	at                 time.Time
	generator, servers time.Duration
}

func (l *load) usage() (usage, error) {
	own, err := cpuTime(os.Getpid())
	u := usage{at: time.Now(), generator: own}
	for _, server := range l.servers {
		used, failure := cpuTime(server.Pid())
		u.servers += used
		err = errors.Join(err, failure)
	}
	return u, err
}

func (l *load) run(ctx context.Context) (result, error) {
	ctx, l.stop = context.WithCancelCause(ctx)
	defer l.stop(nil)
	l.begin = time.Now().Add(l.warmUp)
	l.end = l.begin.Add(l.duration)
	l.announce("warming up")
	var requests sync.WaitGroup
	for i, s := range l.streams() {
		random := rand.New(rand.NewPCG(1, uint64(i))) // every store gets the same schedule
		requests.Go(func() { l.pace(ctx, s, random, &requests) })
	}
	if !sleepUntil(ctx, l.begin) {
		requests.Wait()
		return result{Nodes: l.nodes, Errors: l.errors, FirstError: l.firstError, Stopped: context.Cause(ctx).Error()}, nil
	}
	l.announce("running the load")
	before, errBefore := l.usage()
	sleepUntil(ctx, l.end)
	requests.Wait()
	after, errAfter := l.usage()
	l.announce("cleaning up")
	return l.result(before, after, context.Cause(ctx)), errors.Join(errBefore, errAfter)
}

func (l *load) result(before, after usage, stopped error) result {
	elapsed := after.at.Sub(before.at).Seconds()
	r := result{Nodes: l.nodes, Seconds: elapsed, Errors: l.errors, FirstError: l.firstError,
		Writes: len(l.writes), WritesPerSecond: float64(len(l.writes)) / elapsed,
		Write: l.writes.summary(), Get: l.gets.summary(), ConsistentList: l.lists.summary(),
		PodGet: l.podGets.summary(), ConsistentRead: l.scatteredLists.summary(), GeneratorDelay: l.delays.summary(),
		GeneratorCPU: (after.generator - before.generator).Seconds() / elapsed,
		APIServerCPU: (after.servers - before.servers).Seconds() / elapsed}
	if stopped != nil {
		r.Stopped = stopped.Error()
	}
	r.GeneratorBehind = r.GeneratorDelay.P99 > delayP99MS
	r.Pass = stopped == nil && r.Errors == 0 && r.Writes > 0 && r.Write.P99 < writeP99MS
	return r
}

func (s samples) summary() latency {
	if len(s) == 0 {
		return latency{}
	}
	slices.Sort(s)
	quantile := func(q float64) float64 {
		return float64(s[int(math.Ceil(q*float64(len(s))))-1].Microseconds()) / 1000
	}
	return latency{len(s), quantile(0.5), quantile(0.99), quantile(1)}
}
