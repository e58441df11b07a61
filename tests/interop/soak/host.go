package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

const restartDelay = 2 * time.Second

// host is a member's machine. It supervises the member as the systemd unit does.
type host struct {
	*cluster.Node
	site  *site
	syncs *cluster.Syncs
	heap  *heap
	log   logReader

	mu        sync.Mutex
	enabled   bool
	crashed   bool // the machine is down
	notBefore time.Time
}

func (s *site) newHost() (*host, error) {
	n, err := s.cluster.NewMember("")
	if err != nil {
		return nil, err
	}
	h := &host{Node: n, site: s}
	h.log = logReader{path: n.Log(), messages: map[string]int{}}
	if h.heap, err = newHeap(filepath.Join(s.scratch, "heap-"+n.Name)); err != nil {
		return nil, err
	}
	h.use(s.server)
	n.Launcher, n.Config = cluster.NewLauncher(), h.file("etc/kedge.yaml")
	if s.years == 0 { // only faults need it, and it slows every sync
		if h.syncs, err = n.Launcher.InterceptSyncs(); err != nil {
			return nil, err
		}
	}
	s.cleanups = append(s.cleanups, func() { h.disable(h.TearDown); h.Unmount() })
	go func() {
		for s.sleep(100 * time.Millisecond) {
			h.supervise()
		}
	}()
	if s.disk {
		return h, n.MountExt4()
	}
	return h, n.MountTmpfs()
}

func (h *host) file(name string) string { return filepath.Join(filepath.Dir(h.Data()), name) }

func (h *host) address() string { return strings.TrimSuffix(h.Client, ":2379") }

// use sets the program for the next start. Small WAL segments make a full disk matter within seconds.
func (h *host) use(program string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := []string{"KEDGE_TEST_WAL_SEGMENT_BYTES=4MiB"}
	if h.site.years > 0 {
		own = []string{"KEDGE_TEST_WAL_SEGMENT_BYTES=128KiB", "SMALL_RINGS=1", "CANARY=" + h.site.canary}
	}
	h.Program = strings.Join(slices.Concat([]string{"env", "SOAK_HEAP=" + h.heap.path}, own, h.site.environment(), []string{program}), " ")
}

// install copies files over those of the host one by one, as tar does. Names select some of them.
func (h *host) install(source string, bootstrap bool, names ...string) error {
	return filepath.WalkDir(source, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := h.file("etc" + strings.TrimPrefix(path, source))
		if entry.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		if (entry.Name() == "pending" && !bootstrap) || (names != nil && !slices.Contains(names, entry.Name())) {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		_ = os.Remove(target) // a new host has none
		return os.WriteFile(target, []byte(strings.ReplaceAll(string(text), "/HOME/", h.file("")+"/")), 0o600)
	})
}

func (h *host) supervise() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if process := h.Process(); process != nil {
		select {
		case <-process.Exited():
			h.Kill()
			h.exited(process)
			h.enabled, h.notBefore = h.enabled && process.Gone() != "exit status 0", time.Now().Add(restartDelay)
		default:
		}
	} else if h.enabled && !h.crashed && time.Now().After(h.notBefore) {
		if err := h.Start(); err != nil {
			h.enabled = false
			h.site.failures.add("cannot start %s: %v", h, err)
		}
	}
}

// exited fails the run unless the round has given the member a reason.
func (h *host) exited(process *member.Process) {
	how := process.Gone()
	process.AllowExit(how) // it is judged here, while the round is known
	h.site.counts.add("exits of members", 1)
	if r := h.site.round.Load(); r == nil || !r.explainsExit(h, how) {
		h.site.failures.add("%s exited without a reason, with %s:\n%s", h, how, member.LastWords(h.Log()))
	}
}

func (h *host) start() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.enabled, h.notBefore = true, time.Time{}
}

func (h *host) disable(stop func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.enabled = false
	stop()
}

// stop is systemctl stop. A member that hangs on its disk is killed after a while.
func (h *host) stop() { h.disable(func() { h.end(h.Stop, "signal: terminated") }) }

func (h *host) kill() { h.end(h.Kill, "signal: killed") }

// end also notices an exit that came before the signal.
func (h *host) end(signal func(), usual string) {
	process := h.Process()
	signal()
	if process != nil && process.Gone() != usual {
		h.exited(process)
	}
}

func (h *host) setCrashed(crashed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.crashed = crashed; crashed {
		h.kill()
	}
}

// wipe kills the member, and deletes the contents of a directory of its host.
func (h *host) wipe(directory string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kill()
	h.notBefore = time.Now().Add(restartDelay)
	entries, err := os.ReadDir(h.file(directory))
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(h.file(directory), entry.Name())))
	}
	return err
}
