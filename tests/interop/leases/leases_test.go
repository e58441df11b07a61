// Package leases checks that one client keeps many leases alive while the members are far apart.
package leases

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"kedge/tests/interop/cluster"
	"kedge/tests/interop/member"
)

var (
	server    = flag.String("server", "build/kedge", "the server under test; a relative path starts at the project's root")
	etcd      = flag.String("etcd", "build/interop/bin/etcd", "etcd, for a mixed cluster")
	older     = flag.String("older", "build/released/d7636ac4/kedge", "a kedge that does not serve batches of renewals")
	count     = flag.Int64("leases", 10000, "number of leases")
	duration  = flag.Duration("duration", 2*time.Minute, "how long to keep them alive after the last grant")
	roundTrip = flag.Duration("round-trip", 20*time.Millisecond, "between members")
)

const (
	ttlSeconds = 10
	prefix     = "/leased/"
	granters   = 100
)

type scenario struct {
	name               string
	leader, followers  *string // their programs; nil = the server under test
	atFollower         bool
	token, certificate bool
	proxy              bool
	crash              bool // of the leader, halfway
}

func TestNoLeaseExpires(t *testing.T) {
	if links := must(net.Interfaces())(t); len(links) == 0 || links[0].Flags&net.FlagUp != 0 {
		t.Fatal("this test changes routes, so it needs a new network namespace: run go test as root with -exec 'unshare --net'")
	}
	check(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	for _, s := range []scenario{
		{name: "leader"},
		{name: "follower", atFollower: true},
		{name: "token", atFollower: true, token: true},
		{name: "certificate", certificate: true},
		{name: "crash-at-leader", crash: true},
		{name: "crash-at-follower", atFollower: true, token: true, crash: true},
		{name: "proxy", atFollower: true, proxy: true},
		{name: "etcd-leads", leader: etcd, atFollower: true},
		{name: "older-leads", leader: older, atFollower: true},
		{name: "etcd-follows", followers: etcd},
		{name: "older-follows", followers: older},
	} {
		t.Run(s.name, func(t *testing.T) {
			if s.leader == nil { // other leaders need a request for each renewal, which takes far more CPU
				t.Parallel()
			}
			s.run(t)
		})
	}
}

func (s scenario) run(t *testing.T) {
	c := s.startCluster(t)
	nodes := c.Nodes()
	client := s.connect(t, c)
	lost := keepAlive(t, client)
	hold := func() {
		select {
		case id := <-lost:
			t.Fatalf("the client lost lease %x", id)
		case <-time.After(*duration / 2):
		}
	}
	hold()
	status := must(pb.NewMaintenanceClient(client.ActiveConnection()).Status(t.Context(), &pb.StatusRequest{}))(t)
	if status.Leader != nodes[0].ID() {
		t.Fatalf("expected %x to lead still, got %x", nodes[0].ID(), status.Leader)
	}
	if s.crash {
		// The stream stays with its member until that fails.
		client.SetEndpoints(nodes[0].Client, nodes[1].Client, nodes[2].Client)
		nodes[0].Kill()
	}
	hold()
	if left := must(client.Get(t.Context(), prefix, clientv3.WithPrefix(), clientv3.WithCountOnly()))(t).Count; left != *count {
		t.Errorf("expected the keys of %d leases, got %d", *count, left)
	}
}

// startCluster returns a cluster whose first member leads.
func (s scenario) startCluster(t *testing.T) *cluster.Cluster {
	programs := []string{program(t, s.leader), program(t, s.followers), program(t, s.followers)}
	c := must(cluster.New(t.Context(), cluster.Options{Parent: member.TempDir(t), Programs: programs, TLS: s.certificate}))(t)
	t.Cleanup(c.Close)
	leader, _, err := c.Leader(t.Context())
	check(t, err)
	first := must(c.Nodes()[0].Status(t.Context()))(t).Header.MemberId
	must(pb.NewMaintenanceClient(leader.Conn()).MoveLeader(t.Context(), &pb.MoveLeaderRequest{TargetID: first}))(t)
	t.Cleanup(must(c.DelayPeers(*roundTrip))(t))
	check(t, c.WaitReady(t.Context()))
	return c
}

func (s scenario) connect(t *testing.T, c *cluster.Cluster) *clientv3.Client {
	endpoint := c.Nodes()[0].Client
	if s.atFollower {
		endpoint = c.Nodes()[1].Client
	}
	if s.proxy {
		endpoint = startProxy(t, endpoint)
	}
	config := clientv3.Config{Endpoints: []string{endpoint}, DialOptions: c.DialOptions(), Logger: zap.NewNop()}
	if s.token || s.certificate {
		enableAuth(t, config)
	}
	if s.token {
		config.Username, config.Password = "app", "secret"
	}
	client := must(clientv3.New(config))(t)
	t.Cleanup(func() { client.Close() })
	return client
}

func startProxy(t *testing.T, endpoint string) string {
	address := fmt.Sprintf("127.0.0.1:%d", must(member.FreePort())(t))
	command := []string{program(t, server), "grpc-proxy", "start", "--endpoints=" + endpoint, "--listen-addr=" + address}
	must(member.StartProcess(filepath.Join(member.TempDir(t), "log"), command))(t)
	return address
}

func enableAuth(t *testing.T, config clientv3.Config) {
	ctx, client := t.Context(), must(clientv3.New(config))(t)
	defer client.Close()
	for _, name := range []string{"root", "app"} {
		must(client.UserAdd(ctx, name, "secret"))(t)
		must(client.RoleAdd(ctx, name))(t)
		must(client.UserGrantRole(ctx, name, name))(t)
	}
	must(client.RoleGrantPermission(ctx, "app", prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite)))(t)
	must(client.AuthEnable(ctx))(t)
}

// keepAlive creates the leases, each with a key. The channel reports those that the client considers expired.
func keepAlive(t *testing.T, client *clientv3.Client) <-chan clientv3.LeaseID {
	lost, failures := make(chan clientv3.LeaseID, *count), make([]error, granters)
	var started atomic.Int64
	var group sync.WaitGroup
	for i := range granters {
		group.Go(func() {
			for failures[i] == nil && started.Add(1) <= *count {
				failures[i] = keepOneAlive(t.Context(), client, lost)
			}
		})
	}
	group.Wait()
	check(t, errors.Join(failures...))
	return lost
}

func keepOneAlive(ctx context.Context, client *clientv3.Client, lost chan<- clientv3.LeaseID) error {
	lease, err := client.Grant(ctx, ttlSeconds)
	if err != nil {
		return err
	}
	responses, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	go func() {
		for range responses {
		}
		lost <- lease.ID
	}()
	_, err = client.Put(ctx, fmt.Sprint(prefix, lease.ID), "", clientv3.WithLease(lease.ID))
	return err
}

func program(t *testing.T, path *string) string {
	if path == nil {
		path = server
	}
	return must(member.Program(*path))(t)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// must unwraps a call's result, or fails the test: must(call())(t).
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}
