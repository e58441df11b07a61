package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A follower that forwards one renewal at a time cannot renew this many leases within their TTL.
const (
	heldLeases = 3000
	heldTTL    = 10 * time.Second
	grantBatch = 100
)

// holder keeps the leases with the IDs 1 to heldLeases alive, also across restores. It renews them through every member, so no fault
// excuses an expiry: a leader that can revoke a lease also gets its renewals.
type holder struct {
	site    *site
	granted atomic.Int64
	expired sync.Once
}

func (s *site) startHolder() error {
	s.holder = &holder{site: s}
	go every(s.ctx, heldTTL/3, func() {
		for _, h := range s.members() {
			go s.holder.renew(h) // faults make some fail
		}
	})
	for granted := int64(0); granted < heldLeases; granted = s.holder.granted.Add(grantBatch) {
		var results [grantBatch]error
		var granting sync.WaitGroup
		for i := range results {
			granting.Go(func() { results[i] = s.holder.grant(granted + int64(i) + 1) })
		}
		granting.Wait()
		if err := errors.Join(results[:]...); err != nil {
			return fmt.Errorf("cannot grant the leases: %s", oneLine(err.Error()))
		}
	}
	return nil
}

func (l *holder) grant(id int64) error {
	ctx, conn := l.site.ctx, l.site.members()[0].Conn()
	_, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: int64(heldTTL.Seconds())})
	if err == nil {
		_, err = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, "/held/", id), Lease: id})
	}
	return err
}

// renew sends all renewals on one stream, as the Go client does.
func (l *holder) renew(h *host) error {
	ctx, cancel := context.WithTimeout(l.site.ctx, heldTTL)
	defer cancel()
	stream, err := pb.NewLeaseClient(h.Conn()).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	count := l.granted.Load()
	go func() {
		for id := range count {
			if stream.Send(&pb.LeaseKeepAliveRequest{ID: id + 1}) != nil {
				return // Recv gets the reason
			}
		}
	}()
	for renewed := range count {
		response, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("after %d renewals: %w", renewed, err)
		}
		if response.TTL <= 0 {
			l.expired.Do(func() {
				l.site.failures.add("%s says that lease %x has expired, although it was renewed", h, response.ID)
			})
		}
	}
	l.site.counts.add("renewals of held leases", int(count))
	return nil
}

// check expects that any one member of a healthy cluster would be enough to keep the leases.
func (l *holder) check() {
	for _, h := range l.site.members() {
		if err := l.renew(h); err != nil {
			l.site.failures.add("%s does not renew %d leases within their TTL: %v", h, heldLeases, err)
		}
	}
}
