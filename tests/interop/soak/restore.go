package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/history"
)

var (
	restoredRevision  = regexp.MustCompile(`Restored revision (\d+)`)
	continuedRevision = regexp.MustCompile(`Revisions continue at (\d+)`)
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
	out, err := s.insist("kedgeutl", arguments...)
	if err != nil {
		return err
	}
	revision, bumped := numberIn(out, restoredRevision), numberIn(out, continuedRevision)
	dropped := past.Dropped(revision)
	say("restored revision %d on %s, which drops %d acknowledged writes", revision, first, dropped)
	s.counts.add("acknowledged writes that restores dropped", dropped)
	switch {
	case revision < before || (r.toTime && revision >= after):
		s.failures.add("%s: the writes at %s have revisions %d and %d, but the restore says: %s", r, point, before, after, out)
	case dropped > 0 && !r.toTime && !strings.Contains(out, "leaves out the later writes") && !r.affects(first):
		s.failures.add("%s: the restore drops %d acknowledged writes without a warning: %s", r, dropped, out)
	}
	for attempt := 1; ; attempt++ {
		overtaken, err := s.startRestored(r, first, members)
		if err != nil {
			return err
		}
		if !overtaken {
			break
		}
		if attempt > 1 || len(r.faults) == 0 {
			return errors.New("the restore was overtaken without a fault")
		}
		say("the other members have elected a leader, so the restore is repeated")
		r.faulty.Wait()
		for _, h := range members {
			h.stop()
		}
		if out, err = s.insist("kedgeutl", arguments...); err != nil {
			return err
		}
		revision, bumped = numberIn(out, restoredRevision), numberIn(out, continuedRevision)
	}
	rows, err := s.readAll(first, bumped)
	if err != nil {
		return err
	}
	return errors.Join(past.CheckRestored(revision, rows), s.clients.start(bumped, rows))
}

// startRestored starts the members in the runbook's order, and waits until the cluster is healthy or has overtaken the restore.
func (s *site) startRestored(r *round, first *host, members []*host) (overtaken bool, err error) {
	for _, h := range members {
		r.blame(h, joining)
		r.blame(h, restoring)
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
	err = s.until("the members to join the restored one", patience, func() error {
		for _, h := range members {
			h.start()
		}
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
