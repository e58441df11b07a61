package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// A reporter receives one result of an operation, and the ID of the member that sent it.
type reporter func(member uint64, value int64)

// A driver performs operations with one client library, which has its default settings.
type driver interface {
	// connect replaces the client. The endpoints are host:port.
	connect(ctx context.Context, endpoints []string) error
	// put stores the key as its own value, and reports the revision.
	put(ctx context.Context, key string, report reporter) error
	// list reports how many keys it received.
	list(ctx context.Context, prefix string, report reporter) error
	// watch reports the revision of each event. It returns when the library no longer resumes the watch.
	watch(ctx context.Context, prefix string, revision int64, report reporter) error
	// keep puts the key with a new lease, and reports the TTL of each renewal. It returns when the library no longer renews the lease.
	keep(ctx context.Context, key string, ttl int64, report reporter) error
	close()
}

// processDriver runs a program of the directory drivers. Each line of its input is "CALL OPERATION ARGUMENT...", where CALL is a
// number and the rest follows the driver interface. Calls run concurrently. The program prints "CALL result MEMBER VALUE" for each
// result, and then "CALL done" or "CALL error MESSAGE". It exits at the end of its input.
type processDriver struct {
	process *exec.Cmd
	input   io.Writer
	exited  chan struct{}

	mu    sync.Mutex
	next  int
	calls map[string]pendingCall
}

type pendingCall struct {
	report reporter
	done   chan error
}

var errDriverExited = errors.New("the driver has exited; see its log")

func program(command ...string) func(*application) (driver, error) {
	return func(a *application) (driver, error) {
		log, err := os.Create(a.file(".log"))
		if err != nil {
			return nil, err
		}
		defer log.Close()
		d := &processDriver{process: exec.Command(command[0], command[1:]...), exited: make(chan struct{}), calls: map[string]pendingCall{}}
		d.process.Dir, d.process.Stderr = a.trial.matrix.matrix.drivers, log
		d.process.Env = []string{"PATH=" + os.Getenv("PATH"), "PYTHONPATH=wheels"} // without proxies and gRPC's settings
		if d.input, err = d.process.StdinPipe(); err != nil {
			return nil, err
		}
		output, err := d.process.StdoutPipe()
		if err != nil {
			return nil, err
		}
		if err := d.process.Start(); err != nil {
			return nil, fmt.Errorf("%w; run tests/interop/faults/drivers/build", err)
		}
		go d.read(output)
		return d, nil
	}
}

func (d *processDriver) read(output io.Reader) {
	defer close(d.exited)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		d.deliver(lines.Text())
	}
}

func (d *processDriver) deliver(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	number, reply, _ := strings.Cut(line, " ")
	call, pending := d.calls[number]
	if !pending {
		return
	}
	var member uint64
	var value int64
	if _, err := fmt.Sscanf(reply, "result %d %d", &member, &value); err == nil {
		call.report(member, value)
		return
	}
	delete(d.calls, number)
	if reply != "done" {
		call.done <- errors.New(strings.TrimPrefix(reply, "error "))
	}
	close(call.done)
}

func (d *processDriver) call(ctx context.Context, report reporter, words ...any) error {
	call := pendingCall{report, make(chan error, 1)}
	d.mu.Lock()
	d.next++
	number := fmt.Sprint(d.next)
	d.calls[number] = call
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.calls, number)
	}()
	if _, err := io.WriteString(d.input, number+" "+fmt.Sprintln(words...)); err != nil {
		return errDriverExited
	}
	select {
	case err := <-call.done:
		return err
	case <-d.exited:
		return errDriverExited
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *processDriver) connect(ctx context.Context, endpoints []string) error {
	return d.call(ctx, nil, "connect", strings.Join(endpoints, ","))
}

func (d *processDriver) put(ctx context.Context, key string, report reporter) error {
	return d.call(ctx, report, "put", key)
}

func (d *processDriver) list(ctx context.Context, prefix string, report reporter) error {
	return d.call(ctx, report, "list", prefix)
}

func (d *processDriver) watch(ctx context.Context, prefix string, revision int64, report reporter) error {
	return d.call(ctx, report, "watch", prefix, revision)
}

func (d *processDriver) keep(ctx context.Context, key string, ttl int64, report reporter) error {
	return d.call(ctx, report, "keep", key, ttl)
}

func (d *processDriver) close() {
	_ = d.process.Process.Kill() // fails only if it has exited
	<-d.exited
	_ = d.process.Wait()
}
