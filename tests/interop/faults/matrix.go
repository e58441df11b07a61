package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/cluster"
)

type matrixOptions struct {
	enabled   bool
	cells     string
	results   string
	parallel  int
	apiserver string
	drivers   string
	product   bool
	add       bool
	isolated  bool
}

func (m *matrixOptions) register() {
	flag.BoolVar(&m.enabled, "matrix", false, "run the fault matrix on -programs and -beside, instead of scenarios (needs root)")
	flag.StringVar(&m.cells, "cells", "", "regular expression that selects cells, which are named FAULT/{leader,follower,all}/{up,down}")
	flag.StringVar(&m.results, "results", "build/fault-matrix", "directory for the rounds and server logs; a run replaces only the cells that it selects")
	flag.BoolVar(&m.add, "add", false, "add to the stored rounds of the selected cells, instead of replacing them")
	flag.IntVar(&m.parallel, "parallel", 9, "cells that run at the same time; a cell that needs much CPU counts as several")
	flag.StringVar(&m.apiserver, "apiserver", "", "path of kube-apiserver 1.38; runs the Kubernetes matrix, whose cells are named FAULT/WAY/{leader,follower,all}/{up,down}")
	flag.StringVar(&m.drivers, "drivers", "", "directory of the built drivers; runs the client matrix, whose cells are named FAULT/WAY/ROUNDTRIP/{leader,follower}/CLIENT")
	flag.BoolVar(&m.product, "product", false, "with -drivers or -apiserver, select from all combinations instead of a covering set")
	flag.BoolVar(&m.isolated, "isolated", false, "internal: the process is already in its own namespaces")
}

// A cell is one fault on one target, with every member up or with a follower down.
type cell struct {
	fault  *fault
	target string
	down   bool
	access *access // only in the client matrix
	way    *way    // only in the Kubernetes matrix
}

var targets = []string{"leader", "follower", "all"}

func (c cell) String() string {
	if c.access != nil {
		return fmt.Sprintf("%s/%s/%dms/%s", c.fault.name, c.access.way.name, c.access.roundTrip.Milliseconds(), c.target)
	}
	name := c.fault.name
	if c.way != nil {
		name += "/" + c.way.name
	}
	return name + "/" + c.target + "/" + c.state()
}

func (c cell) state() string {
	if c.down {
		return "down"
	}
	return "up"
}

func allCells() []cell {
	var cells []cell
	for _, f := range faults {
		for _, target := range targets {
			if !f.needsDown {
				cells = append(cells, cell{fault: f, target: target})
			}
			cells = append(cells, cell{fault: f, target: target, down: true})
		}
	}
	return cells
}

const usualRounds = 3

// matrix is one run of the selected cells.
type matrix struct {
	*options
	scratch string
	names   *cluster.Names
	store   *results
}

// matrixMain returns the exit status: 1 if a cell is worse, and 2 if one could not run.
func matrixMain(ctx context.Context, o *options) int {
	if !o.matrix.isolated && o.rounds > 0 {
		return cluster.Isolate(ctx, "faults")
	}
	worse, err := runMatrix(ctx, o)
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, "faults:", err)
		return 2
	case worse > 0:
		return 1
	}
	return 0
}

// selectCells also returns the subdirectory for their results.
func selectCells(o *options) (cells []cell, directory string, err error) {
	pattern, err := regexp.Compile(o.matrix.cells)
	if err != nil {
		return nil, "", err
	}
	cells = slices.DeleteFunc(allCells(), func(c cell) bool { return !pattern.MatchString(c.String()) })
	example := allCells()[0].String()
	switch {
	case o.matrix.apiserver != "" && o.matrix.drivers != "":
		return nil, "", errors.New("-apiserver and -drivers select different matrices; give only one")
	case o.matrix.apiserver != "":
		cells, directory = kubernetesCells(pattern, o.matrix.product), "kubernetes"
		example = "crash/haproxy/leader/up, and some need -product"
	case o.matrix.drivers != "":
		cells, directory = clientCells(pattern, o.matrix.product), "clients"
		example = "crash/haproxy/20ms/follower/jetcd, and some need -product"
		if o.alone() {
			directory = "clients-alone"
		}
	}
	if len(cells) == 0 {
		return nil, "", fmt.Errorf("no cell matches %q; the names look like %s", o.matrix.cells, example)
	}
	return cells, directory, nil
}

// alone is whether the client matrix runs without a second cluster.
func (o *options) alone() bool { return o.matrix.drivers != "" && o.beside == nil }

func runMatrix(ctx context.Context, o *options) (worse int, err error) {
	cells, directory, err := selectCells(o)
	if err != nil {
		return 0, err
	}
	o.matrix.results = filepath.Join(o.matrix.results, directory)
	m := &matrix{options: o, scratch: o.folder}
	if m.store, err = openResults(o.matrix.results); err != nil {
		return 0, err
	}
	m.store.alone = o.alone()
	if o.rounds > 0 {
		err = m.run(ctx, cells)
	}
	worse, missing := m.store.report(os.Stdout, cells)
	if missing > 0 {
		err = errors.Join(err, fmt.Errorf("%d cells have no results", missing))
	}
	return worse, err
}

// prepareNamespaces keeps all data in memory, so that the clusters do not share a disk's queue.
func (m *matrix) prepareNamespaces() (err error) {
	if err := cluster.PrepareIsolation(m.scratch); err != nil {
		return err
	}
	m.names, err = cluster.NewNames(m.scratch)
	return err
}

// A job is one round of cells whose faults start together, when all of their clusters and clients are ready.
type job struct {
	cells  []cell
	rounds []int // the number of each cell's round
	weight int
}

func (m *matrix) plan(cells []cell, rounds int) (jobs []job) {
	batches := slices.Collect(slices.Chunk(cells, 1))
	if m.matrix.apiserver != "" {
		batches = kubernetesBatches(cells, max(1, m.matrix.parallel/apiserverWeight))
	}
	for round := range rounds {
		for _, batch := range batches {
			j := job{cells: batch, weight: max(1, batch[0].fault.weight)}
			if m.matrix.apiserver != "" { // the start of another kube-apiserver would decide the latencies
				j.weight = m.matrix.parallel
			} else if batch[0].access != nil {
				j.weight = librariesWeight
			}
			j.weight = min(j.weight, m.matrix.parallel)
			for _, c := range batch {
				j.rounds = append(j.rounds, len(m.store.rounds[c.resultNames()[0]])+round+1)
			}
			jobs = append(jobs, j)
		}
	}
	// The cells that need much CPU run last, where they cannot disturb the others.
	slices.SortStableFunc(jobs, func(a, b job) int { return cmp.Compare(a.weight, b.weight) })
	return jobs
}

// sides returns the programs of each cluster of a round.
func (m *matrix) sides() [][]string {
	if m.alone() {
		return [][]string{m.programs}
	}
	return [][]string{m.programs, m.beside}
}

func (m *matrix) run(ctx context.Context, cells []cell) error {
	if len(m.programs) != 3 || (len(m.beside) != 3 && !m.alone()) || m.matrix.parallel < 1 {
		return errors.New("-matrix needs three members each in -programs and -beside, and a positive -parallel")
	}
	if err := m.prepareNamespaces(); err != nil {
		return err
	}
	defer m.names.Close()
	if m.matrix.drivers == "" && m.matrix.apiserver == "" { // those forward packets or measure latency, and must not wait for a thread
		runtime.GOMAXPROCS(1) // the clients mostly sleep, and waking a second thread for each request costs more than it gains
	}
	if !m.matrix.add {
		m.store.forget(cells)
	}
	if err := m.runRounds(ctx, cells, m.rounds); err != nil || m.matrix.add || m.rounds >= usualRounds {
		return err
	}
	// One round cannot tell a difference from chance, so a cell that looks worse is judged by the usual medians.
	behind := slices.DeleteFunc(slices.Clone(cells), func(c cell) bool {
		worse, _ := m.store.report(io.Discard, []cell{c})
		return worse == 0
	})
	for _, c := range behind {
		fmt.Fprintf(os.Stderr, "%s is behind so far; it gets %d rounds in all\n", c, usualRounds)
	}
	return m.runRounds(ctx, behind, usualRounds-m.rounds)
}

func (m *matrix) runRounds(ctx context.Context, cells []cell, rounds int) error {
	jobs := m.plan(cells, rounds)
	slots := make(chan struct{}, m.matrix.parallel)
	var running sync.WaitGroup
	var done, failed atomic.Int64
	start := time.Now()
	for _, j := range jobs {
		for range j.weight {
			slots <- struct{}{}
		}
		if ctx.Err() != nil {
			break
		}
		running.Go(func() {
			var ready, finished sync.WaitGroup
			ready.Add(len(j.cells) * len(m.sides()))
			for i, c := range j.cells {
				finished.Go(func() {
					r, err := m.runRound(ctx, c, j.rounds[i], &ready)
					if err == nil {
						err = m.store.add(c, r)
					}
					outcome := m.store.describe(c, r)
					if err != nil {
						failed.Add(1)
						outcome = "FAILED: " + err.Error()
					}
					fmt.Fprintf(os.Stderr, "[%d/%d, %s] %s: %s\n", done.Add(1), rounds*len(cells), time.Since(start).Round(time.Second), c, outcome)
				})
			}
			finished.Wait()
			for range j.weight {
				<-slots
			}
		})
		sleep(ctx, 1500*time.Millisecond) // spreads the cost of starting clusters
	}
	running.Wait()
	if failed.Load() > 0 {
		return fmt.Errorf("%d rounds could not run", failed.Load())
	}
	return ctx.Err()
}

// runRound injects the fault into both clusters at the same time, so that both see the same load on the machine.
func (m *matrix) runRound(ctx context.Context, c cell, number int, ready *sync.WaitGroup) (round, error) {
	var scores [2]score
	var errs [2]error
	var finished sync.WaitGroup
	for side, programs := range m.sides() {
		finished.Go(func() {
			logs := filepath.Join(m.matrix.results, "logs", strings.ReplaceAll(c.String(), "/", "_"), fmt.Sprintf("%d-%s", number, sideNames[side]))
			t := &trial{matrix: m, cell: c, logs: logs}
			err := t.start(ctx, programs)
			ready.Done()
			ready.Wait()
			if err == nil {
				scores[side], err = t.measure(ctx)
			}
			if crashes := t.close(); side == 0 { // the reference's exits only count toward its score
				err = errors.Join(err, crashes)
			}
			if err != nil {
				errs[side] = fmt.Errorf("%s: %w\nthe logs are in %s", sideNames[side], err, logs)
			}
		})
	}
	finished.Wait()
	return round{Kedge: scores[0], Etcd: scores[1]}, errors.Join(errs[:]...)
}

var sideNames = [2]string{"kedge", "etcd"}

// sleep returns false if the context was canceled first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
