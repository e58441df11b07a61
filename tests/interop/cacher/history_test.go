package cacher

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

type kind string

const (
	get    kind = "GET"
	list   kind = "list"
	update kind = "update"
)

// An operation concerns one ConfigMap, so a list is recorded once for each of its items.
// No two updates write the same value.
type operation struct {
	kind       kind
	server     int
	name       string
	value      string // written or read
	replaces   string // for an update with a resourceVersion: the value of that version
	version    int64  // the ConfigMap's resourceVersion in the response
	failed     bool   // an update that may have taken effect
	start, end time.Duration
}

func (o operation) String() string {
	return fmt.Sprintf("%s of %s through API server %d (%s to %s) returned version %d", o.kind, o.name, o.server, o.start, o.end, o.version)
}

const initialValue = "initial"

var register = porcupine.Model{
	Init: func() any { return initialValue },
	Step: func(state, input, _ any) (bool, any) {
		o := input.(operation)
		if o.kind != update {
			return state == o.value, state
		}
		return o.replaces == "" || state == o.replaces, o.value
	},
}

// forPorcupine closes the failed updates, which would make the search exponential if they stayed open.
// One that was read took effect before the first such read ended. The others cannot affect the verdict.
func forPorcupine(history []operation) []porcupine.Operation {
	firstRead := map[string]time.Duration{}
	for _, o := range history {
		if end, known := firstRead[o.value]; o.kind != update && (!known || o.end < end) {
			firstRead[o.value] = o.end
		}
	}
	var operations []porcupine.Operation
	for _, o := range history {
		if o.failed {
			end, read := firstRead[o.value]
			if !read {
				continue
			}
			o.end = max(o.start, end)
		}
		operations = append(operations, porcupine.Operation{Input: o, Call: int64(o.start), Return: int64(o.end)})
	}
	return operations
}

// judge returns the first result other than Ok, and describes it.
func judge(history []operation) (porcupine.CheckResult, string) {
	byName := map[string][]operation{}
	for _, o := range history {
		byName[o.name] = append(byName[o.name], o)
	}
	for name, operations := range byName {
		switch result := porcupine.CheckOperationsTimeout(register, forPorcupine(operations), 2*time.Minute); result {
		case porcupine.Illegal:
			return result, fmt.Sprintf("the history of %s is not linearizable: %s", name, explain(operations))
		case porcupine.Unknown:
			return result, "Porcupine ran out of time for " + name
		}
	}
	return porcupine.Ok, "the history is linearizable"
}

// explain finds a stale read by its resourceVersion, which Porcupine does not use.
func explain(history []operation) string {
	for _, read := range history {
		if read.kind == update {
			continue
		}
		if i := slices.IndexFunc(history, func(o operation) bool { return o.end < read.start && o.version > read.version }); i >= 0 {
			return fmt.Sprintf("%s, after %s", read, history[i])
		}
	}
	return "no read went back in resourceVersion, so an update is at fault"
}

func TestJudge(t *testing.T) {
	written := operation{kind: update, value: "a", start: 1, end: 2}
	failed := operation{kind: update, value: "a", start: 1, end: 2, failed: true}
	read := func(value string, start time.Duration) operation {
		return operation{kind: get, value: value, start: start, end: start + 1}
	}
	for _, c := range []struct {
		name    string
		history []operation
		want    porcupine.CheckResult
	}{
		{"a current read", []operation{written, read("a", 3)}, porcupine.Ok},
		{"a stale read", []operation{written, read(initialValue, 3)}, porcupine.Illegal},
		{"a failed update without effect", []operation{failed, read(initialValue, 3)}, porcupine.Ok},
		{"a failed update with a late effect", []operation{failed, read(initialValue, 3), read("a", 5)}, porcupine.Ok},
		{"a failed update that is undone", []operation{failed, read("a", 3), read(initialValue, 5)}, porcupine.Illegal},
		{"a lost update", []operation{written, {kind: update, value: "b", replaces: initialValue, start: 3, end: 4}}, porcupine.Illegal},
	} {
		if got, text := judge(c.history); got != c.want {
			t.Errorf("%s: want %s, got %s: %s", c.name, c.want, got, text)
		}
	}
}
