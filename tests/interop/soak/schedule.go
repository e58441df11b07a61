package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// deck deals every card once before it repeats one, so that a run meets them all.
type deck[T any] struct{ cards, left []T }

func (d *deck[T]) deal(random *rand.Rand, fits func(T) bool) T {
	for {
		if i := slices.IndexFunc(d.left, fits); i >= 0 {
			card := d.left[i]
			d.left = slices.Delete(d.left, i, i+1)
			return card
		}
		for _, i := range random.Perm(len(d.cards)) {
			if !slices.ContainsFunc(d.left, func(card T) bool { return any(card) == any(d.cards[i]) }) {
				d.left = append(d.left, d.cards[i])
			}
		}
	}
}

// schedule makes the rounds of a seed.
type schedule struct {
	*options
	random     *rand.Rand
	number     int
	chosen     []*round // by -rounds
	faults     deck[*fault]
	operations deck[*operation]
}

func newSchedule(o *options) (*schedule, error) {
	s := &schedule{options: o, random: rand.New(rand.NewPCG(o.seed, 0)),
		faults: deck[*fault]{cards: faults}, operations: deck[*operation]{cards: operations}}
	known := append([]*operation{upgrade}, operations...)
	for _, pair := range strings.FieldsFunc(o.rounds, func(c rune) bool { return c == ',' }) {
		r := &round{}
		for name := range strings.SplitSeq(pair, "+") {
			if i := slices.IndexFunc(faults, func(f *fault) bool { return f.name == name }); i >= 0 {
				r.faults = append(r.faults, faults[i])
			} else if i := slices.IndexFunc(known, func(o *operation) bool { return o.name == name }); i >= 0 && r.operation == nil {
				r.operation = known[i]
			} else {
				return nil, fmt.Errorf("-rounds: %s in %s is neither a fault nor the round's only operation", name, pair)
			}
		}
		s.chosen = append(s.chosen, r)
	}
	return s, nil
}

// next returns nil at the end. In the second half, one member is never restarted, so that a leak has time to show.
func (s *schedule) next(elapsed time.Duration) *round {
	r := &round{spares: elapsed > s.duration/2}
	switch {
	case s.rounds != "" && s.number < len(s.chosen):
		r = s.chosen[s.number]
	case s.rounds != "" || elapsed > s.duration:
		return nil
	case s.number == 0 && s.old != "":
		r.operation = upgrade
	case s.number%3 != 2:
		r.operation = s.operations.deal(s.random, func(o *operation) bool { return o != restore || !r.spares })
	default:
		r.faults = append(r.faults, s.faults.deal(s.random, func(*fault) bool { return true }))
	}
	if s.rounds == "" {
		// A replacement is a lost disk already, and two of them lose the quorum for good.
		r.faults = append(r.faults, s.faults.deal(s.random, func(f *fault) bool {
			return !slices.Contains(r.faults, f) && (f != lostDisk || r.operation != replace)
		}))
	}
	s.number++
	r.number, r.seed, r.toTime = s.number, s.random.Uint64(), s.random.IntN(2) == 0
	return r
}
