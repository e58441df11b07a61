package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// These findings describe the past hours, and so outlast a round.
var lastingFindings = []string{"leader-unstable", "repair-declined"}

// recover waits until the cluster is healthy again. It helps only in ways that the guides ask of an operator.
func (s *site) recover(r *round) error {
	if slices.Contains(r.faults, corruption) {
		if _, err := s.insist("kedgectl", "scrub", "--cluster"); err != nil {
			return err
		}
	}
	started := time.Now()
	err := s.until("a healthy cluster", patience, func() error {
		status, err := s.status()
		for _, f := range status.Findings {
			if !slices.Contains(lastingFindings, f.Kind) {
				return fmt.Errorf("status says %s", status)
			}
		}
		voters := slices.DeleteFunc(status.Members, func(m reportedMember) bool { return m.Role != "leader" && m.Role != "follower" })
		if len(voters) != len(s.members()) {
			return errors.Join(fmt.Errorf("%d of %d members are voters", len(voters), len(s.members())), err)
		}
		return s.cluster.WaitReady(s.ctx)
	})
	if err != nil {
		return err
	}
	say("healthy after %.0f s", time.Since(started).Seconds())
	// A member makes only three repairs a day until this directory is moved.
	for _, h := range s.members() {
		log, _ := os.ReadFile(filepath.Join(h.Data(), "damaged/repairs.log"))
		s.counts.add("repairs", strings.Count(string(log), "finished"))
		err = errors.Join(err, os.RemoveAll(filepath.Join(h.Data(), "damaged")))
	}
	return errors.Join(err, s.clients.kubernetes.checkCache(), s.noteLineage())
}

// verify compares the members with each other and with their backups. It returns the revision that the members agreed on.
func (s *site) verify() (int64, error) {
	_, revision, err := s.cluster.SameHash(s.ctx, time.Minute)
	if err != nil {
		return 0, err
	}
	return revision, s.until("a restore to the live hash", time.Minute, func() error { return s.compareBackup(revision - 1000) })
}

// checkDistance measures the round trips between the members.
func (s *site) checkDistance() error {
	var times []time.Duration
	members := s.members()
	for i := range 5 * len(members) {
		took, err := s.network.RoundTrip(members[i%len(members)].Node, members[(i+1)%len(members)].Node)
		if err != nil {
			return err
		}
		times = append(times, took.Round(10*time.Microsecond))
	}
	slices.Sort(times)
	say("round trips between members take at least %s, with a median of %s", times[0], times[len(times)/2])
	if times[0] < roundTrip {
		return fmt.Errorf("the members are less than %s apart", roundTrip)
	}
	return nil
}

// compareBackup restores the last backup with its archive, which must reach a revision.
func (s *site) compareBackup(atLeast int64) error {
	directory := filepath.Join(s.scratch, "restored")
	defer os.RemoveAll(directory)
	if _, err := s.utl("snapshot", "restore", s.bucket.url(), "--identity=prod/backup-key.txt", "--lineage="+s.lineage, "--data-dir="+directory); err != nil {
		return err
	}
	out, err := s.utl("hashkv", filepath.Join(directory, "member/snap/db"), "-w", "json")
	var restored struct {
		Hash                          uint32
		HashRevision, CompactRevision int64
	}
	if err := errors.Join(err, json.Unmarshal([]byte(out), &restored)); err != nil {
		return err
	}
	if restored.HashRevision < atLeast {
		return fmt.Errorf("the archive ends at revision %d, before %d", restored.HashRevision, atLeast)
	}
	live, err := pb.NewMaintenanceClient(s.members()[0].Conn()).HashKV(s.ctx, &pb.HashKVRequest{Revision: restored.HashRevision})
	if err != nil {
		return err
	}
	if live.CompactRevision != restored.CompactRevision {
		return fmt.Errorf("the cluster is compacted at revision %d, and the archive at %d", live.CompactRevision, restored.CompactRevision)
	}
	s.counts.add("restores that were compared with the live hash", 1)
	if live.Hash != restored.Hash {
		s.failures.add("revision %d has the hash %d in the cluster, but %d in its backup", restored.HashRevision, live.Hash, restored.Hash)
	}
	return nil
}

func (s *site) finish() error {
	exports := s.counts.get(traceExports)
	if err := s.until("a trace", time.Minute, func() error {
		if s.counts.get(traceExports) == exports {
			return errors.New("the collector gets none")
		}
		return nil
	}); err != nil {
		return err
	}
	s.clients.stopLoad()
	_, revision, err := s.cluster.SameHash(s.ctx, time.Minute)
	if err != nil {
		return err
	}
	s.clients.history.WaitWatches(revision, time.Minute)
	s.clients.stopWatches()
	s.clients.check(revision)
	return errors.Join(s.until("a restore of the last write", time.Minute, func() error { return s.compareBackup(revision) }),
		s.checkLineages(), s.checkAuditLogs(), s.checkRounds())
}

// checkLineages expects no lineage that the operator has not started. One would make a restore ambiguous.
func (s *site) checkLineages() error {
	out, err := s.utl("backup", "list", s.bucket.url(), "-w", "json")
	var list struct{ Lineages []struct{ ID, Origin string } }
	if err := errors.Join(err, json.Unmarshal([]byte(out), &list)); err != nil {
		return err
	}
	if restores := s.counts.get("rounds with restore"); len(list.Lineages) != 1+restores {
		return fmt.Errorf("after %d restores, the bucket has the lineages %v", restores, list.Lineages)
	}
	return nil
}

// checkAuditLogs expects each member to record a write of its own, with its user.
func (s *site) checkAuditLogs() (err error) {
	for _, h := range s.members() {
		err = errors.Join(err, s.until("the audit log of "+h.Name, 20*time.Second, func() error {
			if _, err := pb.NewKVClient(h.Conn()).Put(s.ctx, &pb.PutRequest{Key: []byte("/audited")}); err != nil {
				return err
			}
			log, err := os.ReadFile(h.file("audit.log"))
			for line := range strings.Lines(string(log)) {
				if strings.Contains(line, "/audited") && strings.Contains(line, `"user":"root"`) {
					return nil
				}
			}
			return errors.Join(errors.New("it lacks a write"), err)
		}))
	}
	return err
}
