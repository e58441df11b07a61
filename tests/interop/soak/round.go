package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kedge/tests/interop/cluster"
)

// calmTime separates two rounds.
const calmTime = 10 * time.Second

// A round overlaps a fault with an operation or with another fault.
type round struct {
	number    int
	seed      uint64
	operation *operation
	faults    []*fault
	toTime    bool // a restore names a time
	spares    bool // the oldest member is not restarted

	started time.Time
	members []*host // the leader first
	spared  *host
	victim  *host // the only member that may lose its data

	faulty   sync.WaitGroup // the faults that have not ended
	restored atomic.Bool    // the restored cluster serves

	mu       sync.Mutex
	causes   map[*host][]*cause
	unhealed map[*host]int       // its faults that last until the round heals them
	again    map[*host]time.Time // when a further cause began while it had no such fault
}

func (r *round) names() (names []string) {
	if r.operation != nil {
		names = append(names, r.operation.name)
	}
	for _, f := range r.faults {
		names = append(names, f.name)
	}
	return names
}

func (r *round) String() string {
	return fmt.Sprintf("round %d, %s", r.number, strings.Join(r.names(), "+"))
}

func nodes(hosts []*host) (nodes []*cluster.Node) {
	for _, h := range hosts {
		nodes = append(nodes, h.Node)
	}
	return nodes
}

func (r *round) restartable() []*host {
	return slices.DeleteFunc(slices.Clone(r.members), func(h *host) bool { return h == r.spared })
}

// blame records what the round does to a member, before it does so.
func (r *round) blame(h *host, c *cause) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.causes[h]) > 0 && r.unhealed[h] == 0 {
		r.again[h] = time.Now()
	}
	r.causes[h] = append(r.causes[h], c)
}

func (r *round) countUnhealed(h *host, change int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unhealed[h] += change
}

// hitAgain reports whether a further cause began after a time, when the member may have just recovered from the earlier ones.
func (r *round) hitAgain(h *host, after time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.again[h].After(after)
}

// blamed reports whether a cause on some member satisfies the test.
func (r *round) blamed(test func(*host, *cause) bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for h, causes := range r.causes {
		if slices.ContainsFunc(causes, func(c *cause) bool { return test(h, c) }) {
			return true
		}
	}
	return false
}

func (r *round) explainsExit(h *host, how string) bool {
	how = strings.TrimSuffix(how, " (core dumped)")
	return r.blamed(func(other *host, c *cause) bool { return other == h && slices.Contains(c.exits, how) })
}

// cast chooses the members' roles.
func (s *site) cast(r *round, random *rand.Rand) error {
	leader, _, err := s.cluster.Leader(s.ctx) // this also learns the members' IDs
	if err != nil {
		return err
	}
	members := s.members()
	originals := members[:3]
	if r.spares {
		r.spared, originals = members[0], members[1:3]
	}
	r.victim = originals[random.IntN(len(originals))]
	i := slices.IndexFunc(members, func(h *host) bool { return h.Node == leader })
	r.members = slices.Concat(members[i:], members[:i])
	r.started, r.causes, r.unhealed, r.again = time.Now(), map[*host][]*cause{}, map[*host]int{}, map[*host]time.Time{}
	return nil
}

func between(random *rand.Rand, from, to int) time.Duration {
	return time.Duration(from*1000+random.IntN((to-from)*1000)) * time.Millisecond
}

func (s *site) play(r *round) error {
	random := rand.New(rand.NewPCG(r.seed, 0))
	if err := s.cast(r, random); err != nil {
		return err
	}
	say("%s; %s leads %d members", r, r.members[0], len(r.members))
	s.round.Store(r)
	results := make([]error, 1+len(r.faults))
	// The operation starts at 8 s, so a fault starts shortly before it or during its first steps.
	for i, f := range r.faults {
		delay, length, random := between(random, 0, 16), between(random, 20, 40), rand.New(rand.NewPCG(r.seed, uint64(i+1)))
		if f == lostDisk {
			length /= 2
		}
		r.faulty.Go(func() { results[i] = s.suffer(r, f, random, delay, length) })
	}
	if r.operation != nil && s.sleep(8*time.Second) {
		say("%s starts", r.operation.name)
		results[len(r.faults)] = r.operation.run(s, r)
	}
	r.faulty.Wait()
	if err := errors.Join(results...); err != nil {
		return err
	}
	for _, name := range r.names() {
		s.counts.add("rounds with "+name, 1)
	}
	if err := s.recover(r); err != nil {
		return err
	}
	s.round.Store(nil)
	// The first round may upgrade from 0.2.0, which cannot renew that many leases.
	if s.holder == nil {
		if err := s.startHolder(); err != nil {
			return err
		}
	}
	oldest := s.members()[:1]
	beginSample(oldest)
	s.sleep(calmTime)
	s.holder.check()
	revision, err := s.verify()
	return errors.Join(err, s.checkDistance(), s.limitHistory(), s.takeSample(oldest, revision))
}

func (s *site) suffer(r *round, f *fault, random *rand.Rand, delay, length time.Duration) error {
	s.sleep(delay)
	heal, err := f.inject(s, r, random)
	if err != nil {
		return fmt.Errorf("cannot inject %s: %w", f.name, err)
	}
	s.sleep(length)
	say("%s ends", f.name)
	return heal()
}
