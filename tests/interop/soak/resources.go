package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A resource levels off if its peak in the last quarter of the run is within a quarter of the earlier peak, plus slack.
var resources = [...]struct {
	name  string
	slack float64
}{{"anonymous memory, MB", 5}, {"file descriptors", 10}, {"data directory, MB", 10}, {"bucket, MB", 20}}

// A sample is what the oldest member and the bucket use between two rounds.
type sample struct {
	elapsed time.Duration
	values  [len(resources)]float64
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

func (s *site) takeSample() error {
	h := s.members()[0]
	status, statusError := os.ReadFile(fmt.Sprintf("/proc/%d/status", h.Pid()))
	descriptors, listError := os.ReadDir(fmt.Sprintf("/proc/%d/fd", h.Pid()))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kilobytes float64
	_, scanError := fmt.Sscan(rest, &kilobytes)
	values := [...]float64{kilobytes * 1024 / 1e6, float64(len(descriptors)), diskUse(h.Data()), diskUse(s.bucket.directory)}
	s.samples = append(s.samples, sample{time.Since(s.started), values})
	say("%s uses %.0f MB of memory, %.0f descriptors and %.0f MB of disk; the bucket has %.0f MB", h, values[0], values[1], values[2], values[3])
	return errors.Join(statusError, listError, scanError)
}

// minimumForResources lets the history reach its steady size several times.
const minimumForResources = 40 * time.Minute

const compactedRounds = "rounds with a compaction"

func (s *site) checkResources() (err error) {
	total := time.Since(s.started)
	if total < minimumForResources {
		say("the run is too short to tell whether resources level off")
		return nil
	}
	// With fewer compactions, the peaks would measure only the longest gap between two of them.
	if count := s.counts.get(compactedRounds); count < int(total/(5*time.Minute)) {
		err = fmt.Errorf("only %d rounds had a compaction", count)
	}
	for i, resource := range resources {
		var peaks [4]float64
		for _, sample := range s.samples {
			quarter := 4 * sample.elapsed / total
			peaks[quarter] = max(peaks[quarter], sample.values[i])
		}
		say("%s: the peaks of the four quarters are %.0f", resource.name, peaks)
		if peaks[3] > 1.25*max(peaks[0], peaks[1], peaks[2])+resource.slack {
			err = errors.Join(err, fmt.Errorf("%s does not level off: %.0f", resource.name, peaks))
		}
	}
	return err
}
