package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"kedge/tests/interop/member"
)

// patience is how long an operator repeats a command. It outlasts every fault.
const patience = 4 * time.Minute

// environment is what the members and the tools share.
func (s *site) environment() []string {
	return append([]string{"LD_PRELOAD=" + s.probe, "SOAK_CLOCK=" + s.clock.path}, bucketCredentials...)
}

// command returns a tool as the operator runs it: next to prod, with the current members and certificates.
func (s *site) command(ctx context.Context, tool string, arguments ...string) *exec.Cmd {
	var endpoints []string
	for _, h := range s.members() {
		endpoints = append(endpoints, h.ClientURL())
	}
	client, _ := os.Readlink(s.path("client")) // there is none before kedgeutl init
	command := exec.CommandContext(ctx, filepath.Join(s.bin, tool), arguments...)
	command.Dir = s.results
	command.Env = append([]string{"TMPDIR=" + s.scratch}, s.environment()...)
	if tool == "kedgectl" {
		command.Env = append(command.Env, "ETCDCTL_ENDPOINTS="+strings.Join(endpoints, ","), "ETCDCTL_CACERT="+client+"/ca.crt",
			"ETCDCTL_CERT="+client+"/client.crt", "ETCDCTL_KEY="+client+"/client.key")
	}
	return command
}

// run returns a tool's standard output, and records the whole exchange in operator.log.
func (s *site) run(tool string, arguments ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	var out, errors strings.Builder
	command, started := s.command(ctx, tool, arguments...), time.Now()
	command.Stdout, command.Stderr = &out, &errors
	err := member.RunCommand(ctx, s.results, command)
	line := tool + " " + strings.Join(arguments, " ")
	if log, err := os.OpenFile(s.path("operator.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err == nil {
		fmt.Fprintf(log, "%s $ %s (%.1f s, %v)\n%s%s", started.UTC().Format("15:04:05.000"), line, time.Since(started).Seconds(),
			command.ProcessState, &out, &errors)
		log.Close()
	}
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, oneLine(errors.String()+out.String()))
	}
	return out.String(), err
}

func (s *site) ctl(arguments ...string) (string, error) { return s.run("kedgectl", arguments...) }

func (s *site) utl(arguments ...string) (string, error) { return s.run("kedgeutl", arguments...) }

// until repeats an attempt until it succeeds.
func (s *site) until(what string, limit time.Duration, attempt func() error) error {
	for deadline, said := time.Now().Add(limit), time.Now(); ; {
		err := attempt()
		if err == nil {
			return nil
		}
		if time.Since(said) > 30*time.Second {
			say("waiting for %s: %s", what, oneLine(err.Error()))
			said = time.Now()
		}
		if time.Now().After(deadline) || !s.sleep(time.Second) {
			return fmt.Errorf("%s: not within %s: %w", what, limit, err)
		}
	}
}

// insist repeats a command while a fault makes it fail.
func (s *site) insist(tool string, arguments ...string) (out string, err error) {
	err = s.until("a command of the runbook", patience, func() (err error) {
		out, err = s.run(tool, arguments...)
		return err
	})
	return out, err
}

// ask decodes what kedgectl prints with -w json.
func (s *site) ask(result any, arguments ...string) error {
	out, err := s.ctl(append(arguments, "-w", "json")...)
	if decodeError := json.Unmarshal([]byte(out), result); decodeError != nil {
		return fmt.Errorf("%w: %v", decodeError, err)
	}
	return nil
}

type listedMember struct {
	ID        uint64
	PeerURLs  []string
	IsLearner bool
}

// listed returns the member with the host's peer URL. Its ID is 0 if there is none.
func (s *site) listed(h *host) (listedMember, error) {
	var list struct{ Members []listedMember }
	err := s.ask(&list, "member", "list")
	for _, m := range list.Members {
		if m.PeerURLs[0] == h.PeerURL() {
			return m, nil
		}
	}
	return listedMember{}, err
}

// change repeats a membership command until the member list shows its result. A command that timed out may have had it.
func (s *site) change(h *host, done func(listedMember) bool, arguments ...string) error {
	return s.until("a membership change", patience, func() error {
		m, err := s.listed(h)
		if err == nil && !done(m) {
			_, err = s.ctl(arguments...)
		}
		return err
	})
}

// replace gives the host's member a new ID.
func (s *site) replace(h *host, oldID uint64) error {
	return s.change(h, func(m listedMember) bool { return m.ID != 0 && m.ID != oldID && !m.IsLearner },
		"member", "replace", h.Name, "--peer-urls="+h.PeerURL(), "--timeout=1m")
}

// noteLineage remembers which backups are the cluster's own, as an operator must after a restore to an earlier point.
func (s *site) noteLineage() error {
	return s.until("the lineage", time.Minute, func() error {
		var list struct{ Lineage string }
		err := s.ask(&list, "backup", "list")
		s.lineage = list.Lineage
		return err
	})
}

// report is the output of kedgectl status.
type report struct {
	Findings []finding
	Notes    []string
	Members  []reportedMember
}

type finding struct {
	Kind, Sentence string
	Members        []string
}

type reportedMember struct{ ID, Name, Role string }

func (s *site) status() (*report, error) {
	r := &report{}
	return r, s.ask(r, "status")
}

func (r *report) String() string {
	parts := append([]string{}, r.Notes...)
	for _, f := range r.Findings {
		parts = append(parts, f.Kind+": "+f.Sentence)
	}
	return "[" + strings.Join(parts, " | ") + "]"
}
