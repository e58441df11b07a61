package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"kedge/tests/interop/member"
)

// A way is how an application reaches the cluster.
type way struct {
	name string
	// command returns the program that listens on the address and forwards to the members. It is nil if there is none.
	command func(a *application, address string, members []string) ([]string, error)
	tcp     bool // it forwards whole connections, and the first one to the first member
}

var (
	allEndpoints = &way{name: "endpoints"}
	grpcProxy    = &way{name: "grpc-proxy", command: proxyCommand}
	ways         = []*way{allEndpoints, {"haproxy", haproxyCommand, true}, {"gateway", gatewayCommand, true}, grpcProxy}
)

// As with a Kubernetes Service, a failed check keeps new connections from a member, and does not close the existing ones.
const haproxyConfig = `global
  maxconn 500
  nbthread 1
listen members
  bind %s
  balance roundrobin
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  option redispatch
  option httpchk GET /readyz
`

func haproxyCommand(a *application, address string, members []string) ([]string, error) {
	config, file := fmt.Sprintf(haproxyConfig, address), a.file("-haproxy.cfg")
	for _, endpoint := range members {
		config += fmt.Sprintf("  server %s %s check\n", endpoint, endpoint)
	}
	return []string{"haproxy", "-db", "-f", file}, os.WriteFile(file, []byte(config), 0o644)
}

func subcommand(a *application, name, address string, members []string) []string {
	return []string{strings.Fields(a.trial.targets[0].Program)[0], name, "start", "--listen-addr=" + address, "--endpoints=" + strings.Join(members, ",")}
}

func gatewayCommand(a *application, address string, members []string) ([]string, error) {
	return subcommand(a, "gateway", address, members), nil
}

func proxyCommand(a *application, address string, members []string) ([]string, error) {
	return append(subcommand(a, "grpc-proxy", address, members), "--advertise-client-url="+address), nil
}

// openWay returns the application's endpoints. Each application has its own balancer, so that the others do not decide where it lands.
func (a *application) openWay(ctx context.Context) ([]string, error) {
	members := []string{a.trial.targets[0].Client}
	for _, n := range a.trial.others() {
		members = append(members, n.Client)
	}
	w := a.trial.cell.access.way
	if w.command == nil {
		return members, nil
	}
	port, err := member.FreePort()
	if err != nil {
		return nil, err
	}
	address, log := fmt.Sprint("127.0.0.1:", port), a.file("-"+w.name+".log")
	command, err := w.command(a, address, members)
	if err != nil {
		return nil, err
	}
	if a.balancer, err = a.launcher.Start(log, command); err != nil {
		return nil, err
	}
	for !listens(port) {
		if a.balancer.Gone() != "" || !sleep(ctx, 50*time.Millisecond) {
			return nil, fmt.Errorf("%s does not listen: %s", w.name, member.LastWords(log))
		}
	}
	return []string{address}, nil
}

// listens does not connect, because that would advance a balancer to its next member.
func listens(port int) bool {
	sockets, _ := os.ReadFile("/proc/net/tcp")
	return strings.Contains(string(sockets), fmt.Sprintf(":%04X 00000000:0000 0A", port))
}
