package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// agingSettings leave the periods long, because the clock jumps. What is counted in entries or bytes is small.
const agingSettings = `
  audit-log-max: 1MiB
  backup-schedule: "@daily"
  backup-log: 1s
  backup-keep: last=3,daily=3,weekly=4,monthly=6,yearly=2,wal=90d
  snapshot-count: 10
  snapshot-catchup-entries: 10
  log-outputs: [stderr, /HOME/server.log]
  enable-log-rotation: true
  log-rotation-config-json: '{"maxsize": 1, "maxbackups": 3, "compress": true}'
`

// rings are the names in RING_WRAPS_IF (base/rings.h).
var rings = []string{"the timeline", "watch events", "creations and deletions", "health stats", "health events", "database sizes",
	"client certificates", "key groups", "the authors of revisions", "clients"}

// shortestDay is for the rings that count real seconds.
const shortestDay = 1200 * time.Millisecond

// age repeats the same month, without faults, so that any difference between two years is a growth.
func (s *site) age() error {
	s.started = time.Now()
	months := 12 * s.years
	for month := 1; month <= months; month++ {
		if err := s.passMonth(month); err != nil {
			return fmt.Errorf("month %d: %w", month, err)
		}
		if month%12 == 0 {
			say("year %d is over; the heaps have %.0f KB", month/12, s.samples[month-1].values[0])
		}
		if month == months/2 {
			s.checkWrapped()
		}
	}
	s.counts.add("backups", s.logged("took a backup"))
	s.counts.add("compactions, on all members", s.logged("finished scheduled compaction"))
	_, revision, err := s.cluster.SameHash(s.ctx, time.Minute)
	if err != nil {
		return err
	}
	return errors.Join(s.until("a restore of the last write", time.Minute, func() error { return s.compareBackup(revision) }),
		s.checkLineages(), s.checkAuditLogs(), checkResources(s.samples, func(r resource) tolerance { return r.aging }))
}

// passMonth has one busy day and two quiet ones. The heap is taken on the last, when nothing of the busy day is in use any more.
func (s *site) passMonth(month int) error {
	members := s.members()
	beginSample(members)
	for day, work := range []func(context.Context, *host, string) error{churn, trickle, trickle} {
		for _, h := range members {
			h.heap.reset()
		}
		if err := s.passDay(s.started.AddDate(0, month, day), members[(month+day)%len(members)], work); err != nil {
			return err
		}
	}
	if err := errors.Join(s.checkFindings(), s.takeSample(members, 0)); err != nil {
		return err
	}
	if month%4 != 0 {
		return nil
	}
	if err := s.renew(nil); err != nil {
		return err
	}
	return s.cluster.WaitReady(s.ctx)
}

// passDay jumps to the day, works through one member under a new key prefix, and waits for the scheduled backup.
func (s *site) passDay(day time.Time, h *host, work func(context.Context, *host, string) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, 2*time.Minute)
	defer cancel()
	began, backups := time.Now(), s.logged("took a backup")
	s.clock.jumpTo(day)
	if err := work(ctx, h, "/"+day.Format(time.DateOnly)+"/"); err != nil {
		return err
	}
	for s.logged("took a backup") == backups {
		if s.sleep(100 * time.Millisecond); ctx.Err() != nil {
			return errors.New("no member takes the scheduled backup")
		}
	}
	// More backups lift a small leak above the buffers that grow once, by up to 40 KB each.
	// The scheduled backup may still be running its retention.
	for range 2 {
		if _, err := s.ctl("backup", "now", "--wait"); err != nil {
			return err
		}
	}
	s.sleep(shortestDay - time.Since(began))
	return nil
}

// trickle writes enough small entries for a checkpoint to pass the large ones.
func trickle(ctx context.Context, h *host, prefix string) error {
	for range 12 {
		if _, err := pb.NewKVClient(h.Conn()).Put(ctx, &pb.PutRequest{Key: []byte("/date"), Value: []byte(prefix)}); err != nil {
			return err
		}
	}
	return nil
}

// churn uses a new connection, lease, watch and keys, and leaves none of them behind.
func churn(ctx context.Context, h *host, prefix string) error {
	conn, err := h.Dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	leases := pb.NewLeaseClient(conn)
	lease, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
	if err != nil {
		return err
	}
	watch, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~"), StartRevision: lease.Header.Revision + 1}
	if err := watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return err
	}
	const transactions, puts = 10, 100 // enough to wrap the ring of creations and deletions in three years
	for i := range transactions {
		txn := &pb.TxnRequest{}
		for k := range puts {
			put := &pb.PutRequest{Key: fmt.Appendf(nil, "%s%d/%02d", prefix, i, k), Value: []byte("value"), Lease: lease.ID}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		if _, err := pb.NewKVClient(conn).Txn(ctx, txn); err != nil {
			return err
		}
	}
	if _, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: lease.ID}); err != nil { // a follower calls the leader
		return err
	}
	revoked, err := leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID})
	if err != nil {
		return err
	}
	for events := 0; events < 2*transactions*puts; {
		response, err := watch.Recv()
		if err != nil {
			return fmt.Errorf("after %d watch events: %w", events, err)
		}
		events += len(response.Events)
	}
	_, err = pb.NewKVClient(conn).Compact(ctx, &pb.CompactionRequest{Revision: revoked.Header.Revision, Physical: true})
	return err
}

// checkFindings expects an old cluster to be as healthy as a new one.
func (s *site) checkFindings() error {
	return s.until("a healthy cluster", time.Minute, func() error {
		status, err := s.status()
		if slices.ContainsFunc(status.Findings, func(f finding) bool { return !slices.Contains(lastingFindings, f.Kind) }) {
			return fmt.Errorf("status says %s", status)
		}
		return err
	})
}

// checkWrapped expects every ring to be full, and every log to have dropped its oldest file.
func (s *site) checkWrapped() {
	for _, h := range s.members() {
		for _, ring := range rings {
			if h.log.messages["the ring of "+ring+" has wrapped"] == 0 {
				s.failures.add("on %s, the ring of %s has not wrapped", h, ring)
			}
		}
		if rotated, _ := filepath.Glob(h.file("server-*.log*")); len(rotated) < 3 {
			s.failures.add("%s has rotated its server log only %d times", h, len(rotated))
		}
		if _, err := os.Stat(h.file("audit.log.1")); err != nil {
			s.failures.add("%s has not rotated its audit log", h)
		}
		if first, _ := filepath.Glob(h.file("data/member/wal/0000000000000000-*.wal")); len(first) > 0 {
			s.failures.add("%s still has its first WAL segment", h)
		}
	}
}
