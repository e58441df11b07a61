package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

func clientCellNames(pattern string, product bool) (names []string) {
	for _, c := range clientCells(regexp.MustCompile(pattern), product) {
		names = append(names, c.resultNames()...)
	}
	return names
}

func TestClientCellsCoverEveryPairOfValues(t *testing.T) {
	dimensions := [][]string{
		{"none", "crash", "rolling-restart", "disk-full", "disk-hung", "disk-full-restart", "disk-hung-restart", "directory-deleted-restart"},
		{"endpoints", "haproxy", "gateway", "grpc-proxy"},
		{"0ms", "2ms", "20ms"},
		{"leader", "follower"},
		{"go", "jetcd", "python", "node", "json"},
	}
	names := clientCellNames("", false)
	for i, dimension := range dimensions {
		for _, a := range dimension {
			for _, b := range slices.Concat(dimensions[i+1:]...) {
				covered := slices.ContainsFunc(names, func(name string) bool {
					values := strings.Split(name, "/")
					return slices.Contains(values, a) && slices.Contains(values, b)
				})
				if want := a != "grpc-proxy" || b != "json"; covered != want {
					t.Errorf("%s with %s: got covered=%v, want %v", a, b, covered, want)
				}
			}
		}
	}
}

func TestProductHasEveryRoundTripOnEveryTarget(t *testing.T) {
	names := slices.Compact(slices.Sorted(slices.Values(clientCellNames("^crash/gateway/.*/node$", true))))
	if want := len(roundTrips) * len(clientTargets); len(names) != want {
		t.Errorf("got %v, want %d cells", names, want)
	}
}

func TestClientReportFailsOnlyTheLibraryThatIsBehind(t *testing.T) {
	cells := clientCells(regexp.MustCompile("^none/endpoints/"), false)
	good := score{Success: 100, Lists: 100, Lease: 100}
	for _, c := range []struct {
		finding   string
		badRounds int
		spoil     func(*score)
	}{
		{"writes 90 / 100 %", 2, func(s *score) { s.Success = 90 }},
		{"lists 90 / 100 %", 2, func(s *score) { s.Lists = 90 }},
		{"write gap 2.0 / 0.0 s", 2, func(s *score) { s.Gap = 2 }},
		{"watch silence 2.0 / 0.0 s", 2, func(s *score) { s.Silence = 2 }},
		{"lease kept 0 / 100 %", 2, func(s *score) { s.Lease = 0 }},
		{"skipped 1 / 0 events", 2, func(s *score) { s.Skipped = 1 }},
		{"only kedge lost the lease in a round", 1, func(s *score) { s.Lease = 0 }},
		{"kedge skipped more events in a round", 1, func(s *score) { s.Skipped = 1 }},
		{"a write is lost", 1, func(s *score) { s.Wrong = []string{"a write is lost"} }},
	} {
		store, err := openResults(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			spoiled := good
			if i < c.badRounds {
				c.spoil(&spoiled)
			}
			side := func(s score) score { return score{libraries: map[*library]score{libraries[0]: good, jsonGateway: s}} }
			if err := store.add(cells[0], round{side(spoiled), side(good)}); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		worse, missing := store.report(&out, cells)
		if worse != 1 || missing != 3 || !strings.Contains(out.String(), "WORSE none/endpoints/0ms/follower/json: "+c.finding) {
			t.Errorf("got %d worse and %d missing, want 1 and 3, and %q in:\n%s", worse, missing, c.finding, &out)
		}
	}
}

func TestLedgerFindsLostWritesStaleListsAndSkippedEvents(t *testing.T) {
	var l ledger
	l.acknowledge("retried", 2)
	earlyList := l.expectList()
	l.acknowledge("missing", 3)
	l.acknowledge("replaced", 4)
	l.acknowledge("kept", 5)
	earlyList(0, 1)
	l.expectList()(0, 3)
	stored := func(key string, created, modified int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(key), CreateRevision: created, ModRevision: modified}
	}
	got := l.violations([]*mvccpb.KeyValue{stored("retried", 1, 2), stored("replaced", 6, 6), stored("kept", 5, 5)})
	want := []string{"a list had 3 keys after 4 acknowledged writes", "the write of missing at revision 3 is lost", "the write of replaced at revision 4 is lost"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	l.watched(2)
	l.watched(4)
	if got := l.skipped(); got != 1 {
		t.Errorf("got %d skipped events, want 1", got)
	}
}
