package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// outageLimit is how long writes through a member may fail before kedgectl status must name the cause.
const outageLimit = 5 * time.Second

// probes write through every member, and remember when that last worked.
type probes struct {
	mu     sync.Mutex
	served map[*host]time.Time
}

func (p *probes) send(ctx context.Context, h *host) {
	ctx, cancel := context.WithTimeout(ctx, outageLimit)
	defer cancel()
	_, err := pb.NewKVClient(h.Conn()).Put(ctx, &pb.PutRequest{Key: []byte("/probe/" + h.Name)})
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || p.served[h].IsZero() {
		p.served[h] = time.Now()
	}
}

// failing returns the hosts that have served no write after a time.
func (p *probes) failing(hosts []*host, since time.Time) []*host {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(hosts, func(h *host) bool { return p.served[h].IsZero() || p.served[h].After(since) })
}

func (s *site) watchOutages(ctx context.Context) {
	p := &probes{served: map[*host]time.Time{}}
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() {
		every(ctx, 500*time.Millisecond, func() {
			for _, h := range s.members() {
				sending.Go(func() { p.send(ctx, h) })
			}
		})
	})
	every(ctx, 2*time.Second, func() {
		since, r := time.Now().Add(-outageLimit), s.round.Load()
		if len(p.failing(s.members(), since)) == 0 {
			return
		}
		status, err := s.status()
		// The report may be right that all is well again, which the probes take a moment to notice.
		s.sleep(1500 * time.Millisecond)
		failing := p.failing(s.members(), since)
		if len(failing) == 0 || ctx.Err() != nil {
			return
		}
		// One outage can end and the next begin between two probes. Status gets the same time to name the second cause.
		if r != nil && !slices.ContainsFunc(failing, func(h *host) bool { return !r.hitAgain(h, since) }) {
			return
		}
		s.counts.add("checks of status while clients failed", 1)
		if err != nil && strings.Contains(err.Error(), "no member is reachable") && r != nil {
			return
		}
		if err != nil || r == nil || !r.isNamedBy(status, failing) {
			s.failures.add("writes through %v have failed for more than %s, but status does not name the cause: %s %v", failing, outageLimit, status, err)
		}
	})
}

func stopsAllWrites(f finding) bool { return f.Kind == "nospace-alarm" || f.Kind == "no-leader" }

// isNamedBy reports whether the status names, for each failing member, what the round did to it. If the round did
// nothing to it, the status must name what it did to another member. A note or the role of a learner explains a member
// that is stopping, starting or joining.
func (r *round) isNamedBy(status *report, failing []*host) bool {
	names := func(h *host, c *cause) bool {
		// A member has no name until it has joined.
		i := slices.IndexFunc(status.Members, func(m reportedMember) bool { return m.Name == h.Name })
		if i < 0 {
			i = slices.IndexFunc(status.Members, func(m reportedMember) bool { return m.Name == "" })
		}
		if i < 0 { // it is between its removal and its return
			return c == joining || c == removed
		}
		m := status.Members[i]
		mentions := func(text string) bool { return strings.Contains(text, h.Name) || strings.Contains(text, m.ID) }
		for _, f := range status.Findings {
			if slices.Contains(c.findings, f.Kind) && (len(f.Members) == 0 || slices.Contains(f.Members, m.ID) || mentions(f.Sentence)) {
				return true
			}
		}
		return (m.Role == "learner" && c == joining) ||
			slices.ContainsFunc(status.Notes, func(note string) bool { return mentions(note) && !strings.Contains(note, "24 hours") })
	}
	// No member can write, whichever cause came last.
	if len(failing) > len(r.members)/2 || slices.ContainsFunc(status.Findings, stopsAllWrites) {
		return r.blamed(names)
	}
	return !slices.ContainsFunc(failing, func(h *host) bool {
		own := r.blamed(func(other *host, _ *cause) bool { return other == h })
		return !r.blamed(func(other *host, c *cause) bool { return (other == h || !own) && names(other, c) })
	})
}
