package cluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Syncs delays or fails the system calls that wait for a disk. It uses seccomp
// notifications, which also reach static programs and cost other calls nothing.
// It needs root and Linux 5.19.
type Syncs struct {
	listener int
	closed   chan struct{}
	pending  sync.WaitGroup

	mu     sync.Mutex
	delay  time.Duration
	errno  syscall.Errno
	healed chan struct{} // nil without a fault
	hits   int
}

// notification and response are struct seccomp_notif and struct seccomp_notif_resp.
type notification struct {
	id         uint64
	pid, flags uint32
	call       int32
	arch       uint32
	ip         uint64
	arguments  [6]uint64
}

type response struct {
	id    uint64
	value int64
	errno int32
	flags uint32
}

// InterceptSyncs applies to all processes that the launcher starts from now on.
func (l *Launcher) InterceptSyncs() (*Syncs, error) {
	calls := []uint32{unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_MSYNC, unix.SYS_SYNC_FILE_RANGE, unix.SYS_PWRITE64}
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}}
	for i, call := range calls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jt: uint8(len(calls) - i)})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	var listener uintptr
	var errno syscall.Errno
	l.onThread(func() {
		// As with a real disk, only a fatal signal interrupts the wait.
		listener, _, errno = unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
			unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, uintptr(unsafe.Pointer(&program)))
	})
	if errno != 0 {
		return nil, fmt.Errorf("cannot install a seccomp filter (it needs root and Linux 5.19): %w", errno)
	}
	s := &Syncs{listener: int(listener), closed: make(chan struct{})}
	s.pending.Go(s.serve)
	return s, nil
}

// Inject makes each sync wait for the delay, and then fail with errno unless that is 0.
func (s *Syncs) Inject(delay time.Duration, errno syscall.Errno) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay, s.errno, s.healed, s.hits = delay, errno, make(chan struct{}), 0
}

// Heal releases the waiting syncs, and returns how many the fault has affected.
func (s *Syncs) Heal() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.healed != nil {
		close(s.healed)
		s.healed = nil
	}
	return s.hits
}

// Close stops intercepting. The processes must have exited.
func (s *Syncs) Close() {
	s.Heal()
	close(s.closed)
	s.pending.Wait()
	unix.Close(s.listener)
}

func (s *Syncs) serve() {
	for {
		select {
		case <-s.closed:
			return
		default:
		}
		ready := []unix.PollFd{{Fd: int32(s.listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, 200); err != nil || ready[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var n notification
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s.listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n))); errno == 0 {
			s.handle(&n)
		}
	}
}

func (s *Syncs) handle(n *notification) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.healed == nil || !n.waitsForDisk() {
		s.respond(n, 0)
		return
	}
	s.hits++
	delay, errno, healed := s.delay, s.errno, s.healed
	s.pending.Go(func() {
		select {
		case <-time.After(delay):
		case <-healed:
		}
		s.respond(n, errno)
	})
}

func (s *Syncs) respond(n *notification, errno syscall.Errno) {
	r := response{id: n.id, errno: -int32(errno)}
	if errno == 0 {
		r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	for { // any other error means that the caller was killed
		if _, _, err := unix.Syscall(unix.SYS_IOCTL, uintptr(s.listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r))); err != unix.EINTR {
			return
		}
	}
}

func (n *notification) waitsForDisk() bool {
	switch n.call {
	case unix.SYS_MSYNC:
		return n.arguments[2]&unix.MS_SYNC != 0
	case unix.SYS_SYNC_FILE_RANGE:
		return n.arguments[3]&(unix.SYNC_FILE_RANGE_WAIT_BEFORE|unix.SYNC_FILE_RANGE_WAIT_AFTER) != 0
	case unix.SYS_PWRITE64: // LMDB commits through a descriptor with O_DSYNC
		info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", n.pid, n.arguments[0]))
		_, rest, _ := strings.Cut(string(info), "flags:\t")
		octal, _, _ := strings.Cut(rest, "\n")
		flags, _ := strconv.ParseUint(octal, 8, 64)
		return flags&unix.O_DSYNC != 0
	}
	return true
}
