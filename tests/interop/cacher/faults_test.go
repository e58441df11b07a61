package cacher

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/cluster"
)

// faultTime is longer than an election, and than the 3 s that a read waits for the cache.
const faultTime = 4 * time.Second

type faults struct {
	cluster *cluster.Cluster
	network *cluster.Network
}

// A fault returns when it is over.
type fault struct {
	name     string
	ofLeader bool
	inject   func(faults, *cluster.Node) error
}

var allFaults = []fault{
	{"kill the leader", true, faults.kill},
	{"pause the leader", true, faults.pause},
	{"partition the leader", true, faults.partition},
	{"pause the leader and resume it in a partition", true, faults.resumeInPartition},
	{"partition a follower", false, faults.partition},
	{"kill a follower", false, faults.kill},
}

func (faults) kill(n *cluster.Node) error {
	n.Kill()
	time.Sleep(faultTime)
	return n.Start()
}

func (faults) pause(n *cluster.Node) error {
	err := n.Pause()
	time.Sleep(faultTime)
	return errors.Join(err, n.Resume())
}

// partition cuts the member off from its peers. The API servers still reach it.
func (f faults) partition(n *cluster.Node) error {
	err := f.cutOff(n)
	time.Sleep(faultTime)
	return errors.Join(err, f.network.Heal(f.cluster.Nodes()))
}

// resumeInPartition leaves a leader that has been replaced and cannot learn it from its peers.
func (f faults) resumeInPartition(n *cluster.Node) error {
	err := errors.Join(n.Pause(), f.cutOff(n))
	time.Sleep(faultTime)
	return errors.Join(err, n.Resume(), f.partition(n))
}

func (f faults) cutOff(n *cluster.Node) (err error) {
	for _, peer := range f.cluster.Nodes() {
		if peer != n {
			err = errors.Join(err, f.network.CutBoth(n, peer))
		}
	}
	return err
}

// makeLeader lets the seed decide which API servers lose their member.
func (f faults) makeLeader(ctx context.Context, n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		leader, _, err := f.cluster.Leader(ctx)
		if err != nil || leader == n {
			return err
		}
		// A transfer fails if an election interferes. The loop checks the outcome.
		call, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, _ = pb.NewMaintenanceClient(leader.Conn()).MoveLeader(call, &pb.MoveLeaderRequest{TargetID: n.ID()})
		cancel()
	}
}
