package main

import (
	"errors"
	"os"
	"slices"
	"sync"
)

// An operation is a procedure of docs/guides/runbook.md, production.md or upgrading.md.
type operation struct {
	name string
	run  func(*site, *round) error
}

var (
	upgrade    = &operation{"upgrade", (*site).upgrade}
	replace    = &operation{"replace", (*site).replaceHost}
	restore    = &operation{"restore", (*site).restore}
	resize     = &operation{"resize", (*site).resize}
	operations = []*operation{replace, restore, resize, {"renew", (*site).renew}, {"rotate-ca", (*site).rotateCA}}
)

func (s *site) upgrade(r *round) error {
	for _, h := range slices.Backward(r.members) { // the leader last
		if _, err := s.insist("kedgectl", "status", "--wait", "--safe-to-stop", h.Name); err != nil {
			return err
		}
		r.blame(h, stopped)
		h.stop()
		h.use(s.server)
		h.start()
		if _, err := s.insist("kedgectl", "status", "--wait"); err != nil {
			return err
		}
	}
	return nil
}

// replaceHost loses a member's machine, and sets up a new one at its address.
func (s *site) replaceHost(r *round) error {
	h, id := r.victim, r.victim.ID()
	r.blame(h, joining)
	h.disable(h.kill)
	if err := errors.Join(h.wipe("data"), h.wipe("etc"), h.install(s.path("prod/members", h.Name), false)); err != nil {
		return err
	}
	h.start()
	return s.replace(h, id)
}

// resize goes from three members to five, or back.
func (s *site) resize(r *round) error {
	if members := s.members(); len(members) > 3 {
		return errors.Join(s.remove(r, members[4]), s.remove(r, members[3]))
	}
	if err := s.add(r); err != nil {
		return err
	}
	return s.add(r)
}

func (s *site) add(r *round) error {
	h, err := s.newHost()
	if err != nil {
		return err
	}
	if _, err := s.utl("init", "prod", "--add", h.Name+"="+h.address()); err != nil {
		return err
	}
	var promoted error
	var adding sync.WaitGroup
	adding.Go(func() {
		promoted = s.change(h, func(m listedMember) bool { return m.ID != 0 && !m.IsLearner },
			"member", "add", h.Name, "--auto-promote", "--peer-urls="+h.PeerURL())
	})
	err = s.until("the new learner", patience, func() error {
		if m, err := s.listed(h); m.ID == 0 {
			return errors.Join(errors.New("it is not listed"), err)
		}
		return h.install(s.path("prod/members", h.Name), false)
	})
	if err == nil {
		r.blame(h, joining)
		h.start()
	}
	adding.Wait()
	s.enter(h)
	return errors.Join(err, promoted)
}

func (s *site) remove(r *round, h *host) error {
	s.leave(h)
	r.blame(h, removed)
	if err := s.change(h, func(m listedMember) bool { return m.ID == 0 }, "member", "remove", h.Name); err != nil {
		return err
	}
	h.stop()
	return os.RemoveAll(s.path("prod/members", h.Name))
}

func (s *site) renew(*round) error {
	if _, err := s.utl("init", "prod", "--renew"); err != nil {
		return err
	}
	return errors.Join(s.distribute(), s.giveToClients("prod/admin"))
}

func (s *site) distribute() (err error) {
	for _, h := range s.members() {
		err = errors.Join(err, h.install(s.path("prod/members", h.Name), false, "ca.crt", "member.crt", "member.key"))
	}
	return err
}

func (s *site) rotateCA(*round) error {
	for i, stage := range []string{"trust", "clients", "members", "drop", "drop"} {
		_, err := s.insist("kedgeutl", "init", "prod", "--rotate-ca", stage)
		if err == nil && stage == "clients" {
			if err = s.giveToClients("prod/admin"); err == nil {
				err = s.clients.kubernetes.restart()
			}
		} else if err == nil && i < 4 {
			err = s.distribute()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
