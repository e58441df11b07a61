package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// A cause is what a fault or an operation does to a member.
type cause struct {
	findings []string // the kinds of findings that name it
	exits    []string // the ways in which the member may exit because of it
}

var (
	// A member that starts, stops or records a repair on a hung disk stalls, and is "unreachable" until its streams time out.
	absent  = []string{"member-down", "member-unreachable", "no-leader", "member-behind"}
	stopped = &cause{findings: absent}
	joining = &cause{append([]string{"member-not-started", "not-joined"}, absent...), []string{"exit status 1"}}
	removed = &cause{absent, []string{"exit status 0"}}
	cutOff  = &cause{findings: []string{"network-partition", "member-without-leader", "no-leader"}}
	// A stop that waits for the disk ends with SIGKILL.
	slow = &cause{[]string{"slow-disk", "slow-writes"}, []string{"signal: killed"}}
	// A member cannot start on a full disk.
	full    = &cause{[]string{"disk-full", "nospace-alarm", "member-down"}, []string{"exit status 1"}}
	corrupt = &cause{append([]string{"corrupt-files", "repair-in-progress", "repair-declined"}, absent...),
		[]string{"exit status 1", "signal: segmentation fault", "signal: bus error", "signal: aborted"}}
)

// A fault starts with inject, which returns how to end it.
type fault struct {
	name   string
	inject func(*site, *round, *rand.Rand) (heal func() error, err error)
}

var (
	crash      = &fault{"crash", (*site).crash}
	partition  = &fault{"partition", (*site).partition}
	lostDisk   = &fault{"lost-disk", (*site).loseDisk}
	corruption = &fault{"corruption", (*site).corrupt}
	faults     = []*fault{crash, partition, {"slow-disk", (*site).slowDisks},
		{"full-disk", (*site).fillDisks}, {"no-bucket", (*site).breakBucket}, corruption, lostDisk}
)

// pick usually returns one host, and the leader more often than the others. Sometimes it returns two, or all.
func pick(hosts []*host, random *rand.Rand) []*host {
	hosts = slices.Clone(hosts)
	if random.IntN(3) > 0 {
		random.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	}
	return hosts[:[]int{1, 1, 1, 1, 2, len(hosts)}[random.IntN(6)]]
}

// onEach injects a fault into some members, and returns how to heal all of them.
func (r *round) onEach(hosts []*host, c *cause, inject func(*host) (func() error, error)) (func() error, error) {
	var heals []func() error
	for _, h := range hosts {
		r.blame(h, c)
		r.countUnhealed(h, 1)
		heal, err := inject(h)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", h, err)
		}
		heals = append(heals, heal)
	}
	return func() (err error) {
		for i, heal := range heals {
			r.countUnhealed(hosts[i], -1)
			err = errors.Join(err, heal())
		}
		return err
	}, nil
}

func (s *site) crash(r *round, random *rand.Rand) (func() error, error) {
	hosts := pick(r.restartable(), random)
	say("crash of %v", hosts)
	return r.onEach(hosts, stopped, func(h *host) (func() error, error) {
		h.setCrashed(true)
		return func() error { h.setCrashed(false); return nil }, nil
	})
}

// partition cuts members off from the others in one direction or both, or from one peer.
func (s *site) partition(r *round, random *rand.Rand) (func() error, error) {
	hosts, shape := pick(r.members, random), random.IntN(6)
	say("partition of %v: %s", hosts, []string{"no packets out", "no packets in", "from one peer", "whole"}[min(shape, 3)])
	end, err := r.onEach(hosts, cutOff, func(h *host) (_ func() error, err error) {
		peers := slices.DeleteFunc(slices.Clone(r.members), func(peer *host) bool { return peer == h })
		if shape == 2 {
			peers = peers[:1]
			r.blame(peers[0], cutOff)
		}
		for _, peer := range peers {
			if shape != 1 {
				err = errors.Join(err, s.network.Cut(h.Node, peer.Node))
			}
			if shape != 0 {
				err = errors.Join(err, s.network.Cut(peer.Node, h.Node))
			}
		}
		return func() error { return nil }, err
	})
	return func() error { return errors.Join(end(), s.network.Heal(nodes(r.members))) }, err
}

func (s *site) slowDisks(r *round, random *rand.Rand) (func() error, error) {
	hosts, delay := pick(r.members, random), []time.Duration{200 * time.Millisecond, 1500 * time.Millisecond, time.Hour}[random.IntN(3)]
	say("syncs of %v take %s", hosts, delay)
	return r.onEach(hosts, slow, func(h *host) (func() error, error) {
		h.syncs.Inject(delay, 0)
		return func() error { h.syncs.Heal(); return nil }, nil
	})
}

func (s *site) fillDisks(r *round, random *rand.Rand) (func() error, error) {
	hosts := pick(r.members, random)
	say("full disks on %v", hosts)
	if s.disk {
		return r.onEach(hosts, full, (*host).FillExt4)
	}
	return r.onEach(hosts, full, (*host).Fill)
}

func (s *site) breakBucket(_ *round, random *rand.Rand) (func() error, error) {
	if random.IntN(2) == 0 {
		say("the S3 server hangs")
		return func() error { return s.bucket.process.Signal(syscall.SIGCONT) }, s.bucket.process.Signal(syscall.SIGSTOP)
	}
	say("the S3 server is down")
	s.bucket.kill()
	return s.bucket.start, nil
}

// loseDisk ends with the runbook's remedy.
func (s *site) loseDisk(r *round, _ *rand.Rand) (func() error, error) {
	h, id := r.victim, r.victim.ID()
	say("%s loses its disk", h)
	r.blame(h, joining)
	return func() error {
		if r.operation == restore {
			return s.replaceAfterRestore(r, h)
		}
		return s.replace(h, id)
	}, h.wipe("data")
}

// No client reads this key, so only the member itself can notice that its value is wrong.
const coldKey, coldValue = "/cold", "a-value-that-no-client-reads"

// corrupt changes a running member's files. It spares the last WAL segment, whose loss is that of the disk.
func (s *site) corrupt(r *round, random *rand.Rand) (func() error, error) {
	h, kind := pick(r.restartable(), random)[0], random.IntN(3)
	r.blame(h, corrupt)
	file := filepath.Join(h.Data(), "member/snap/db")
	segments, _ := filepath.Glob(filepath.Join(h.Data(), "member/wal/*.wal"))
	if kind == 0 && len(segments) > 2 {
		file = segments[len(segments)-3]
	}
	// The round's other half may remove or replace the file at any time.
	heal := func() error { return nil }
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return heal, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(f)
	if err != nil || len(content) < 4096 {
		return heal, err
	}
	changes := map[int]int{} // lengths by offset
	if kind == 1 {
		for at, next := 0, 0; next >= 0; at += next + 1 {
			if next = bytes.Index(content[at:], []byte(coldValue)); next >= 0 {
				changes[at+next] = 1
			}
		}
	} else {
		for range 8 {
			changes[random.IntN(len(content)/4096)*4096] = 4096
		}
	}
	say("%d corrupt places in %s of %s", len(changes), filepath.Base(file), h)
	return heal, overwrite(f, changes, random)
}

func overwrite(f *os.File, changes map[int]int, random *rand.Rand) error {
	for offset, length := range changes {
		garbage := make([]byte, length)
		for i := range garbage {
			garbage[i] = byte(128 + random.IntN(128))
		}
		if _, err := f.WriteAt(garbage, int64(offset)); err != nil {
			return err
		}
	}
	return nil
}
