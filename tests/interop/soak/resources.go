package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// A resource levels off if its level in the last quarter of the run is at most 25% above the highest earlier one, plus slack.
var resources = [...]struct {
	name  string
	level func([]float64) float64
	slack float64
}{
	{"median of anonymous memory, MB", median, 5}, // the peak depends on whether a sample happens to fall into a backup
	{"peak of file descriptors", slices.Max[[]float64], 10},
	{"peak of the data directory, MB", slices.Max[[]float64], 10},
	{"peak of the bucket, MB", slices.Max[[]float64], 20},
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// A sample is what the oldest member and the bucket use between two rounds.
type sample struct {
	elapsed  time.Duration
	revision int64
	values   [len(resources)]float64
}

func diskUse(directory string) (megabytes float64) {
	_ = filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil { // files come and go
				megabytes += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / 1e6
			}
		}
		return nil
	})
	return megabytes
}

func (s *site) takeSample(revision int64) error {
	h := s.members()[0]
	status, statusError := os.ReadFile(fmt.Sprintf("/proc/%d/status", h.Pid()))
	descriptors, listError := os.ReadDir(fmt.Sprintf("/proc/%d/fd", h.Pid()))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kilobytes float64
	_, scanError := fmt.Sscan(rest, &kilobytes)
	values := [...]float64{kilobytes * 1024 / 1e6, float64(len(descriptors)), diskUse(h.Data()), diskUse(s.bucket.directory)}
	s.samples = append(s.samples, sample{time.Since(s.started), revision, values})
	say("%s uses %.0f MB of memory, %.0f descriptors and %.0f MB of disk; the bucket has %.0f MB", h, values[0], values[1], values[2], values[3])
	return errors.Join(statusError, listError, scanError)
}

// minimumForResources lets the history reach its steady size several times.
const minimumForResources = 40 * time.Minute

func (s *site) checkResources() (err error) {
	total := time.Since(s.started)
	if total < minimumForResources {
		say("the run is too short to tell whether resources level off")
		return nil
	}
	for i, resource := range resources {
		var quarters [4][]float64
		for _, sample := range s.samples {
			quarter := 4 * sample.elapsed / total
			quarters[quarter] = append(quarters[quarter], sample.values[i])
		}
		var levels [4]float64
		for quarter, values := range quarters {
			if len(values) == 0 {
				return fmt.Errorf("no round ended in quarter %d of the run", quarter+1)
			}
			levels[quarter] = resource.level(values)
		}
		say("%s, by quarter: %.0f", resource.name, levels)
		if levels[3] > 1.25*slices.Max(levels[:3])+resource.slack {
			err = errors.Join(err, fmt.Errorf("%s does not level off: %.0f", resource.name, levels))
		}
	}
	return err
}
