package main

import (
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// compactionInterval is kube-apiserver's. It must exceed the time for which a round holds a watch back.
const compactionInterval = 90 * time.Second

// limitHistory compacts what kube-apiserver should have compacted by now. kube-apiserver skips an interval after each restart and each
// failed attempt. A database file does not shrink, so disk use would otherwise measure only the longest gap between compactions.
func (s *site) limitHistory() error {
	var overdue int64
	for _, sample := range s.samples {
		if time.Since(s.started)-sample.elapsed > 2*compactionInterval {
			overdue = sample.revision
		}
	}
	if overdue == 0 {
		return nil
	}
	return s.until("a compaction", time.Minute, func() error {
		_, err := pb.NewKVClient(s.members()[0].Conn()).Compact(s.ctx, &pb.CompactionRequest{Revision: overdue})
		if errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
			return nil
		}
		if err == nil {
			s.counts.add("compactions that kube-apiserver had missed", 1)
		}
		return err
	})
}
