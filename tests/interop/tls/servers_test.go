// Package tls shows certificates, good and bad, to the server under test and to
// etcd, and compares what the client is told and what the log says: each row of
// docs/internals/etcd/tls.md's table of refusals.
package tls

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"kedge/tests/interop/member"
)

var (
	serverFlag    = flag.String("server", "build/kedge", "command of the server under test; a relative path is taken from the project's root")
	referenceFlag = flag.String("reference", "build/interop/bin/etcd", "command of the reference")
)

// certificates is the folder that tests/harness/certs.sh fills.
var certificates string

// alone says that this process has a network of its own, with nothing but loopback: names of certificates are looked
// up, and no question leaves the machine.
const alone = "KEDGE_TLS_ALONE"

// inside runs these tests again in such a network. Where that isn't allowed they are skipped.
func inside() int {
	again := exec.Command("unshare", append([]string{"-rn", "sh", "-c", `ip link set lo up && exec "$0" "$@"`}, os.Args...)...)
	again.Env = append(os.Environ(), alone+"=1")
	again.Stdout, again.Stderr = os.Stdout, os.Stderr
	if exec.Command("unshare", "-rn", "ip", "link", "set", "lo", "up").Run() != nil {
		fmt.Println("--- SKIP: no network namespaces here")
		return 0
	}
	if again.Run() != nil {
		return 1
	}
	return 0
}

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(alone) == "" {
		os.Exit(inside())
	}
	folder, err := os.MkdirTemp("", "kedge-tls.")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	certificates = filepath.Join(folder, "certificates")
	if out, err := exec.Command("../../harness/certs.sh", certificates).CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "certs.sh: %v\n%s", err, out)
		os.Exit(1)
	}
	status := m.Run()
	os.RemoveAll(folder)
	os.Exit(status)
}

func file(name string) string { return filepath.Join(certificates, name) }

// server is a member whose ports speak TLS.
type server struct {
	client, peer, metrics string // addresses
	log                   string
}

// start runs a program with a pair and an authority for clients and for members, and waits until it serves.
func start(t *testing.T, command string, arguments ...string) *server {
	t.Helper()
	command, err := member.Program(command)
	if err != nil {
		t.Fatal(err)
	}
	home := member.TempDir(t)
	s := &server{log: filepath.Join(home, "log")}
	for _, address := range []*string{&s.client, &s.peer, &s.metrics} {
		port, err := member.FreePort()
		if err != nil {
			t.Fatal(err)
		}
		*address = fmt.Sprintf("127.0.0.1:%d", port)
	}
	_, err = member.StartProcess(s.log, append([]string{command, "--name=m", "--log-level=debug",
		"--data-dir=" + filepath.Join(home, "data"),
		"--listen-client-urls=https://" + s.client, "--advertise-client-urls=https://" + s.client,
		"--listen-peer-urls=https://" + s.peer, "--initial-advertise-peer-urls=https://" + s.peer,
		"--listen-metrics-urls=https://" + s.metrics, "--initial-cluster=m=https://" + s.peer,
		"--cert-file=" + file("server.crt"), "--key-file=" + file("server.key"), "--trusted-ca-file=" + file("ca.crt"),
		"--peer-cert-file=" + file("server.crt"), "--peer-key-file=" + file("server.key"),
		"--peer-trusted-ca-file=" + file("ca.crt")}, arguments...))
	if err != nil {
		t.Fatal(err)
	}
	s.wait(t, "serving client traffic securely")
	return s
}

func (s *server) wait(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if log, _ := os.ReadFile(s.log); bytes.Contains(log, []byte(text)) {
			return
		}
	}
	t.Fatalf("the log doesn't say %q:\n%s", text, member.LogTail(s.log, 10))
}

// masks are what two right servers say differently.
var masks = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`current time [0-9TZ:-]+`), "current time NOW"},
	{regexp.MustCompile(`lookup (\S+)( on \S+)?: [^)]*`), "lookup $1"}, // the machine's resolver
}

func masked(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.replacement)
	}
	return text
}

// logged is how long the log is.
func (s *server) logged() int {
	log, _ := os.ReadFile(s.log)
	return len(log)
}

// said is what the log has about a client's address, from before on since ports come back: level, message and fields.
func (s *server) said(remote string, before int) string {
	for end := time.Now().Add(500 * time.Millisecond); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		log, _ := os.ReadFile(s.log)
		for line := range bytes.Lines(log[before:]) {
			if !bytes.Contains(line, []byte(`"`+remote+`"`)) {
				continue
			}
			var fields map[string]any
			if json.Unmarshal(line, &fields) != nil {
				continue // half a line
			}
			delete(fields, "ts")
			delete(fields, "caller")
			var words []string
			for _, name := range slices.Sorted(maps.Keys(fields)) {
				words = append(words, fmt.Sprintf("%s=%v", name, fields[name]))
			}
			return masked(strings.Join(words, " "))
		}
	}
	return "nothing"
}
