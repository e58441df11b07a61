// Package embed has the part of the API of etcd's package embed that Kubernetes'
// storage tests use. Instead of embedding etcd, it starts the program in $STORAGE_SERVER.
package embed

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

const (
	startLimit = time.Minute
	stopLimit  = 15 * time.Second
)

// The messages of base/violation.c, base/check.c and the sanitizers.
var bugReport = regexp.MustCompile(`ignored invalid input from a peer|CHECK failed|\wSanitizer|\d: runtime error: `)

// Config has only the settings that become flags, so a test that needs another one does not compile.
type Config struct {
	Name, Dir, InitialCluster             string
	ListenPeerUrls, AdvertisePeerUrls     []url.URL
	ListenClientUrls, AdvertiseClientUrls []url.URL
	ClientTLSInfo                         transport.TLSInfo
	UnsafeNoFsync                         bool
	QuotaBackendBytes                     int64
	WatchProgressNotifyInterval           time.Duration

	ZapLoggerBuilder any // unused: the server logs to a file
}

// NewConfig returns the server's defaults.
func NewConfig() *Config { return &Config{Name: "default"} }

// NewZapLoggerBuilder ignores the logger.
func NewZapLoggerBuilder(any) any { return nil }

// InitialClusterFromName returns a cluster of only this member.
func (c *Config) InitialClusterFromName(name string) string {
	return name + "=" + c.AdvertisePeerUrls[0].String()
}

func (c *Config) flags() []string {
	flags := []string{"--name=" + c.Name, "--data-dir=" + filepath.Join(c.Dir, "data"), "--initial-cluster=" + c.InitialCluster,
		"--listen-peer-urls=" + join(c.ListenPeerUrls), "--initial-advertise-peer-urls=" + join(c.AdvertisePeerUrls),
		"--listen-client-urls=" + join(c.ListenClientUrls), "--advertise-client-urls=" + join(c.AdvertiseClientUrls),
		fmt.Sprint("--unsafe-no-fsync=", c.UnsafeNoFsync),
		// Each of hundreds of tests waits for its server's first election.
		"--heartbeat-interval=10", "--election-timeout=100"}
	if c.QuotaBackendBytes != 0 {
		flags = append(flags, fmt.Sprint("--quota-backend-bytes=", c.QuotaBackendBytes))
	}
	if c.WatchProgressNotifyInterval != 0 {
		flags = append(flags, fmt.Sprint("--watch-progress-notify-interval=", c.WatchProgressNotifyInterval))
	}
	if tls := c.ClientTLSInfo; !tls.Empty() {
		flags = append(flags, "--cert-file="+tls.CertFile, "--key-file="+tls.KeyFile, "--trusted-ca-file="+tls.TrustedCAFile)
	}
	return flags
}

func join(urls []url.URL) string {
	var texts []string
	for _, u := range urls {
		texts = append(texts, u.String())
	}
	return strings.Join(texts, ",")
}

// Etcd is a server process.
type Etcd struct {
	Server *Etcd // itself: etcd spreads these methods over three types

	config  *Config
	command *exec.Cmd
	exited  chan struct{}
	failure chan error
}

// StartEtcd returns when the server is healthy.
func StartEtcd(config *Config) (*Etcd, error) {
	program := os.Getenv("STORAGE_SERVER")
	if program == "" {
		return nil, errors.New("set STORAGE_SERVER to the absolute path of kedge or etcd")
	}
	e := &Etcd{config: config, command: exec.Command(program, config.flags()...), exited: make(chan struct{}), failure: make(chan error)}
	e.Server = e
	log, err := os.Create(e.logPath())
	if err != nil {
		return nil, err
	}
	defer log.Close()
	e.command.Stdout, e.command.Stderr = log, log
	// A test that panics or times out runs no cleanup.
	e.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := e.command.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = e.command.Wait()
		close(e.exited)
	}()
	if err := e.waitHealthy(); err != nil {
		e.Stop()
		if strings.Contains(e.log(), "address already in use") {
			err = syscall.EADDRINUSE // the caller tries other ports
		}
		return nil, fmt.Errorf("%w\n%s", err, e.log())
	}
	return e, nil
}

func (e *Etcd) logPath() string { return filepath.Join(e.config.Dir, "log") }

func (e *Etcd) log() string {
	text, err := os.ReadFile(e.logPath())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (e *Etcd) running() bool {
	select {
	case <-e.exited:
		return false
	default:
		return true
	}
}

func (e *Etcd) waitHealthy() error {
	tls, err := e.config.ClientTLSInfo.ClientConfig()
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: tls, DisableKeepAlives: true}}
	for deadline := time.Now().Add(startLimit); e.running() && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		response, err := client.Get(e.ClientURLs()[0] + "/health")
		if err != nil {
			continue
		}
		response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
	}
	return errors.New("the server did not become healthy")
}

// Close stops the server. It reports an earlier exit, a slow stop, a crash or a logged bug through Err.
func (e *Etcd) Close() {
	defer close(e.failure)
	ran := e.running()
	_ = e.command.Process.Signal(syscall.SIGTERM)
	select {
	case <-e.exited:
	case <-time.After(stopLimit):
		e.Stop()
	}
	state := e.command.ProcessState
	stopped := state.Success() || state.String() == "signal: terminated"
	if log := e.log(); !ran || !stopped || bugReport.MatchString(log) {
		e.failure <- fmt.Errorf("the server failed (%s):\n%s", state, log)
	}
}

// Stop kills the server.
func (e *Etcd) Stop() {
	_ = e.command.Process.Kill()
	<-e.exited
}

// Err delivers what Close finds.
func (e *Etcd) Err() <-chan error { return e.failure }

// ReadyNotify returns a closed channel, because StartEtcd has waited.
func (e *Etcd) ReadyNotify() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// Cluster returns the only member.
func (e *Etcd) Cluster() *Etcd { return e }

// ClientURLs returns the advertised URLs.
func (e *Etcd) ClientURLs() []string { return strings.Split(join(e.config.AdvertiseClientUrls), ",") }
