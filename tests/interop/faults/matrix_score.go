package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// A score is the service that clients got from one cluster in one round.
type score struct {
	Success float64 `json:"success"`         // percent of requests
	Gap     float64 `json:"gap"`             // longest time without an acknowledged write, in seconds
	Silence float64 `json:"silence"`         // longest time without an event on any one watch, in seconds
	Large   float64 `json:"large,omitempty"` // percent of the large requests that succeeded

	// Only in the client matrix, where Success covers the writes.
	Lists   float64  `json:"lists,omitempty"`   // percent of the lists that succeeded
	Lease   float64  `json:"lease,omitempty"`   // 100 if the lease was kept
	Skipped float64  `json:"skipped,omitempty"` // events that the watch left out
	Wrong   []string `json:"wrong,omitempty"`   // lost writes and stale reads

	// Only in the Kubernetes matrix, where Success covers the creates.
	Gets      float64 `json:"gets,omitempty"`       // percent of the GETs that succeeded
	GetMedian float64 `json:"get_median,omitempty"` // in milliseconds
	GetP99    float64 `json:"get_p99,omitempty"`    // in milliseconds
	Stale     float64 `json:"stale,omitempty"`      // GETs that missed an acknowledged write

	libraries map[*library]score // instead of the figures, if several libraries shared the cluster
	invalid   error              // why the figures mean nothing
	errors    string             // for the notes among the server logs
}

type round struct {
	Kedge score `json:"kedge"`
	Etcd  score `json:"etcd"`
}

func (r round) of(l *library) round { return round{r.Kedge.libraries[l], r.Etcd.libraries[l]} }

func (r round) summary(measures []measure) string {
	var parts []string
	for _, m := range measures {
		if kedge, etcd := m.of(r.Kedge), m.of(r.Etcd); kedge != 0 || etcd != 0 || m.name == "success" {
			parts = append(parts, fmt.Sprintf("%s %s %s", m.name, m.pair(kedge, etcd), m.unit))
		}
	}
	return strings.Join(parts, ", ")
}

// A measure is one figure of a score.
type measure struct {
	name, unit string
	of         func(score) float64
	floor      float64 // a difference up to this is within the resolution of the measurement
}

// A randomized election timeout varies by one second, which is 5 % of an ordinary round.
const secondsFloor, percentFloor = 1, 5

var (
	writeGap     = measure{"write gap", "s", func(s score) float64 { return s.Gap }, secondsFloor}
	watchSilence = measure{"watch silence", "s", func(s score) float64 { return s.Silence }, secondsFloor}
)

var measures = []measure{
	{"success", "%", func(s score) float64 { return s.Success }, percentFloor},
	writeGap,
	watchSilence,
	{"large requests", "%", func(s score) float64 { return s.Large }, percentFloor},
}

func (m measure) format(value float64) string {
	if m.unit == "s" || (m.unit == "ms" && value < 10) {
		return fmt.Sprintf("%.1f", value)
	}
	return fmt.Sprintf("%.0f", value)
}

func (m measure) pair(kedge, etcd float64) string { return m.format(kedge) + " / " + m.format(etcd) }

func (m measure) finding(v comparison) string {
	return fmt.Sprintf("%s %s %s (tolerance %.1f)", m.name, m.pair(v.kedge, v.etcd), m.unit, v.tolerance)
}

// A comparison holds the medians of one measure over the rounds of a cell.
type comparison struct {
	kedge, etcd float64
	tolerance   float64
	worse       bool
}

// compare takes the spread to be the mean of the two ranges. With the larger range, one good round of kedge would excuse two bad ones.
func (m measure) compare(rounds []round) comparison {
	var kedge, etcd []float64
	for _, r := range rounds {
		kedge, etcd = append(kedge, m.of(r.Kedge)), append(etcd, m.of(r.Etcd))
	}
	spread := (slices.Max(kedge) - slices.Min(kedge) + slices.Max(etcd) - slices.Min(etcd)) / 2
	c := comparison{kedge: median(kedge), etcd: median(etcd), tolerance: max(spread, m.floor)}
	behind := c.kedge - c.etcd
	if m.unit == "%" {
		behind = -behind
	}
	c.worse = behind > c.tolerance
	return c
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// A timeline records when something happened.
type timeline struct {
	mu    sync.Mutex
	times []time.Time
}

func (l *timeline) mark() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, time.Now())
}

// longestGap includes the time before the first mark and after the last one.
func (l *timeline) longestGap(start, end time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	var longest time.Duration
	for _, t := range l.times {
		if t.After(start) && t.Before(end) {
			longest, start = max(longest, t.Sub(start)), t
		}
	}
	return max(longest, end.Sub(start))
}

// A tally counts the outcomes of requests.
type tally struct {
	mu              sync.Mutex
	sent, succeeded int
	failures        map[string]int
}

func (t *tally) add(kind string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent++
	if err == nil {
		t.succeeded++
		return
	}
	if t.failures == nil {
		t.failures = map[string]int{}
	}
	t.failures[kind+": "+strings.TrimSpace(err.Error())]++
}

func (t *tally) percent() float64 { return 100 * float64(t.succeeded) / float64(max(1, t.sent)) }

func (t *tally) errors() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var lines strings.Builder
	for _, failure := range slices.Sorted(maps.Keys(t.failures)) {
		fmt.Fprintf(&lines, "%4d %s\n", t.failures[failure], failure)
	}
	return lines.String()
}
