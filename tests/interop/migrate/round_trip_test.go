package migrate

import (
	"fmt"
	"maps"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/cluster"
)

// TestRoundTrip moves a cluster to kedge, restarts it, and moves it back to the
// etcd binary that it came from.
func TestRoundTrip(t *testing.T) {
	forOlderVersions(t, func(r *trial) {
		r.roll(r.kedge, (*cluster.Node).Stop)
		time.Sleep(versionRounds)
		r.step("kedge has kept the cluster version")
		r.roll(r.kedge, (*cluster.Node).Stop)
		r.restartAll()
		r.addAndRemoveLearner()
		r.roll(r.origin, r.stopAndExport)
		r.sameMembers()
		r.restartAll()
	})
}

// addAndRemoveLearner changes the membership, which etcd 3.5 reads from .snap files
// and not from the database.
func (r *trial) addAndRemoveLearner() {
	n, err := r.c.AddLearner(r.ctx, r.kedge)
	r.check(err)
	r.eventually("start of "+n.Name, func() error {
		_, err := pb.NewKVClient(n.Conn()).Range(r.ctx, &pb.RangeRequest{Key: []byte("k"), Serializable: true})
		return err
	})
	r.check(r.c.Remove(r.ctx, n))
	r.step("the learner %s was added and removed", n)
}

func (r *trial) restartAll() {
	for _, n := range r.c.Nodes() {
		n.Kill()
	}
	for _, n := range r.c.Nodes() {
		r.check(n.Start())
	}
	r.step("all members were killed and restarted")
}

// TestRoundTripWithoutExport starts etcd on the directory of a kedge member with
// --etcd-readable=always, both after SIGTERM and after SIGKILL.
func TestRoundTripWithoutExport(t *testing.T) {
	forOlderVersions(t, func(r *trial) {
		r.roll(r.kedge+" --etcd-readable=always", (*cluster.Node).Stop)
		time.Sleep(versionRounds)
		r.addAndRemoveLearner()
		r.roll(r.origin, r.stopOrKill)
		r.sameMembers()
		r.restartAll()
	})
}

// TestMembersJoinInBothDirections replaces every member with a kedge learner, and
// then every kedge member with an etcd learner. Each etcd learner starts from a
// kedge leader's snapshot, which lists removed members.
func TestMembersJoinInBothDirections(t *testing.T) {
	forOlderVersions(t, func(r *trial) {
		kedge := r.kedgeWithShortLog()
		for _, program := range []string{kedge, r.origin} {
			r.turnOverLog()
			leaving := r.c.Nodes()
			for _, old := range leaving {
				r.lead(leaving[len(leaving)-1])
				n, err := r.c.AddLearner(r.ctx, program)
				r.check(err)
				r.promote(n)
				r.step("%s joined with %s", n, program)
				if program == r.origin {
					r.expectSnapshots(n, 1)
				}
				r.lead(n)
				r.check(r.c.Remove(r.ctx, old))
				r.step("%s was removed", old)
			}
		}
		r.restartAll()
	})
}

// TestKedgeLeaderSendsSnapshots lets an etcd member fall behind a kedge leader's
// log. The second time, only the snapshot tells it that a member was removed.
func TestKedgeLeaderSendsSnapshots(t *testing.T) {
	forOlderVersions(t, func(r *trial) {
		kedge := r.kedgeWithShortLog()
		nodes := r.c.Nodes()
		behind := nodes[2]
		for _, n := range nodes[:2] {
			n.Stop()
			r.restart(n, kedge)
			r.step("%s runs kedge", n)
		}
		extra, err := r.c.AddLearner(r.ctx, kedge)
		r.check(err)
		r.promote(extra)
		r.lead(nodes[0])
		for _, remove := range []bool{false, true} {
			behind.Stop()
			received := behind.Count(snapshotApplied)
			if remove {
				r.check(r.c.Remove(r.ctx, extra))
			}
			r.turnOverLog()
			r.restart(behind, r.origin)
			r.step("%s caught up", behind)
			r.expectSnapshots(behind, received+1)
			r.sameMembers()
		}
		behind.Kill()
		r.restart(behind, r.origin)
		r.lead(behind)
		r.step("%s restarted from the snapshot and leads", behind)
		r.sameMembers()
	})
}

// promote asks the leader. An etcd follower forwards a promotion with the caller's
// token only, so it times out for a client that has just a certificate.
func (r *trial) promote(n *cluster.Node) {
	r.t.Helper()
	r.eventually("promote "+n.Name, func() error {
		learner, err := n.Status(r.ctx)
		if err != nil || !learner.IsLearner {
			return err
		}
		leader, _, err := r.c.Leader(r.ctx)
		if err == nil {
			_, err = pb.NewClusterClient(leader.Conn()).MemberPromote(r.ctx, &pb.MemberPromoteRequest{ID: n.ID()})
		}
		return err
	})
	r.check(r.c.Promote(r.ctx, n))
}

// kedgeWithShortLog keeps so few entries that a member needs a snapshot after turnOverLog.
func (r *trial) kedgeWithShortLog() string {
	return "env KEDGE_TEST_WAL_SEGMENT_BYTES=65536 " + r.kedge + " --max-wals=1 --snapshot-catchup-entries=10"
}

func (r *trial) turnOverLog() { r.check(r.load.Fill(r.ctx, 600, 1000)) }

const snapshotApplied = `"msg":"applied snapshot"`

func (r *trial) expectSnapshots(n *cluster.Node, count int) {
	r.t.Helper()
	if applied := n.Count(snapshotApplied); applied < count {
		r.t.Fatalf("%s applied %d snapshots, expected at least %d", n, applied, count)
	}
}

// sameMembers compares each member's own member list with the members that run.
func (r *trial) sameMembers() {
	r.t.Helper()
	want := map[uint64]string{}
	for _, n := range r.c.Nodes() {
		want[n.ID()] = fmt.Sprint(n.Name, []string{n.PeerURL()}, []string{n.ClientURL()}, false)
	}
	for _, n := range r.c.Nodes() {
		list, err := pb.NewClusterClient(n.Conn()).MemberList(r.ctx, &pb.MemberListRequest{})
		r.check(err)
		got := map[uint64]string{}
		for _, m := range list.Members {
			got[m.ID] = fmt.Sprint(m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner)
		}
		if !maps.Equal(got, want) {
			r.t.Fatalf("%s lists %v, expected %v", n, got, want)
		}
	}
}

// TestFinishAndDowngrade ends the migration, which is refused while an older etcd
// runs. A cluster from 3.6 then goes back by etcd's downgrade procedure.
func TestFinishAndDowngrade(t *testing.T) {
	forOlderVersions(t, func(r *trial) {
		for i, n := range r.c.Nodes() {
			if i > 0 {
				if out, err := r.kedgectl("migrate", "finish"); err == nil {
					r.t.Fatalf("migrate finish succeeded while %s runs etcd %s: %s", n, r.version, out)
				}
			}
			n.Stop()
			r.restart(n, r.kedge)
			r.step("%s runs kedge", n)
		}
		_, err := r.kedgectl("migrate", "finish")
		r.check(err)
		from := r.version
		r.version = "3.7"
		r.step("the migration is finished")
		r.restartAll()
		if from != "3.6" {
			r.roll(r.etcd, r.stopAndExport)
			return
		}
		r.run(filepath.Join(r.official, "etcdctl"), append(r.c.Any().CtlFlags(), "--command-timeout=30s", "downgrade", "enable", "3.6")...)
		r.version = "3.6"
		r.step("the downgrade is enabled")
		r.roll(r.origin, func(n *cluster.Node) {
			// kedge converts its directory when it stops, so only a killed member needs an export.
			if r.stopOrKill(n); n == r.c.Nodes()[killed] {
				r.export(n)
			}
		})
		r.restartAll()
	})
}
