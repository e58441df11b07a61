package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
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

	"kedge/tests/interop/member"
)

// apiserverWeight is high because kube-apiserver needs seconds of CPU to start.
const apiserverWeight = 3

// apiserver creates ConfigMaps through a real kube-apiserver.
type apiserver struct {
	process *member.Process
	url     string
	token   string
	http    *http.Client
}

func (t *trial) startAPIServer(ctx context.Context) error {
	directory, err := os.MkdirTemp(t.matrix.scratch, "apiserver-")
	if err != nil {
		return err
	}
	t.cleanups = append(t.cleanups, func() { os.RemoveAll(directory) })
	port, err := member.FreePort()
	if err != nil {
		return err
	}
	// The server is on loopback in the run's own namespace, and generates its certificate.
	a := &apiserver{url: fmt.Sprintf("https://127.0.0.1:%d", port), token: rand.Text(),
		http: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}}
	key, tokens := filepath.Join(directory, "key"), filepath.Join(directory, "tokens")
	if err := errors.Join(writeSigningKey(key), os.WriteFile(tokens, []byte(a.token+",admin,1,system:masters\n"), 0o600)); err != nil {
		return err
	}
	var endpoints []string
	for _, n := range t.cluster.Nodes() {
		endpoints = append(endpoints, n.ClientURL())
	}
	log := filepath.Join(t.logs, "kube-apiserver.log")
	a.process, err = t.newLauncher().Start(log, []string{t.matrix.matrix.apiserver, "--etcd-servers=" + strings.Join(endpoints, ","),
		"--cert-dir=" + directory, fmt.Sprint("--secure-port=", port), "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", "--token-auth-file=" + tokens, "--service-account-key-file=" + key,
		"--service-account-signing-key-file=" + key, "--service-account-issuer=https://kubernetes.test", "--service-cluster-ip-range=10.96.0.0/16"})
	if err != nil {
		return err
	}
	t.client = a
	starting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for a.call(starting, http.MethodGet, "/readyz", "") != nil || a.create(starting) != nil {
		if a.process.Gone() != "" || !sleep(starting, 250*time.Millisecond) {
			return fmt.Errorf("kube-apiserver is not ready:\n%s", member.LastWords(log))
		}
	}
	return nil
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

func (a *apiserver) call(ctx context.Context, method, path, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, a.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", "application/json")
	response, err := a.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= 300 {
		err = fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return err
}

func (a *apiserver) create(ctx context.Context) error {
	return a.call(ctx, http.MethodPost, "/api/v1/namespaces/default/configmaps", `{"metadata":{"generateName":"c"},"data":{"k":"`+object+`"}}`)
}

func (a *apiserver) run(ctx context.Context, duration time.Duration) score {
	l := newOpenLoop(duration)
	l.every(ctx, writeInterval, "create", func(ctx context.Context, _ int) error { return a.create(ctx) })
	return l.wait()
}

func (a *apiserver) close() {
	a.process.Stop(syscall.SIGKILL)
	a.http.CloseIdleConnections()
}
