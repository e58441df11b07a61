package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/cluster"
)

// roundTrip is the distance between members, as between the zones of a region.
const roundTrip = 2 * time.Millisecond

// site is the cluster with everything around it.
type site struct {
	*options
	ctx      context.Context
	started  time.Time
	network  *cluster.Network
	cluster  *cluster.Cluster
	identity cluster.Identity
	launcher *cluster.Launcher // for the processes that are not members
	bucket   *bucket
	clock    *clock
	clients  *clients
	holder   *holder
	round    atomic.Pointer[round]
	failures failures
	counts   counts
	samples  []sample
	cancel   context.CancelFunc
	cleanups []func()

	mu      sync.Mutex
	hosts   []*host // the members, oldest first
	lineage string  // as the members last reported it
}

func newSite(ctx context.Context, o *options) *site {
	ctx, cancel := context.WithCancel(ctx)
	return &site{options: o, ctx: ctx, cancel: cancel, launcher: cluster.NewLauncher(), counts: counts{byName: map[string]int{}}}
}

func (s *site) close() {
	s.cancel()
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

func (s *site) members() []*host {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.hosts)
}

func (s *site) path(elements ...string) string {
	return filepath.Join(append([]string{s.results}, elements...)...)
}

func (s *site) sleep(d time.Duration) bool {
	select {
	case <-s.ctx.Done():
	case <-time.After(d):
	}
	return s.ctx.Err() == nil
}

// settings turn on what kedgeutl init leaves off.
const settings = `
  audit-log: /HOME/audit.log
  enable-distributed-tracing: true
  distributed-tracing-address: %q
  distributed-tracing-sampling-rate: 10000`

// roundSettings make everything periodic run far more often than by default.
const roundSettings = `
  audit-log-max: 8MiB
  backup-schedule: 2m
  backup-log: 5s
  backup-keep: last=3
  scrub-interval: 3m
  snapshot-count: 2000
`

// setUp follows docs/guides/production.md, and then enables authentication.
func (s *site) setUp() (err error) {
	if err := errors.Join(os.RemoveAll(s.results), os.MkdirAll(s.results, 0o700)); err != nil {
		return err
	}
	if s.clock, err = newClock(filepath.Join(s.scratch, "clock")); err != nil {
		return err
	}
	s.identity.Now = s.clock.now
	if s.network, err = cluster.NewNetwork(); err != nil {
		return err
	}
	s.cleanups = append(s.cleanups, s.network.Close)
	if err := s.network.Delay(roundTrip); err != nil {
		return err
	}
	s.cluster = cluster.Configured(s.results, s.network, &s.identity)
	collector, err := s.startCollector()
	if err != nil {
		return err
	}
	if err := s.startBucket(); err != nil {
		return err
	}
	arguments := []string{"init", "prod", "--backup-dir=" + s.bucket.url(), "--config-dir=/HOME/etc", "--data-dir=/HOME/data"}
	for range 3 {
		h, err := s.newHost()
		if err != nil {
			return err
		}
		if s.old != "" {
			h.use(s.old)
		}
		s.enter(h)
		arguments = append(arguments, h.Name+"="+h.address())
	}
	if _, err := s.utl(arguments...); err != nil {
		return err
	}
	if err := s.configure(collector); err != nil {
		return err
	}
	for _, h := range s.hosts {
		if err := h.install(s.path("prod/members", h.Name), true); err != nil {
			return err
		}
		h.start()
	}
	if err := s.giveToClients("prod/admin"); err != nil {
		return err
	}
	for _, command := range []string{"status --wait", "user add root --no-password", "user grant-role root root", "auth enable",
		"put " + coldKey + " " + coldValue, "backup now --wait"} {
		if _, err := s.ctl(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return s.noteLineage()
}

// configure adds the settings to cluster.yaml, which ends with those of kedgeutl init.
func (s *site) configure(collector string) error {
	file := s.path("prod/cluster.yaml")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	periodic := roundSettings
	if s.years > 0 {
		periodic = agingSettings
	}
	if err := os.WriteFile(file, fmt.Appendf(text, settings+periodic, collector), 0o600); err != nil {
		return err
	}
	_, err = s.utl("init", "prod", "--update")
	return err
}

func (s *site) enter(h *host) {
	s.mu.Lock()
	s.hosts = append(s.hosts, h)
	s.mu.Unlock()
	s.cluster.Enter(h.Node)
}

func (s *site) leave(h *host) {
	s.mu.Lock()
	s.hosts = slices.DeleteFunc(s.hosts, func(other *host) bool { return other == h })
	s.mu.Unlock()
	s.cluster.Leave(h.Node)
}

// giveToClients makes a directory of prod the certificates of the operator and of every client.
func (s *site) giveToClients(directory string) error {
	// A link changes all three files at once for the programs that are starting.
	copied, err := os.MkdirTemp(s.scratch, "client-")
	if err != nil {
		return err
	}
	if err := errors.Join(os.CopyFS(copied, os.DirFS(s.path(directory))), os.Symlink(copied, s.path("client.new")),
		os.Rename(s.path("client.new"), s.path("client"))); err != nil {
		return fmt.Errorf("cannot copy %s: %w", directory, err)
	}
	return s.identity.Restart(copied)
}
