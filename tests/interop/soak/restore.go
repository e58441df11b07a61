package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/history"
)

var (
	restoredRevision  = regexp.MustCompile(`Restored revision (\d+)`)
	continuedRevision = regexp.MustCompile(`Revisions continue at (\d+)`)
	restoreAdvice     = regexp.MustCompile(`member/snap/db.*restore a backup with`)
)

// numberIn returns -1 if the pattern does not match.
func numberIn(text string, pattern *regexp.Regexp) int64 {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return -1
	}
	number, _ := strconv.ParseInt(match[1], 10, 64)
	return number
}

// restore brings the cluster back to a recent time, or to the last archived write.
func (s *site) restore(r *round) error {
	members, past := s.members(), s.clients.history
	first := members[slices.IndexFunc(members, func(h *host) bool { return h != r.victim })]
	arguments := []string{"restore", "--require-majority", "--config-file=" + first.Config, "--identity=prod/backup-key.txt",
		"--lineage=" + s.lineage}
	// The point lies before the round, whose fault may keep later writes out of the archive.
	point := r.started.Add(-calmTime / 2).Truncate(time.Second)
	before, after := past.Around(past.Now() - int64(time.Since(point)))
	if r.toTime {
		arguments = append(arguments, "--at="+point.UTC().Format(time.RFC3339))
	}
	s.clients.stopLoad()
	for _, h := range members {
		r.blame(h, stopped)
		h.stop()
	}
	s.clients.stopWatches()
	past.CutWatches()
	s.clients.check(past.Seen())
	for attempt := 1; ; attempt++ {
		out, err := s.insist("kedgeutl", arguments...)
		if err != nil {
			return err
		}
		revision, bumped := numberIn(out, restoredRevision), numberIn(out, continuedRevision)
		dropped := past.Dropped(revision)
		say("restored revision %d on %s (to a time: %t), which drops %d acknowledged writes", revision, first, r.toTime, dropped)
		switch {
		case revision < before || (r.toTime && revision >= after):
			s.failures.add("%s: the writes at %s have revisions %d and %d, but the restore says: %s", r, point, before, after, out)
		case dropped > 0 && !r.toTime && !strings.Contains(out, "leaves out the later writes"):
			s.failures.add("%s: the restore drops %d acknowledged writes without a warning: %s", r, dropped, out)
		}
		oldLog, err := os.ReadFile(first.Log())
		if err != nil {
			return err
		}
		stopWriting := s.writeEarly(r, first)
		overtaken, err := s.startRestored(r, first, members)
		early := stopWriting()
		switch {
		case err != nil && attempt == 1 && len(early) == 0 && r.lostOnlyCopy(first, len(oldLog)):
			say("the only copy of the restored data was corrupted before it served, so the restore is repeated")
		case err != nil:
			return err
		case !overtaken:
			r.restored.Store(true)
			s.counts.add("acknowledged writes that restores dropped", dropped)
			return s.resume(first, revision, bumped, early)
		case len(early) > 0:
			return fmt.Errorf("the restore was overtaken after it had acknowledged %d writes", len(early))
		case attempt > 1 || len(r.faults) == 0:
			return errors.New("the restore was overtaken without a fault")
		default:
			say("the other members have elected a leader, so the restore is repeated")
		}
		r.faulty.Wait()
		for _, h := range members {
			h.stop()
		}
	}
}

// lostOnlyCopy reports whether the round corrupted the restored database, and the member has asked for a restore because of that.
func (r *round) lostOnlyCopy(restored *host, logOffset int) bool {
	log, err := os.ReadFile(restored.Log())
	return err == nil && restoreAdvice.Match(log[logOffset:]) && r.blamed(func(h *host, c *cause) bool { return h == restored && c == corrupt })
}

const earlyKey = "/early"

// writeEarly is a client that does not wait for the end of the restore. stop returns the revisions of its acknowledged writes.
func (s *site) writeEarly(r *round, h *host) (stop func() []int64) {
	ctx, cancel := context.WithCancel(s.ctx)
	var revisions []int64
	var writing sync.WaitGroup
	writing.Go(func() {
		every(ctx, 20*time.Millisecond, func() {
			if response, err := pb.NewKVClient(h.Conn()).Put(ctx, &pb.PutRequest{Key: []byte(earlyKey)}); err == nil {
				revisions = append(revisions, response.Header.Revision)
				r.restored.Store(true)
			}
		})
	})
	return func() []int64 {
		cancel()
		writing.Wait()
		return revisions
	}
}

// resume checks the restored keys, and starts a new history, which must have the early writes.
func (s *site) resume(h *host, revision, bumped int64, early []int64) error {
	rows, err := s.readAll(h, bumped)
	if err != nil {
		return err
	}
	err = s.clients.history.CheckRestored(revision, rows)
	err = errors.Join(err, s.clients.start(bumped, rows))
	for _, written := range early {
		s.clients.history.AddForeignWrite(earlyKey, written)
	}
	s.counts.add("writes while members joined a restore", len(early))
	return err
}

// replaceAfterRestore replaces a member that lost its disk after it had joined the restored cluster. Before that, it needs no help.
func (s *site) replaceAfterRestore(r *round, h *host) error {
	var m listedMember
	err := s.until("the restored cluster", patience, func() (err error) {
		if !r.restored.Load() {
			return errors.New("it does not serve")
		}
		m, err = s.listed(h)
		return err
	})
	if err != nil || s.until(h.Name, 15*time.Second, func() error { return h.WaitReady(s.ctx, time.Second) }) == nil {
		return err
	}
	return s.replace(h, m.ID)
}

// startRestored starts the members in the runbook's order, and waits until the cluster is healthy or has overtaken the restore.
func (s *site) startRestored(r *round, first *host, members []*host) (overtaken bool, err error) {
	for _, h := range members {
		r.blame(h, joining)
	}
	first.start()
	err = s.until("the restored member", patience, func() error {
		if out, _ := s.ctl("status"); !strings.Contains(out, "was restored to revision") {
			return errors.New(out)
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	for _, h := range members {
		h.start()
	}
	err = s.until("the members to join the restored one", patience, func() error {
		out, err := s.ctl("status", "--wait", "--wait-timeout=30s")
		if overtaken = strings.Contains(out, "will not take effect"); overtaken {
			return nil
		}
		return err
	})
	return overtaken, err
}

func (s *site) readAll(h *host, revision int64) (rows []history.Row, err error) {
	err = s.until(fmt.Sprint("the keys at revision ", revision), patience, func() error {
		ctx, cancel := context.WithTimeout(s.ctx, 20*time.Second)
		defer cancel()
		response, err := pb.NewKVClient(h.Conn()).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
		rows = history.Rows(response.GetKvs())
		return err
	})
	return rows, err
}
