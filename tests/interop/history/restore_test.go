package history

import (
	"strings"
	"testing"
)

func TestARestoreMustGiveTheStateOfItsRevision(t *testing.T) {
	a, b := Row{"k/1/a", "three", 2, 4, 2}, Row{"k/1/b", "two", 3, 3, 1}
	for name, c := range map[string]struct {
		rows     []Row
		expected string
	}{
		"the right state": {[]Row{a, b}, ""},
		"a missing key":   {[]Row{a}, "lacks"},
		"an older value":  {[]Row{{"k/1/a", "one", 2, 2, 1}, b}, "gave"},
		"a later value":   {[]Row{{"k/1/a", "four", 2, 6, 3}, b}, "gave"},
		"an unknown key":  {[]Row{a, b, {"other", "one", 9, 9, 1}}, "gave"},
	} {
		err := sound().CheckRestored(4, c.rows)
		if (err == nil) != (c.expected == "") || (err != nil && !strings.Contains(err.Error(), c.expected)) {
			t.Errorf("%s: expected %q, got %v", name, c.expected, err)
		}
	}
}

func TestWritesAroundARestoredTime(t *testing.T) {
	h := sound()
	if before, after := h.Around(65); before != 3 || after != 5 {
		t.Errorf("expected revisions 3 and 5, got %d and %d", before, after)
	}
	if dropped := h.Dropped(3); dropped != 2 {
		t.Errorf("expected 2 dropped writes, got %d", dropped)
	}
}

func TestAHistoryContinuesFromItsInitialState(t *testing.T) {
	for revision, expected := range map[int64]string{101: "", 100: "acknowledged write lost"} {
		h := NewAt(100, []Row{{"/a", "old", 7, 9, 2}})
		h.Foreign = []string{"/"}
		h.watches = []*Watch{{From: h.First(), events: []Event{{Key: "/a", Value: "new", Create: 7, Mod: 101, Version: 3}}}}
		h.AddForeignWrite("/a", revision)
		found := strings.Join(h.Check(101, true).Failures, "\n")
		if (found == "") != (expected == "") || !strings.Contains(found, expected) {
			t.Errorf("a write at revision %d: expected %q, got %q", revision, expected, found)
		}
	}
}
