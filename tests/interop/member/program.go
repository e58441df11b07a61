package member

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Program makes the first word of a command absolute and checks that it exists.
// A relative path is taken from the project's root, three folders above that of
// the tests, in which they run.
func Program(command string) (string, error) {
	words := strings.Fields(command)
	if len(words) == 0 {
		return "", fmt.Errorf("empty command")
	}
	if !filepath.IsAbs(words[0]) {
		path, err := filepath.Abs(filepath.Join("..", "..", "..", words[0]))
		if err != nil {
			return "", err
		}
		words[0] = path
	}
	if _, err := os.Stat(words[0]); err != nil {
		return "", fmt.Errorf("%w: build it first (../build.sh builds etcd's programs)", err)
	}
	return strings.Join(words, " "), nil
}

// Environment is this process's, without what the tools would read of it.
func Environment() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "ETCD") })
}

// RunCommand is c.Run for a command that was made with the context. It also reports a
// crash to the directory's Monitor, because the caller may expect the tool to fail.
func RunCommand(ctx context.Context, directory string, c *exec.Cmd) error {
	monitor := monitorOf(directory)
	var stderr strings.Builder
	c.Stderr = io.MultiWriter(&stderr, cmp.Or(c.Stderr, io.Discard))
	err := c.Run()
	monitor.mu.Lock()
	defer monitor.mu.Unlock()
	if state := c.ProcessState; state != nil && !state.Exited() && (ctx.Err() == nil || state.String() != "signal: killed") {
		monitor.failures = append(monitor.failures, fmt.Errorf("%s crashed: %s", c, state))
	}
	monitor.failures = append(monitor.failures, checkOutput(c.String(), stderr.String()))
	return err
}

// Run gives what a tool prints, and an error with all of it when it fails.
func Run(ctx context.Context, directory, tool string, arguments ...string) (string, error) {
	c := exec.CommandContext(ctx, tool, arguments...)
	c.Env = Environment()
	var out, problems bytes.Buffer
	c.Stdout, c.Stderr = &out, &problems
	if err := RunCommand(ctx, directory, c); err != nil {
		return out.String(), fmt.Errorf("%s %v: %w\n%s%s", filepath.Base(tool), arguments, err, out.String(), problems.String())
	}
	return out.String(), nil
}
