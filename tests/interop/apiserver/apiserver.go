// Package apiserver runs a real kube-apiserver on loopback, in front of a cluster.
package apiserver

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

// ConfigMaps is the path of the ConfigMaps in the default namespace.
const ConfigMaps = "/api/v1/namespaces/default/configmaps"

// Server keeps its address and its files across restarts.
type Server struct {
	command  []string
	log      string
	url      string
	token    string
	http     *http.Client
	launcher *cluster.Launcher
	process  *member.Process
}

// New writes the server's files into the directory.
func New(program, directory, log string, launcher *cluster.Launcher) (*Server, error) {
	port, err := member.FreePort()
	if err != nil {
		return nil, err
	}
	key, tokens := filepath.Join(directory, "key"), filepath.Join(directory, "tokens")
	// The server is on loopback in the run's own namespace, and generates its certificate.
	s := &Server{log: log, launcher: launcher, url: fmt.Sprintf("https://127.0.0.1:%d", port), token: rand.Text(),
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}},
		command: []string{program, "--cert-dir=" + directory, fmt.Sprint("--secure-port=", port), "--bind-address=127.0.0.1",
			"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--token-auth-file=" + tokens,
			"--service-account-key-file=" + key, "--service-account-signing-key-file=" + key,
			"--service-account-issuer=https://kubernetes.test", "--service-cluster-ip-range=10.96.0.0/16"}}
	return s, errors.Join(writeSigningKey(key), os.WriteFile(tokens, []byte(s.token+",admin,1,system:masters\n"), 0o600))
}

func writeSigningKey(file string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600)
}

// Start returns when the server is ready and has created a ConfigMap.
func (s *Server) Start(ctx context.Context, nodes []*cluster.Node, flags ...string) error {
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, n.ClientURL())
	}
	return s.StartWith(ctx, endpoints, flags...)
}

// StartWith is Start for a store that is known only by its client URLs.
func (s *Server) StartWith(ctx context.Context, endpoints []string, flags ...string) (err error) {
	command := append(append([]string{}, s.command...), "--etcd-servers="+strings.Join(endpoints, ","))
	if s.process, err = s.launcher.Start(s.log, append(command, flags...)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for s.Call(ctx, http.MethodGet, "/readyz", "", nil) != nil || s.Call(ctx, http.MethodPost, ConfigMaps, `{"metadata":{"generateName":"c"}}`, nil) != nil {
		if s.process.Gone() != "" || ctx.Err() != nil {
			s.process.AllowExit("exit status 1") // the caller gets the error, and may try again
			return fmt.Errorf("kube-apiserver is not ready:\n%s", member.LastWords(s.log))
		}
		time.Sleep(250 * time.Millisecond)
	}
	return nil
}

// Pid returns the process ID of a server that runs.
func (s *Server) Pid() int { return s.process.Pid() }

// Request is a request with its own media types.
type Request struct {
	Method, Path, Body  string
	ContentType, Accept string // JSON if empty
	Result              any    // if not nil, receives the JSON of the response
}

// StatusError is a response that reports a failure.
type StatusError struct {
	Code int
	text string
}

func (e *StatusError) Error() string { return e.text }

// Call sends a request, and decodes the response into result unless that is nil. A PATCH is a server-side apply.
func (s *Server) Call(ctx context.Context, method, path, body string, result any) error {
	r := Request{Method: method, Path: path, Body: body, Result: result}
	if method == http.MethodPatch {
		r.ContentType = "application/apply-patch+yaml"
	}
	return s.Send(ctx, r)
}

// Send returns when the whole response has arrived.
func (s *Server) Send(ctx context.Context, r Request) error {
	request, err := http.NewRequestWithContext(ctx, r.Method, s.url+r.Path, strings.NewReader(r.Body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", cmp.Or(r.ContentType, "application/json"))
	request.Header.Set("Accept", cmp.Or(r.Accept, "application/json"))
	response, err := s.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < 300 && r.Result == nil {
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode >= 300 {
		return &StatusError{response.StatusCode, fmt.Sprintf("%s: %.200s", response.Status, text)}
	}
	return json.Unmarshal(text, r.Result)
}

// Stop kills the server, if it runs.
func (s *Server) Stop() {
	if s.process != nil {
		s.process.Stop(syscall.SIGKILL)
		s.process = nil
	}
	s.http.CloseIdleConnections()
}
