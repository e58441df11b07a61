package history

import (
	"cmp"
	"slices"

	"github.com/anishathalye/porcupine"
)

// Porcupine tries every subset of the reads that run at the same time, so a slow member makes its search exponential.
// Three rules avoid that, and none of them changes the verdict:
//
//   - A read adds nothing if it spans a shorter read of the same value.
//   - The other reads of a value take effect in the order of their calls, because any two of them can trade places.
//   - A value is written only once, so it cannot be replaced before its last read.

// progress is the state of the register, and how far the search has come with the reads.
type progress struct {
	value        string
	reads        int // of this value
	missingReads int // that found no key, which can be missing more than once
}

// shortestReads returns the reads that span no other one, in the order of their calls.
func shortestReads(reads []porcupine.Operation) []porcupine.Operation {
	slices.SortFunc(reads, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var kept []porcupine.Operation
	for _, read := range reads {
		for len(kept) > 0 && kept[len(kept)-1].Return >= read.Return {
			kept = kept[:len(kept)-1]
		}
		kept = append(kept, read)
	}
	return kept
}

// orderReads returns a model and a history that are linearizable exactly if ops is for the register.
func orderReads(ops []porcupine.Operation) (porcupine.Model, []porcupine.Operation) {
	var ordered []porcupine.Operation
	reads := map[string][]porcupine.Operation{}
	for _, op := range ops {
		if op.Input.(registerInput).kind != Get {
			ordered = append(ordered, op)
			continue
		}
		value := op.Output.(registerOutput).value
		reads[value] = append(reads[value], op)
	}
	counts := map[string]int{}
	for value, all := range reads {
		for _, read := range shortestReads(all) {
			read.Input = registerInput{kind: Get, place: counts[value]}
			ordered = append(ordered, read)
			counts[value]++
		}
	}
	step := func(state, input, output any) (bool, any) {
		now, in := state.(progress), input.(registerInput)
		ok, value := register.Step(now.value, input, output)
		next := now
		switch {
		case in.kind == Get && now.value == "":
			next.missingReads++
			return ok && in.place == now.missingReads, next
		case in.kind == Get:
			next.reads++
			return ok && in.place == now.reads, next
		case value != now.value:
			next.value, next.reads = value.(string), 0
			return ok && (now.value == "" || now.reads == counts[now.value]), next
		}
		return ok, now
	}
	return porcupine.Model{Init: func() any { return progress{} }, Step: step}, ordered
}
