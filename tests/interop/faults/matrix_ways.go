package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

// A way is how an application reaches the cluster.
type way struct {
	name string
	// command returns the program that listens on the address and forwards to the members. It is nil if there is none.
	command func(b balancer) ([]string, error)
	tcp     bool // it forwards whole connections, and the first one to the first member
}

// A balancer is the program that a way puts in front of the members.
type balancer struct {
	store   string // the members' program, which also has the gateway and the gRPC proxy
	files   string // the start of the names of its files
	address string
	members []string
}

var (
	allEndpoints = &way{name: "endpoints"}
	grpcProxy    = &way{name: "grpc-proxy", command: proxyCommand}
	haproxy      = &way{"haproxy", haproxyCommand, true}
	ways         = []*way{allEndpoints, haproxy, {"gateway", gatewayCommand, true}, grpcProxy}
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

func haproxyCommand(b balancer) ([]string, error) {
	config, file := fmt.Sprintf(haproxyConfig, b.address), b.files+".cfg"
	for _, endpoint := range b.members {
		config += fmt.Sprintf("  server %s %s check\n", endpoint, endpoint)
	}
	return []string{"haproxy", "-db", "-f", file}, os.WriteFile(file, []byte(config), 0o644)
}

func (b balancer) subcommand(name string) []string {
	return []string{b.store, name, "start", "--listen-addr=" + b.address, "--endpoints=" + strings.Join(b.members, ",")}
}

func gatewayCommand(b balancer) ([]string, error) { return b.subcommand("gateway"), nil }

func proxyCommand(b balancer) ([]string, error) {
	return append(b.subcommand("grpc-proxy"), "--advertise-client-url="+b.address), nil
}

// open returns a client's endpoints. The caller closes the process unless it is nil, also after an error.
func (w *way) open(ctx context.Context, launcher *cluster.Launcher, files string, nodes []*cluster.Node) ([]string, *member.Process, error) {
	b := balancer{store: strings.Fields(nodes[0].Program)[0], files: files + "-" + w.name}
	for _, n := range nodes {
		b.members = append(b.members, n.Client)
	}
	if w.command == nil {
		return b.members, nil, nil
	}
	port, err := member.FreePort()
	if err != nil {
		return nil, nil, err
	}
	b.address = fmt.Sprint("127.0.0.1:", port)
	command, err := w.command(b)
	if err != nil {
		return nil, nil, err
	}
	log := b.files + ".log"
	process, err := launcher.Start(log, command)
	if err != nil {
		return nil, nil, err
	}
	for !listens(port) {
		if process.Gone() != "" || !sleep(ctx, 50*time.Millisecond) {
			return nil, process, fmt.Errorf("%s does not listen: %s", w.name, member.LastWords(log))
		}
	}
	return []string{b.address}, process, nil
}

// openWay returns the application's endpoints. Each application has its own balancer, so that the others do not decide where it lands.
func (a *application) openWay(ctx context.Context) (endpoints []string, err error) {
	t := a.trial
	endpoints, a.balancer, err = t.cell.access.way.open(ctx, a.launcher, a.file(""), slices.Concat(t.targets, t.others()))
	return endpoints, err
}

// listens does not connect, because that would advance a balancer to its next member.
func listens(port int) bool {
	sockets, _ := os.ReadFile("/proc/net/tcp")
	return strings.Contains(string(sockets), fmt.Sprintf(":%04X 00000000:0000 0A", port))
}
