package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"kedge/tests/interop/apiserver"
)

// The workload of docs/reference/performance.md. cmd/kedgectl/check/kube_run.c has the same rates.
const (
	leaseSeconds      = 10
	statusSeconds     = 300
	controllers       = 2
	controllerSeconds = 2
	controllerReads   = 20 // per second
	conflictOneIn     = 100
	statusPatches     = 5
	podWrites         = statusPatches + 4
	eventsPerPod      = 5

	// Per node and second.
	podRate  = 0.02
	listRate = 0.01

	setUpWorkers = 12
)

// A spacing returns the time until a stream's next request, in mean intervals.
type spacing func(*rand.Rand) float64

func even(*rand.Rand) float64      { return 1 }
func poisson(r *rand.Rand) float64 { return r.ExpFloat64() }

// A stream is requests of one kind.
type stream struct {
	perSecond float64
	spacing   spacing
	send      func(ctx context.Context, number int)
}

func (l *load) streams() []stream {
	size := float64(l.nodes)
	return []stream{
		{size / leaseSeconds, even, func(ctx context.Context, n int) { l.renew(ctx, n%l.nodes, n%conflictOneIn == conflictOneIn-1) }},
		{float64(controllers) / controllerSeconds, even, func(ctx context.Context, n int) { l.renew(ctx, l.nodes+n%controllers, false) }},
		{size / statusSeconds, even, l.reportNodeStatus},
		{size * podRate, even, l.runPod},
		{size * podRate * eventsPerPod, even, func(ctx context.Context, n int) { l.send(ctx, &l.writes, n, createEvent(n)) }},
		{size * listRate, even, l.list},
		{controllerReads, poisson, l.readAsController},
	}
}

// A lease belongs to a node or a controller, which remembers its resourceVersion.
type lease struct {
	mu       sync.Mutex
	Metadata struct{ Name, ResourceVersion string }
}

// renew does what kubelet does: it reads the lease only after a conflict.
func (l *load) renew(ctx context.Context, number int, conflict bool) {
	lease := &l.leases[number]
	lease.mu.Lock()
	defer lease.mu.Unlock()
	path, server := leases+"/"+lease.Metadata.Name, l.server(number)
	update := func(ctx context.Context, resourceVersion string) error {
		return server.Send(ctx, apiserver.Request{Method: http.MethodPut, Path: path, Body: leaseBody(lease.Metadata.Name, resourceVersion), Result: lease})
	}
	l.timed(ctx, &l.writes, func(ctx context.Context) error {
		resourceVersion := lease.Metadata.ResourceVersion
		if conflict {
			resourceVersion = "1"
		}
		err := update(ctx, resourceVersion)
		if status, ok := errors.AsType[*apiserver.StatusError](err); !ok || status.Code != http.StatusConflict {
			return err
		}
		if err := server.Call(ctx, http.MethodGet, path, "", lease); err != nil {
			return err
		}
		return update(ctx, lease.Metadata.ResourceVersion)
	})
}

func (l *load) reportNodeStatus(ctx context.Context, number int) {
	node := number % l.nodes
	l.send(ctx, &l.writes, node, patchStatus(nodes+"/"+nodeName(node)))
}

// runPod takes one pod from its creation to its deletion.
func (l *load) runPod(ctx context.Context, number int) {
	name := fmt.Sprint("pod-", number)
	// About a second. The fraction spreads the writes of overlapping lifecycles evenly.
	perSecond := float64(l.nodes) * podRate
	gap := seconds((math.Floor(perSecond) + 1.0/podWrites) / perSecond)
	due := time.Now()
	pause := func() bool {
		due = due.Add(gap)
		return due.Before(l.end) && sleepUntil(ctx, due)
	}
	write := func(r apiserver.Request) bool { return l.send(ctx, &l.writes, number, r) }

	if !write(createPod(name)) || !pause() || !write(bindPod(name, nodeName(number%l.nodes))) {
		return
	}
	for range statusPatches {
		if !pause() || !l.send(ctx, &l.podGets, number, get(pods+"/"+name)) || !write(patchStatus(pods+"/"+name)) {
			return
		}
	}
	for _, graceSeconds := range []int{30, 0} {
		if !pause() || !write(deletePod(name, graceSeconds)) {
			return
		}
	}
}

func (l *load) list(ctx context.Context, number int) {
	paths := []string{leases, nodes, pods}
	for _, resource := range quiet {
		paths = append(paths, resource.path)
	}
	l.send(ctx, &l.scatteredLists, number, get(paths[number/apiServers%len(paths)]+"?limit=1"))
}

// readAsController reads one resource through one API server, often enough to meet its limit on progress requests.
func (l *load) readAsController(ctx context.Context, number int) {
	if number%2 == 0 {
		l.send(ctx, &l.gets, 0, get(controlled+"/"+quietName))
		return
	}
	l.send(ctx, &l.lists, 0, get(controlled))
}

func (l *load) createObjects(ctx context.Context) error {
	requests := []apiserver.Request{createQuietObject(controlled, `,"template":{`+podSpec+`}`)}
	for _, resource := range quiet {
		requests = append(requests, createQuietObject(resource.path, resource.fields))
	}
	for i := range l.leases {
		name := nodeName(i)
		if i >= l.nodes {
			name = fmt.Sprint("controller-", i-l.nodes)
		}
		requests = append(requests, apiserver.Request{Method: http.MethodPost, Path: leases, Body: leaseBody(name, ""), Result: &l.leases[i]})
	}
	for i := range l.nodes {
		requests = append(requests, createNode(nodeName(i)))
	}
	if err := l.sendAll(ctx, requests); err != nil {
		return err
	}
	requests = nil
	for i := range l.nodes * l.podsPerNode {
		requests = append(requests, createPod(fmt.Sprint("steady-", i)))
	}
	return l.sendAll(ctx, requests)
}

func (l *load) sendAll(ctx context.Context, requests []apiserver.Request) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var workers sync.WaitGroup
	for worker := range setUpWorkers {
		workers.Go(func() {
			for i := worker; i < len(requests) && ctx.Err() == nil; i += setUpWorkers {
				if err := l.server(i).Send(ctx, requests[i]); err != nil {
					fail(fmt.Errorf("POST %s: %w", requests[i].Path, err))
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
