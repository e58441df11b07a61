package main

import (
	"strings"
	"testing"
	"time"
)

func gaps(kedge, etcd []float64) []round {
	var rounds []round
	for i := range kedge {
		rounds = append(rounds, round{Kedge: score{Gap: kedge[i]}, Etcd: score{Gap: etcd[i]}})
	}
	return rounds
}

func TestWorseMeansBehindByMoreThanTheSpread(t *testing.T) {
	for _, c := range []struct {
		name        string
		kedge, etcd []float64
		worse       bool
	}{
		{"ahead", []float64{1, 1, 1}, []float64{9, 9, 9}, false},
		{"within the floor", []float64{2, 2, 2}, []float64{1.1, 1.1, 1.1}, false},
		{"beyond the floor", []float64{2.2, 2.2, 2.2}, []float64{1.1, 1.1, 1.1}, true},
		{"within the spread", []float64{4, 6, 8}, []float64{2, 3, 6}, false},
		{"one bad round", []float64{1, 15, 1}, []float64{1, 1, 1}, false},
		{"two bad rounds", []float64{15, 1, 15}, []float64{1, 1, 1}, true},
		{"a single round", []float64{3}, []float64{1}, true},
	} {
		if got := measures[1].compare(gaps(c.kedge, c.etcd)); got.worse != c.worse {
			t.Errorf("%s: got %+v, want worse=%v", c.name, got, c.worse)
		}
	}
}

func TestLongestGapCountsBothEndsOfTheRound(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	for _, c := range []struct {
		marks []int
		want  time.Duration
	}{{nil, 10}, {[]int{1, 17, 18}, 7}, {[]int{11, 16, 19}, 5}, {[]int{11, 12, 30}, 8}} {
		var l timeline
		for _, second := range c.marks {
			l.times = append(l.times, at(second))
		}
		if got := l.longestGap(at(10), at(20)); got != c.want*time.Second {
			t.Errorf("marks %v: got %s, want %d s", c.marks, got, c.want)
		}
	}
}

func TestReportCountsStoredRoundsAndExcusesOnlyRefusals(t *testing.T) {
	directory := t.TempDir()
	open := func() *results {
		r, err := openResults(directory)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	behind, ahead := round{Kedge: score{Success: 50}, Etcd: score{Success: 90}}, round{Kedge: score{Success: 90}, Etcd: score{Success: 50}}
	stored := map[string]round{"crash/leader/up": behind, "crash/all/up": ahead, "directory-deleted/all/up": behind, "directory-deleted/leader/up": behind}
	for _, c := range allCells() {
		if r, ok := stored[c.String()]; ok {
			if err := open().add(c, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	var out strings.Builder
	worse, missing := open().report(&out, allCells())
	if want := len(allCells()) - len(stored); worse != 2 || missing != want {
		t.Errorf("got %d worse and %d missing, want 2 and %d", worse, missing, want)
	}
	for _, want := range []string{"| crash | leader | **50 / 90** |", "| crash | all | 90 / 50 |", "| directory-deleted | all | 50 / 90 † |",
		"WORSE directory-deleted/leader/up: success 50 / 90 %", "1 passed, 2 failed, 1 deliberate refusals"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
}
