package member

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// recorder stands in for a test that is meant to fail.
type recorder struct {
	testing.TB
	cleanup func()
	errors  string
}

func (r *recorder) Cleanup(f func()) { r.cleanup = f }
func (r *recorder) Error(a ...any)   { r.errors += fmt.Sprint(a...) }
func (r *recorder) Failed() bool     { return r.errors != "" }
func (r *recorder) Log(...any)       {}

// expect runs a test, which must fail with the text and keep its directory, or pass if the text is empty.
func expect(t *testing.T, text string, test func(directory string)) {
	r := &recorder{TB: t}
	directory := TempDir(r)
	defer os.RemoveAll(directory)
	test(directory)
	r.cleanup()
	_, err := os.Stat(directory)
	if kept := err == nil; !strings.Contains(r.errors, text) || r.Failed() != (text != "") || kept != r.Failed() {
		t.Errorf("expected the failure %q, got %q; directory kept: %t", text, r.errors, kept)
	}
}

// start waits until the process has printed "ready" or exited.
func start(t *testing.T, directory string, command ...string) *Process {
	p, err := StartProcess(filepath.Join(directory, "log"), command)
	if err != nil {
		t.Fatal(err)
	}
	for p.Gone() == "" && LogTail(p.log, 1) != "ready" {
		time.Sleep(time.Millisecond)
	}
	return p
}

func TestFailureBeforeARestart(t *testing.T) {
	const serve = "\necho ready; while sleep 0.01; do :; done"
	for name, c := range map[string]struct{ script, failure string }{
		"none":               {"", ""},
		"declared exit":      {"exit 3", ""},
		"undeclared exit":    {"exit 0", "exit status 0"},
		"abort":              {"kill -ABRT $$", "signal: aborted"},
		"foreign SIGKILL":    {"kill -KILL $$", "signal: killed"},
		"crash during stop":  {"trap 'kill -SEGV $$' TERM", "signal: segmentation fault"},
		"violation":          {"grep log_error ../../../base/violation.c", "reports a bug"},
		"failed check":       {"grep snprintf ../../../base/check.c", "reports a bug"},
		"undefined behavior": {"echo 'a.c:1:2: runtime error: division by zero'", "reports a bug"},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, c.failure, func(directory string) {
				p := start(t, directory, "sh", "-c", "ulimit -c 0\n"+c.script+serve)
				p.AllowExit("exit status 3")
				p.Stop(syscall.SIGTERM)
				start(t, directory, "sh", "-c", serve)
			})
		})
	}
}

func TestToolWhoseErrorIsIgnored(t *testing.T) {
	for script, failure := range map[string]string{
		"exit 1":                     "",
		"ulimit -c 0; kill -ABRT $$": "signal: aborted",
		"echo '==1==ERROR: AddressSanitizer: SEGV' >&2; exit 1": "reports a bug",
	} {
		expect(t, failure, func(directory string) { _, _ = Run(t.Context(), directory, "sh", "-c", script) })
	}
}

func TestLeakAtTeardown(t *testing.T) {
	program := filepath.Join(t.TempDir(), "leak")
	gcc := exec.Command("gcc", "-fsanitize=address", "-o", program, "-xc", "-")
	gcc.Stdin = strings.NewReader(`#include <signal.h>
		#include <stdlib.h>
		#include <unistd.h>
		void *volatile lost;
		int main(void) { for (int i = 0; i < 9; i++) lost = malloc(9); signal(SIGTERM, exit); write(1, "ready", 5); pause(); }`)
	if out, err := gcc.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	expect(t, "detected memory leaks", func(directory string) { start(t, directory, program) })
}
