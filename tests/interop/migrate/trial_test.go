package migrate

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/history"
	"kedge/tests/interop/member"
)

// versionRounds is long enough for a leader to check the members' versions twice.
const versionRounds = 9 * time.Second

// killed is the position of the member that stopOrKill kills.
const killed = 1

// trial is a three-member cluster with mutual TLS and authentication that starts
// on an older etcd and is under load until the test ends.
type trial struct {
	*bed
	c       *cluster.Cluster
	origin  string // the etcd that the cluster started on
	version string // its minor version, such as 3.6
	load    *history.Load
	checked int64 // the revision of the last hash comparison
}

// forOlderVersions runs a scenario from etcd 3.5 and 3.6, and then checks the history
// of everything that the clients were told.
func forOlderVersions(t *testing.T, scenario func(*trial)) {
	t.Parallel()
	for _, version := range []string{"3.5", "3.6"} {
		t.Run(version, func(t *testing.T) {
			r := newTrial(t, version)
			ctx, stopWatches := context.WithCancel(r.ctx)
			defer stopWatches()
			r.load.History.StartWatch(ctx, r.c, history.WatchKind{Name: "staying", Stay: true, Previous: true}, 2, 0)
			r.load.History.StartWatch(ctx, r.c, history.WatchKind{Name: "moving"}, 2, 0)
			r.load.Start(ctx, ctx, 1)
			defer r.load.Stop()
			r.step("started on etcd")
			scenario(r)
			r.checkHistory(stopWatches)
		})
	}
}

func newTrial(t *testing.T, version string) *trial {
	b := newBed(t)
	r := &trial{bed: b, version: version, origin: b.old("etcd" + strings.ReplaceAll(version, ".", ""))}
	var err error
	r.c, err = cluster.New(b.ctx, cluster.Options{Parent: b.folder, Programs: []string{r.origin, r.origin, r.origin}, TLS: true,
		Flags: []string{"--snapshot-count=100", "--bcrypt-cost=4"}})
	b.check(err)
	t.Cleanup(r.c.Close)
	r.enableAuthentication()
	r.waitForClusterVersion(version)
	r.load = &history.Load{Cluster: r.c, History: history.New(), Clients: 3, Think: 80 * time.Millisecond, Keys: 8, Timeout: 3 * time.Second}
	r.load.Past.Store(50)
	return r
}

func (r *trial) enableAuthentication() {
	auth := pb.NewAuthClient(r.c.Any().Conn())
	must := func(_ any, err error) { r.check(err) }
	for _, name := range []string{"root", "reader"} {
		must(auth.UserAdd(r.ctx, &pb.AuthUserAddRequest{Name: name, Password: password}))
		must(auth.RoleAdd(r.ctx, &pb.AuthRoleAddRequest{Name: name}))
		must(auth.UserGrantRole(r.ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	must(auth.RoleGrantPermission(r.ctx, &pb.AuthRoleGrantPermissionRequest{Name: "reader",
		Perm: &authpb.Permission{Key: []byte("k"), RangeEnd: []byte("l")}}))
	must(auth.AuthEnable(r.ctx, &pb.AuthEnableRequest{}))
}

// eventually retries a check, because any request can meet an election.
func (r *trial) eventually(what string, check func() error) {
	r.t.Helper()
	deadline := time.Now().Add(cluster.StartLimit)
	for err := check(); err != nil; err = check() {
		r.check(r.c.Dead())
		if time.Now().After(deadline) || r.ctx.Err() != nil {
			r.t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// step checks the cluster after a change: every member acknowledges a write and
// enforces permissions, and all have the same hash and the expected cluster version.
func (r *trial) step(format string, arguments ...any) {
	r.t.Helper()
	r.check(r.c.WaitReady(r.ctx))
	r.load.NextEpoch()
	for _, n := range r.c.Serving() {
		_, err := r.load.Probe(r.ctx, func() []*cluster.Node { return []*cluster.Node{n} }, time.Now(), cluster.StartLimit)
		r.check(err)
		r.eventually("permissions on "+n.Name, func() error { return r.checkPermissions(n) })
	}
	hash, revision, err := r.c.SameHash(r.ctx, 30*time.Second)
	r.check(err)
	if revision <= r.checked {
		r.t.Fatalf("the revision went from %d to %d", r.checked, revision)
	}
	r.checked = revision
	r.waitForClusterVersion(r.version)
	r.check(r.c.Dead())
	r.t.Logf("%s: hash %d at revision %d", fmt.Sprintf(format, arguments...), hash, revision)
}

func (r *trial) checkPermissions(n *cluster.Node) error {
	reader, err := login(r.ctx, n, "reader")
	if err != nil {
		return err
	}
	kv := pb.NewKVClient(n.Conn())
	if _, err := kv.Range(reader, &pb.RangeRequest{Key: []byte("k")}); err != nil {
		return err
	}
	if _, err := kv.Range(reader, &pb.RangeRequest{Key: []byte("x")}); status.Code(err) != codes.PermissionDenied {
		return fmt.Errorf("a read without permission returned %v", err)
	}
	return nil
}

func (r *trial) waitForClusterVersion(version string) {
	r.t.Helper()
	for _, n := range r.c.Serving() {
		r.eventually("cluster version of "+n.Name, func() error {
			if got := n.ClusterVersion(r.ctx); got != version+".0" {
				return fmt.Errorf("it is %q, not %s", got, version)
			}
			return nil
		})
	}
}

// roll restarts one member after another with a program. It calls stop to end each.
func (r *trial) roll(program string, stop func(*cluster.Node)) {
	r.t.Helper()
	for _, n := range r.c.Nodes() {
		stop(n)
		r.restart(n, program)
		r.step("%s runs %s", n, filepath.Base(program))
	}
}

// stopOrKill ends one member of the three with SIGKILL, and the others with SIGTERM.
func (r *trial) stopOrKill(n *cluster.Node) {
	if n == r.c.Nodes()[killed] {
		n.Kill()
	} else {
		n.Stop()
	}
}

func (r *trial) stopAndExport(n *cluster.Node) {
	r.stopOrKill(n)
	r.export(n)
}

// lead makes a member the leader.
func (r *trial) lead(n *cluster.Node) {
	r.t.Helper()
	r.eventually("move the leader to "+n.Name, func() error {
		leader, _, err := r.c.Leader(r.ctx)
		if err != nil || leader == n {
			return err
		}
		ctx, cancel := context.WithTimeout(r.ctx, 5*time.Second)
		defer cancel()
		_, err = pb.NewMaintenanceClient(leader.Conn()).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: n.ID()})
		return fmt.Errorf("%s leads (MoveLeader: %v)", leader, err)
	})
}

func (r *trial) kedgectl(arguments ...string) (string, error) {
	return member.Run(r.ctx, r.folder, filepath.Join(r.beside, "kedgectl"), append(r.c.Nodes()[0].CtlFlags(), arguments...)...)
}

// checkHistory fails if an acknowledged write is missing or an answer was not linearizable.
func (r *trial) checkHistory(stopWatches func()) {
	r.load.Stop()
	r.step("the load has stopped")
	h := r.load.History
	h.WaitWatches(r.checked, time.Minute)
	stopWatches()
	h.WaitWatchesEnd()
	verdict := h.Check(r.checked, true)
	for _, failure := range verdict.Failures {
		r.t.Error(failure)
	}
	r.t.Logf("%d operations (%d without an answer) and %d revisions were checked", verdict.Operations, verdict.Unknown, verdict.Revisions)
}
