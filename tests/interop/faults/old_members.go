package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kedge/tests/interop/cluster"
)

// await polls a condition until the session's limit.
func (s *session) await(what string, condition func() bool) error {
	for deadline := time.Now().Add(s.options.limit); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) || s.ctx.Err() != nil {
			return fmt.Errorf("waited in vain for %s", what)
		}
	}
	return nil
}

// lead makes a member the leader.
func (s *session) lead(n *cluster.Node) error {
	return s.await(n.Name+" to lead", func() bool {
		leader, _, err := s.cluster.Leader(s.ctx)
		if err == nil && leader != n {
			ctx, cancel := context.WithTimeout(s.ctx, 3*s.options.election)
			defer cancel()
			_, _ = pb.NewMaintenanceClient(leader.Conn()).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: n.ID()})
		}
		return leader == n
	})
}

// delayedPause provokes the stale read of etcd#20418. A leader of etcd 3.5 or
// 3.6 matches heartbeat responses to ReadIndex requests by id, and a confirmed
// request releases all reads queued before it. If a follower repeats an id, a
// late response to the first request confirms the second, and with it the reads
// that the leader accepted after it was deposed.
func (s *session) delayedPause() error {
	nodes, relay := s.cluster.Nodes(), s.options.relay
	leader, asker, witness := nodes[0], nodes[1], nodes[2]
	if s.random.IntN(2) == 0 {
		asker, witness = witness, asker
	}
	if err := s.lead(leader); err != nil {
		return err
	}
	s.load.NextEpoch()
	defer relay.Heal()

	// The asker alone confirms its requests, and never hears the answers.
	responses := func(m *cluster.Message) bool {
		return (m.Type == cluster.ReadIndexResponse && m.To == asker.ID()) ||
			(m.Type == cluster.HeartbeatResponse && m.From == witness.ID() && m.ReadID != "")
	}
	relay.Hold(responses)
	if err := s.await("an answer to a ReadIndex request", func() bool { return len(relay.Held(cluster.ReadIndexResponse)) > 0 }); err != nil {
		return err
	}
	time.Sleep(200 * time.Millisecond) // a follower repeats a request after 500 ms
	relay.Hold(func(m *cluster.Message) bool {
		return responses(m) || (m.Type == cluster.ReadIndex && m.From == asker.ID())
	})
	if err := s.await("repeated ReadIndex requests", func() bool { return len(relay.Held(cluster.ReadIndex)) > 1 }); err != nil {
		return err
	}
	repeated := relay.Held(cluster.ReadIndex)

	// The others elect a leader and write. The old leader hears nothing of it.
	begun := time.Now()
	if err := leader.Pause(); err != nil {
		return err
	}
	relay.Hold(func(m *cluster.Message) bool { return m.To == leader.ID() })
	taken, err := s.load.Probe(s.ctx, s.cluster.Serving, begun, s.options.limit)
	s.figures.add(taken)
	time.Sleep(300 * time.Millisecond)
	if err := errors.Join(err, leader.Resume()); err != nil {
		return err
	}

	// Its clients' reads queue up first, then a repeated request, then the late responses with the same id.
	for _, request := range repeated {
		time.Sleep(s.options.election / 5)
		relay.Release(func(m *cluster.Message) bool { return m == request })
		relay.Release(func(m *cluster.Message) bool {
			return m.Type == cluster.HeartbeatResponse && m.From == witness.ID() && m.ReadID == request.ReadID
		})
	}
	time.Sleep(s.options.election / 5)
	relay.Heal()
	return s.settle()
}

// fixedRevisionTxn sends the last member, a kedge, a transaction that writes
// and reads at a future revision. Members of etcd 3.5 and 3.6 would apply the
// write if it reached the log (etcd#18667).
func (s *session) fixedRevisionTxn() error {
	nodes := s.cluster.Nodes()
	kedge := nodes[len(nodes)-1]
	err := s.await("the cluster version 3.5 or 3.6", func() bool {
		version := kedge.ClusterVersion(s.ctx)
		return strings.HasPrefix(version, "3.5.") || strings.HasPrefix(version, "3.6.")
	})
	if err != nil {
		return err
	}
	key := []byte("fixed-revision")
	_, refusal := pb.NewKVClient(kedge.Conn()).Txn(s.ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
		{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}},
		{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key, Revision: math.MaxInt64}}},
	}})
	if status.Code(refusal) != codes.FailedPrecondition {
		err = fmt.Errorf("the transaction was not refused before its proposal: %v", refusal)
	}
	time.Sleep(time.Second) // the load's writes follow it
	_, _, differs := s.cluster.SameHash(s.ctx, 5*time.Second)
	return errors.Join(err, differs)
}
