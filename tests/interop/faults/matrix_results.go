package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// results are the rounds of each cell. They are saved after every round.
type results struct {
	file  string
	alone bool // the rounds have no scores of etcd

	mu     sync.Mutex
	rounds map[string][]round
}

func openResults(directory string) (*results, error) {
	r := &results{file: filepath.Join(directory, "rounds.json"), rounds: map[string][]round{}}
	data, err := os.ReadFile(r.file)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &r.rounds)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s; delete it or choose another -results: %w", r.file, err)
	}
	return r, nil
}

// resultNames returns the names under which the cell's rounds are stored.
func (c cell) resultNames() (names []string) {
	if c.access == nil {
		return []string{c.String()}
	}
	for _, l := range c.access.libraries {
		names = append(names, c.with(l))
	}
	return names
}

func (r *results) forget(cells []cell) {
	for _, c := range cells {
		for _, name := range c.resultNames() {
			delete(r.rounds, name)
		}
	}
}

func (r *results) add(c cell, result round) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.access == nil {
		r.rounds[c.String()] = append(r.rounds[c.String()], result)
	}
	for l := range result.Kedge.libraries {
		r.rounds[c.with(l)] = append(r.rounds[c.with(l)], result.of(l))
	}
	data, err := json.MarshalIndent(r.rounds, "", " ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(r.file+".tmp", data, 0o644); err != nil {
		return err
	}
	return os.Rename(r.file+".tmp", r.file)
}

// refuses is whether kedge stops on purpose in this cell.
func (c cell) refuses() bool { return c.fault.refusal && (c.down || c.target == "all") }

func (c cell) measures() []measure {
	if c.way != nil {
		return kubernetesMeasures
	}
	return measures
}

// report prints the Markdown table, and then each measure in which kedge is worse. It counts the cells that are worse, and those without rounds.
func (r *results) report(out io.Writer, cells []cell) (worse, missing int) {
	switch {
	case cells[0].access != nil:
		return r.reportClients(out, cells)
	case cells[0].way != nil:
		r.kubernetesTable(out, cells)
	default:
		r.table(out, cells, measures[:3])
	}
	fmt.Fprintln(out)
	refusals := 0
	for _, c := range cells {
		rounds := r.rounds[c.String()]
		if len(rounds) == 0 {
			missing++
			continue
		}
		var behind []string
		for _, m := range c.measures() {
			if v := m.compare(rounds); v.worse {
				behind = append(behind, m.finding(v))
			}
		}
		var wrong []string // neither the spread nor a refusal excuses these
		for _, result := range rounds {
			wrong = append(wrong, result.Kedge.Wrong...)
		}
		switch {
		case wrong != nil:
			worse++
			fmt.Fprintf(out, "WORSE %s: %s\n", c, strings.Join(append(wrong, behind...), ", "))
		case behind == nil:
		case c.refuses():
			refusals++
			fmt.Fprintf(out, "deliberate refusal %s: %s\n", c, strings.Join(behind, ", "))
		default:
			worse++
			fmt.Fprintf(out, "WORSE %s: %s\n", c, strings.Join(behind, ", "))
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d deliberate refusals\n", len(cells)-missing-worse-refusals, worse, refusals)
	return worse, missing
}

// table has a row for each fault and target. Each entry is "kedge / etcd".
func (r *results) table(out io.Writer, cells []cell, columns []measure) {
	fmt.Fprint(out, "| Fault | On |")
	for _, state := range []string{"All up", "One down"} {
		for _, m := range columns {
			fmt.Fprintf(out, " %s: %s, %s |", state, m.name, m.unit)
		}
	}
	fmt.Fprintf(out, "\n|---|---|%s\n", strings.Repeat("--:|", 2*len(columns)))
	for _, f := range faults {
		for _, target := range targets {
			row := []cell{{fault: f, target: target}, {fault: f, target: target, down: true}}
			if !slices.Contains(cells, row[0]) && !slices.Contains(cells, row[1]) {
				continue
			}
			fmt.Fprintf(out, "| %s | %s |", f.name, target)
			for _, c := range row {
				for _, m := range columns {
					fmt.Fprintf(out, " %s |", r.entry(c, m))
				}
			}
			fmt.Fprintln(out)
		}
	}
}

func (r *results) entry(c cell, m measure) string {
	rounds := r.rounds[c.String()]
	if len(rounds) == 0 {
		return "-"
	}
	v := m.compare(rounds)
	text := m.pair(v.kedge, v.etcd)
	switch {
	case v.worse && c.refuses():
		return text + " †"
	case v.worse:
		return "**" + text + "**"
	}
	return text
}
