package history

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// A member under load answers a hundred reads a second, each within 300 ms. A write that was sent first takes effect last.
func TestManyReadsAtATimeAreDecided(t *testing.T) {
	const ms = int64(time.Millisecond)
	for _, rows := range [][]Row{nil, {{Key: "k/1/a", Value: "old"}}} {
		h := New()
		h.Add(&Op{Kind: Put, Key: "k/1/a", Value: "slow", Return: 900 * ms})
		h.Add(&Op{Kind: Put, Key: "k/1/a", Value: "old", Call: ms, Return: 2 * ms})
		if rows == nil {
			h.Add(&Op{Kind: Delete, Key: "k/1/a", Call: 3 * ms, Return: 4 * ms, Done: true})
		}
		for call := 10 * ms; call < 600*ms; call += 10 * ms {
			h.Add(&Op{Kind: Get, Key: "k/1/a", Call: call, Return: call + 290*ms, Rows: rows})
		}
		h.Add(&Op{Kind: Get, Key: "k/1/a", Call: 950 * ms, Return: 960 * ms, Rows: []Row{{Key: "k/1/a", Value: "slow"}}})
		var v Verdict
		if h.checkKeys(&v, eventLog{}); len(v.Failures) > 0 {
			t.Errorf("with reads of %v: %q", rows, v.Failures)
		}
	}
}

// randomHistory is linearizable, unless one of its reads got an arbitrary value.
func randomHistory(random *rand.Rand) []porcupine.Operation {
	var ops []porcupine.Operation
	values := []string{""}
	state := ""
	for now := range int64(14) {
		in, out := registerInput{kind: Get}, registerOutput{value: state}
		fresh := strconv.FormatInt(now, 10)
		switch random.IntN(10) {
		case 0, 1:
			in, state = registerInput{kind: Put, value: fresh}, fresh
		case 2:
			in.kind, out.done, state = Delete, state != "", ""
		case 3:
			in = registerInput{kind: Swap, value: fresh, expect: values[random.IntN(len(values))]}
			if out.done = in.expect == state; out.done {
				state = fresh
			}
		case 4, 5:
			out.value = values[random.IntN(len(values))]
		}
		values = append(values, state)
		out.unknown = in.kind != Get && random.IntN(5) == 0
		ops = append(ops, porcupine.Operation{Input: in, Output: out, Call: now - random.Int64N(5), Return: now + random.Int64N(5)})
	}
	return ops
}

func TestOrderingTheReadsChangesNoVerdict(t *testing.T) {
	verdicts := map[bool]int{}
	for seed := range uint64(10000) {
		ops := randomHistory(rand.New(rand.NewPCG(seed, 0)))
		want := porcupine.CheckOperations(register, ops)
		if got := porcupine.CheckOperations(orderReads(ops)); got != want {
			t.Fatalf("seed %d: linearizable is %v, expected %v: %+v", seed, got, want, ops)
		}
		verdicts[want]++
	}
	if verdicts[true] < 1000 || verdicts[false] < 1000 {
		t.Errorf("too few histories of one kind: %v", verdicts)
	}
}
