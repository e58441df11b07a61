package main

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// say prints a line of progress. The time is in UTC, like that of the server logs.
func say(format string, arguments ...any) {
	fmt.Printf("%s %s\n", time.Now().UTC().Format("15:04:05"), fmt.Sprintf(format, arguments...))
}

func oneLine(text string) string {
	return fmt.Sprintf("%.400s", strings.Join(strings.Fields(text), " "))
}

// failures are the broken promises after which the run can continue.
type failures struct {
	mu   sync.Mutex
	list []error
}

func (f *failures) add(format string, arguments ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := fmt.Errorf(format, arguments...)
	say("FAILED: %v", err)
	f.list = append(f.list, err)
}

func (f *failures) all() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return errors.Join(f.list...)
}

// counts show what a run has exercised.
type counts struct {
	mu     sync.Mutex
	byName map[string]int
}

func (c *counts) add(name string, count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byName[name] += count
}

func (c *counts) get(name string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byName[name]
}

func (c *counts) print() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.byName)) {
		fmt.Printf("%9d %s\n", c.byName[name], name)
	}
}

// keepEvidence saves the files that vanish with the run's namespaces.
func (s *site) keepEvidence() {
	status, _ := s.ctl("status")
	fmt.Println(status)
	copies := map[string]string{s.bucket.directory: filepath.Join(s.results, "bucket")}
	for _, h := range s.members() {
		copies[h.Data()] = h.Data() + ".copy"
	}
	for from, to := range copies {
		if out, err := exec.Command("cp", "-a", "--sparse=always", from, to).CombinedOutput(); err != nil {
			say("cannot copy all of %s: %s", from, oneLine(string(out)))
		}
	}
}
