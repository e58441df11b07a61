package history

import (
	"fmt"
	"math"
)

// Seen is the newest revision that a watch of all keys has received.
func (h *History) Seen() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	seen := h.first - 1
	for _, w := range h.watches {
		if w.Kind.Prefix == "" {
			seen = max(seen, w.position())
		}
	}
	return seen
}

// CutWatches excuses the watches, which have ended, from the events that they had
// not received yet. A fault that is still active may have held those back.
func (h *History) CutWatches() {
	for _, w := range h.watches {
		if w.Until == 0 || w.last < w.Until {
			w.Until = w.last
		}
	}
}

// Around returns the newest revision of the writes that were acknowledged before
// a time, and the oldest revision of those that were sent after it.
func (h *History) Around(when int64) (before, after int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	after = math.MaxInt64
	for _, op := range h.ops {
		if op.changed() && op.Return < when {
			before = max(before, op.Revision)
		} else if op.changed() && op.Call > when {
			after = min(after, op.Revision)
		}
	}
	return before, after
}

// Dropped counts the acknowledged writes after a revision.
func (h *History) Dropped(revision int64) (count int) {
	for _, op := range h.ops {
		if op.changed() && op.Revision > revision {
			count++
		}
	}
	for _, write := range h.foreign {
		if write.revision > revision {
			count++
		}
	}
	return count
}

// CheckRestored compares restored rows with the state that the watches saw at
// that revision. Leases can expire after the last event that they saw, so a later
// revision may lack keys that had a lease.
func (h *History) CheckRestored(revision int64, rows []Row) error {
	var ignored Verdict // Check reports these
	log := h.merge(&ignored)
	states := h.replay(&ignored, log)
	for _, row := range rows {
		want, _ := stateAt(states[row.Key], revision)
		if row != want && (row.Mod <= log.newest() || row.Mod > revision) {
			return fmt.Errorf("the restore gave %v, but revision %d had %v", row, revision, want)
		}
		delete(states, row.Key)
	}
	for _, events := range states {
		mayHaveExpired := revision > log.newest() && events[len(events)-1].Lease != 0
		if want, has := stateAt(events, revision); has && !mayHaveExpired {
			return fmt.Errorf("the restore lacks %v, which revision %d had", want, revision)
		}
	}
	return nil
}
