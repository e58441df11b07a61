package main

import (
	"fmt"
	"io"
	"strings"
)

// Writes and lists have separate scores, so that one cannot hide failures of the other.
var clientMeasures = []measure{
	{"writes", "%", func(s score) float64 { return s.Success }, percentFloor},
	{"lists", "%", func(s score) float64 { return s.Lists }, percentFloor},
	writeGap,
	watchSilence,
	{"lease kept", "%", func(s score) float64 { return s.Lease }, 0},
	{"skipped", "events", func(s score) float64 { return s.Skipped }, 0},
}

// figures is "kedge / etcd", or only kedge's median if it ran alone.
func (r *results) figures(m measure, v comparison) string {
	if r.alone {
		return m.format(v.kedge)
	}
	return m.pair(v.kedge, v.etcd)
}

// describe returns the progress message for a round.
func (r *results) describe(c cell, result round) (message string) {
	if c.access == nil {
		return result.summary(c.measures())
	}
	for _, l := range c.access.libraries {
		var parts []string
		for _, m := range clientMeasures {
			parts = append(parts, fmt.Sprintf("%s %s %s", m.name, r.figures(m, m.compare([]round{result.of(l)})), m.unit))
		}
		message += fmt.Sprintf("\n  %-6s %s", l.name, strings.Join(parts, ", "))
	}
	return message
}

// reportClients is report for the client matrix.
func (r *results) reportClients(out io.Writer, cells []cell) (worse, missing int) {
	fmt.Fprint(out, "| Fault | Way in | Round trip | On | Client |")
	for _, m := range clientMeasures {
		fmt.Fprintf(out, " %s%s, %s |", strings.ToUpper(m.name[:1]), m.name[1:], m.unit)
	}
	fmt.Fprintf(out, "\n|---|---|--:|---|---|%s\n", strings.Repeat("--:|", len(clientMeasures)))
	passed, findings := 0, ""
	for _, c := range cells {
		for _, name := range c.resultNames() {
			if len(r.rounds[name]) == 0 {
				missing++
			} else if behind := r.clientRow(out, name); behind != nil {
				worse++
				findings += fmt.Sprintf("WORSE %s: %s\n", name, strings.Join(behind, ", "))
			} else {
				passed++
			}
		}
	}
	if r.alone {
		findings += "Without -beside, only lost writes and stale lists fail a cell.\n"
	}
	fmt.Fprintf(out, "\n%s%d passed, %d failed\n", findings, passed, worse)
	return worse, missing
}

// clientRow prints a row of the table, and returns why the cell fails. No spread excuses a wrong result.
func (r *results) clientRow(out io.Writer, name string) (behind []string) {
	entries := strings.Split(name, "/")
	for _, m := range clientMeasures {
		v := m.compare(r.rounds[name])
		entry := r.figures(m, v)
		if v.worse && !r.alone {
			entry = "**" + entry + "**"
			behind = append(behind, m.finding(v))
		}
		entries = append(entries, entry)
	}
	fmt.Fprintf(out, "| %s |\n", strings.Join(entries, " | "))
	for _, result := range r.rounds[name] {
		behind = append(behind, result.Kedge.Wrong...)
		// The median would hide these in one round of three.
		if !r.alone && result.Kedge.Lease < result.Etcd.Lease {
			behind = append(behind, "only kedge lost the lease in a round")
		}
		if !r.alone && result.Kedge.Skipped > result.Etcd.Skipped {
			behind = append(behind, "kedge skipped more events in a round")
		}
	}
	return behind
}
