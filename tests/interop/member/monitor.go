package member

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A Monitor checks every process that logs below its directories. No process
// starts without one, so a test cannot forget the checks.
type Monitor struct {
	mu        sync.Mutex
	processes []*Process
	failures  []error
}

var monitors sync.Map // by directory

// NewMonitor is for programs, which must report the result of Close. Tests use TempDir.
func NewMonitor(directories ...string) *Monitor {
	m := &Monitor{}
	for _, directory := range directories {
		monitors.Store(filepath.Clean(directory), m)
	}
	return m
}

// TempDir is t.TempDir with a Monitor. A test that fails keeps the directory.
func TempDir(t testing.TB) string {
	t.Helper()
	directory, err := os.MkdirTemp("", "kedge-test-")
	if err != nil {
		t.Fatal(err)
	}
	m := NewMonitor(directory)
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Log("the logs are in", directory)
		} else {
			os.RemoveAll(directory)
		}
	})
	return directory
}

// monitorOf panics, because a test that expects a failure would swallow an error.
func monitorOf(path string) *Monitor {
	for at := filepath.Clean(path); at != filepath.Dir(at); at = filepath.Dir(at) {
		if m, ok := monitors.Load(at); ok {
			return m.(*Monitor)
		}
	}
	panic(path + " has no monitor: use member.TempDir or member.NewMonitor")
}

// Close stops the remaining processes. It returns every undeclared exit, crash of
// a tool, protocol violation, failed CHECK and sanitizer report.
func (m *Monitor) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var logs []string // a restarted member appends to its log
	for _, p := range m.processes {
		p.Close()
		m.failures = append(m.failures, p.checkExit())
		logs = append(logs, p.log)
	}
	slices.Sort(logs)
	for _, log := range slices.Compact(logs) {
		text, err := os.ReadFile(log)
		m.failures = append(m.failures, err, checkOutput(log, string(text)))
	}
	return errors.Join(m.failures...)
}

// The messages of base/violation.c, base/check.c and the sanitizers.
var bugReport = regexp.MustCompile(`ignored invalid input from a peer|CHECK failed|\wSanitizer|\d: runtime error: `)

func checkOutput(source, text string) error {
	at := bugReport.FindStringIndex(text)
	if at == nil {
		return nil
	}
	return fmt.Errorf("%s reports a bug:\n%.2000s", source, text[strings.LastIndexByte(text[:at[0]], '\n')+1:])
}
