package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"kedge/tests/interop/cluster"
)

// apiserverWeight is high because kube-apiserver needs milliseconds of CPU for each request.
const apiserverWeight = 4

// The gateway runs only with -product, because it spreads kube-apiserver's connections as HAProxy does.
var kubernetesWays = []*way{allEndpoints, haproxy, grpcProxy}

var partition = &fault{name: "partition", network: true, inject: cut(func(_ *trial, _, _ *cluster.Node) (out, in bool) { return true, true })}

var kubernetesMeasures = []measure{
	{"creates", "%", func(s score) float64 { return s.Success }, percentFloor},
	{"GETs", "%", func(s score) float64 { return s.Gets }, percentFloor},
	{"GET median", "ms", func(s score) float64 { return s.GetMedian }, 10},
	{"GET p99", "ms", func(s score) float64 { return s.GetP99 }, 1000 * secondsFloor},
	{"stale", "GETs", func(s score) float64 { return s.Stale }, 0},
}

func kubernetesFaults() []*fault {
	return slices.Concat([]*fault{noFault}, slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return !f.kubernetes }), []*fault{partition})
}

// kubernetesCells returns the cells that match, out of the full product or out of the covering set.
func kubernetesCells(pattern *regexp.Regexp, product bool) (cells []cell) {
	for i, f := range kubernetesFaults() {
		if product {
			cells = append(cells, everyKubernetesCell(f)...)
		} else {
			cells = append(cells, coveringCells(f, i)...)
		}
	}
	return slices.DeleteFunc(cells, func(c cell) bool { return !pattern.MatchString(c.String()) })
}

func everyKubernetesCell(f *fault) (cells []cell) {
	for _, w := range ways {
		for _, target := range targets {
			cells = append(cells, cell{fault: f, way: w, target: target}, cell{fault: f, way: w, target: target, down: true})
		}
	}
	return cells
}

// coveringCells gives a fault to the leader, to a follower and to a quorum, each through another way. The index rotates them.
func coveringCells(f *fault, index int) (cells []cell) {
	quorums := []cell{{target: "leader", down: true}, {target: "follower", down: true}, {target: "all"}}
	situations := []cell{{target: "leader"}, {target: "follower"}, quorums[index/len(kubernetesWays)%len(quorums)]}
	if f == partition || f.name == "pause" { // on a quorum, these fail every request, as the crash does
		situations[2] = situations[0]
	}
	for i, w := range kubernetesWays {
		c := situations[(index+i)%len(situations)]
		if f == noFault {
			c = cell{target: "all"}
		}
		c.fault, c.way = f, w
		cells = append(cells, c)
	}
	return cells
}

// kubernetesBatches groups the cells that run together. A fault-free cell runs alone, because its latencies are only milliseconds.
func kubernetesBatches(cells []cell, size int) (batches [][]cell) {
	for len(cells) > 0 && cells[0].fault == noFault {
		batches, cells = append(batches, cells[:1]), cells[1:]
	}
	return slices.AppendSeq(batches, slices.Chunk(cells, size))
}

// kubernetesTable has a row for each cell.
func (r *results) kubernetesTable(out io.Writer, cells []cell) {
	fmt.Fprint(out, "| Fault | Way in | On | Members |")
	for _, m := range kubernetesMeasures {
		fmt.Fprintf(out, " %s%s, %s |", strings.ToUpper(m.name[:1]), m.name[1:], m.unit)
	}
	fmt.Fprintf(out, "\n|---|---|---|---|%s\n", strings.Repeat("--:|", len(kubernetesMeasures)))
	for _, c := range cells {
		entries := []string{c.fault.name, c.way.name, c.target, map[bool]string{false: "all up", true: "one down"}[c.down]}
		for _, m := range kubernetesMeasures {
			entries = append(entries, r.entry(c, m))
		}
		fmt.Fprintf(out, "| %s |\n", strings.Join(entries, " | "))
	}
}
