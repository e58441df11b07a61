package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// A tolerance is how far a level may exceed the earlier ones: by a share of them, and by an amount.
type tolerance struct{ share, amount float64 }

// A resource must not rise in the last third of the run. Aging repeats the same month, so it tolerates far less than rounds of faults.
type resource struct {
	name            string
	level           func([]float64) float64 // of the samples in one third
	measure         func(*host) (float64, error)
	aging, inRounds tolerance
}

var resources = []resource{
	{"heap, KB", median, func(h *host) (float64, error) { return h.kilobytes(h.heap.own) }, tolerance{0, 220}, tolerance{0.25, 5000}},
	{"libraries' heap, KB", median, func(h *host) (float64, error) { return h.kilobytes(h.heap.ofLibraries) }, tolerance{0, 400}, tolerance{0.25, 2000}},
	{"anonymous memory, MB", median, (*host).anonymousMemory, tolerance{0.1, 1}, tolerance{0.25, 5}},
	{"file descriptors", median, (*host).descriptors, tolerance{0, 6}, tolerance{0.25, 10}},
	{"files", median, (*host).files, tolerance{0, 3}, tolerance{0.25, 10}},
	{"data directory, MB", peak, (*host).diskUse, tolerance{0.1, 1}, tolerance{0.25, 10}},
	// Some series appear with their first event, such as 20 rows for a gRPC method. A row a month on each member would be 120.
	{"metric rows", median, (*host).metricRows, tolerance{0, 100}, tolerance{0.25, 10}},
	{"log lines", median, (*host).logLines, tolerance{0.25, 5}, tolerance{0.25, 20}},
}

// The members share these, so they are measured once.
var bucketResources = []resource{
	{"objects in the bucket", median, func(h *host) (float64, error) {
		files, _ := walk(h.site.bucket.objects())
		return files, nil
	}, tolerance{0.25, 5}, tolerance{0.25, 50}},
	{"bucket, MB", peak, func(h *host) (float64, error) {
		_, megabytes := walk(h.site.bucket.objects())
		return megabytes, nil
	}, tolerance{0.1, 1}, tolerance{0.25, 20}},
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func peak(values []float64) float64 { return slices.Max(values) }

// kilobytes reads a heap's lowest size, which leaves out whatever requests and backups hold for a moment.
func (h *host) kilobytes(lowest *atomic.Int64) (float64, error) {
	bytes := lowest.Load()
	if bytes <= 0 || bytes == math.MaxInt64 {
		return 0, fmt.Errorf("%s does not measure the heap of %s", h.site.probe, h)
	}
	return float64(bytes) / 1000, nil
}

func (h *host) anonymousMemory() (float64, error) {
	status, readError := os.ReadFile(fmt.Sprintf("/proc/%d/status", h.Pid()))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kilobytes float64
	_, scanError := fmt.Sscan(rest, &kilobytes)
	return kilobytes * 1024 / 1e6, errors.Join(readError, scanError)
}

func (h *host) descriptors() (float64, error) {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", h.Pid()))
	return float64(len(entries)), err
}

func walk(directory string) (files, megabytes float64) {
	_ = filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil { // files come and go
				files++
				megabytes += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / 1e6
			}
		}
		return nil
	})
	return files, megabytes
}

// files include the rotated logs.
func (h *host) files() (float64, error) {
	files, _ := walk(h.file(""))
	return files, nil
}

func (h *host) diskUse() (float64, error) {
	_, megabytes := walk(h.Data())
	return megabytes, nil
}

func (h *host) metricRows() (float64, error) {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: h.site.identity.Config(), DisableKeepAlives: true}}
	response, err := client.Get(h.ClientURL() + "/metrics")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the metrics of %s: %s", h, response.Status)
	}
	return float64(strings.Count(string(page), "\n") - strings.Count("\n"+string(page), "\n#")), err
}

func (h *host) logLines() (float64, error) {
	err := h.log.catchUp()
	return float64(h.log.lines), err
}

// A sample is what some members together, and the bucket, use in a month or between two rounds.
type sample struct {
	elapsed  time.Duration
	revision int64
	values   []float64 // of resources, then of bucketResources
}

// beginSample starts the time over which the lowest heap and the log lines are taken.
func beginSample(hosts []*host) {
	for _, h := range hosts {
		h.heap.reset()
		_ = h.log.catchUp() // takeSample reports the error
		h.log.lines = 0
	}
}

// takeSample also appends the sample to samples.tsv.
func (s *site) takeSample(hosts []*host, revision int64) error {
	taken := sample{elapsed: s.clock.now().Sub(s.started), revision: revision}
	names, row := "time", s.clock.now().UTC().Format(time.RFC3339)
	for i, r := range slices.Concat(resources, bucketResources) {
		if i == len(resources) {
			hosts = hosts[:1]
		}
		var sum float64
		for _, h := range hosts {
			value, err := r.measure(h)
			if err != nil {
				return err
			}
			sum += value
		}
		taken.values = append(taken.values, sum)
		names, row = names+"\t"+r.name, fmt.Sprintf("%s\t%.1f", row, sum)
	}
	if s.samples = append(s.samples, taken); len(s.samples) == 1 {
		row = names + "\n" + row
	}
	file, err := os.OpenFile(s.path("samples.tsv"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, row)
	return errors.Join(err, file.Close())
}

// minimumForRounds lets the history reach its steady size several times.
const minimumForRounds = 40 * time.Minute

func (s *site) checkRounds() error {
	if time.Since(s.started) < minimumForRounds {
		say("the run is too short to tell whether resources level off")
		return nil
	}
	return checkResources(s.samples, func(r resource) tolerance { return r.inRounds })
}

// checkResources compares each level in the last third with the higher of the two before it.
func checkResources(samples []sample, tolerated func(resource) tolerance) (err error) {
	total := samples[len(samples)-1].elapsed
	for i, r := range slices.Concat(resources, bucketResources) {
		var thirds [3][]float64
		for _, sample := range samples {
			third := min(sample.elapsed/(total/3), 2)
			thirds[third] = append(thirds[third], sample.values[i])
		}
		var levels [3]float64
		for third, values := range thirds {
			if len(values) == 0 {
				return fmt.Errorf("third %d of the run has no sample", third+1)
			}
			levels[third] = r.level(values)
		}
		earlier, t := max(levels[0], levels[1]), tolerated(r)
		rise, allowed := levels[2]-earlier, t.share*earlier+t.amount
		say("%s, by third: %.1f, a rise of %.1f where %.1f is allowed", r.name, levels, rise, allowed)
		if rise > allowed {
			err = errors.Join(err, fmt.Errorf("a rise in the last third: %s: %.1f", r.name, levels))
		}
	}
	return err
}
