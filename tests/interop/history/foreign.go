package history

import (
	"slices"
	"strings"
)

type foreignWrite struct {
	key      string
	revision int64
}

func (h *History) isForeign(key string) bool {
	return slices.ContainsFunc(h.Foreign, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// AddForeignWrite records that another program has acknowledged a write.
func (h *History) AddForeignWrite(key string, revision int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.foreign = append(h.foreign, foreignWrite{key, revision})
}

func (h *History) checkForeignWrites(v *Verdict, log eventLog) {
	for _, write := range h.foreign {
		events := log.at(write.revision)
		if !slices.ContainsFunc(events, func(e Event) bool { return e.Key == write.key && !e.Delete }) {
			v.fail("acknowledged write lost: %s at revision %d, where there is %v", write.key, write.revision, events)
		}
	}
}
