package cluster

import (
	"runtime"

	"kedge/tests/interop/member"
)

// Launcher starts processes from a thread of its own, so that they inherit that
// thread's seccomp filter. The kernel kills a process when the thread that
// started it exits, and Go reuses any thread for a launcher. So a program that
// uses launchers must start all of its servers with one.
type Launcher struct{ calls chan func() }

// NewLauncher starts the thread.
func NewLauncher() *Launcher {
	l := &Launcher{calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		for call := range l.calls {
			call()
		}
	}()
	return l
}

func (l *Launcher) onThread(call func()) {
	done := make(chan struct{})
	l.calls <- func() { call(); close(done) }
	<-done
}

// Start is member.StartProcess on the launcher's thread.
func (l *Launcher) Start(log string, command []string) (process *member.Process, err error) {
	l.onThread(func() { process, err = member.StartProcess(log, command) })
	return process, err
}

// Close stops the thread. Its processes must have exited.
func (l *Launcher) Close() { close(l.calls) }
