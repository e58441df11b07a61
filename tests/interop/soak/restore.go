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
	arguments := []string{"restore", "--config-file=" + first.Config, "--identity=prod/backup-key.txt", "--lineage=" + s.lineage}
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
	first.start()
	if err := s.until("the restored member", patience, func() error { return first.WaitReady(s.ctx, time.Second) }); err != nil {
		return err
	}
	if err := s.joinRestored(r, members); err != nil {
		return err
	}
	rows, err := s.readAll(first, bumped)
	if err != nil {
		return err
	}
	return errors.Join(past.CheckRestored(revision, rows), s.clients.start(bumped, rows))
}

// joinRestored starts the members until the cluster is healthy. One that cannot reach the restored quorum stops, and the runbook
// says to start it again.
func (s *site) joinRestored(r *round, members []*host) error {
	for _, h := range members {
		r.blame(h, joining)
		if slices.Contains(r.faults, crash) || slices.Contains(r.faults, partition) {
			r.blame(h, removed)
		}
	}
	return s.until("the members to join the restored one", patience, func() error {
		for _, h := range members {
			h.start()
		}
		_, err := s.ctl("status", "--wait", "--wait-timeout=30s")
		return err
	})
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
