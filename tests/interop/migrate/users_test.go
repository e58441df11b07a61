package migrate

import (
	"context"
	"fmt"
	"math/rand"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"kedge/tests/interop/cluster"
)

// as is a context with a new token of the user, from a member that serves.
func (b *bed) as(n *cluster.Node, name string) context.Context {
	b.t.Helper()
	ctx, err := login(b.ctx, n, name)
	b.check(err)
	return ctx
}

func login(ctx context.Context, n *cluster.Node, name string) (context.Context, error) {
	answer, err := pb.NewAuthClient(n.Conn()).Authenticate(ctx, &pb.AuthenticateRequest{Name: name, Password: password})
	return metadata.AppendToOutgoingContext(ctx, "token", answer.GetToken()), err
}

// TestAClusterWithAuthenticationIsMovedMemberByMember has root change what reader
// may do, and reader try it, at any member, while the members' programs are
// replaced there and back. Each member judges each change when it applies it: one
// that judged otherwise would have other keys.
func TestAClusterWithAuthenticationIsMovedMemberByMember(t *testing.T) {
	b := newBed(t)
	c := b.cluster(b.etcd, b.etcd, b.etcd)
	nodes := c.Nodes()
	b.check(fill(b.ctx, nodes[0].Conn()))
	b.check(disarm(b.ctx, nodes[0].Conn()))
	b.check(passwordsWork(b.ctx, nodes[0].Conn()))
	random := rand.New(rand.NewSource(1))
	for _, program := range []string{b.kedge, b.etcd} {
		for i, n := range nodes {
			n.Stop()
			if program == b.etcd {
				b.export(n)
			}
			n.Program = program
			b.check(n.Start())
			other := nodes[(i+1)%3]
			root, reader := b.as(other, "root"), b.as(other, "reader")
			b.check(c.WaitReady(root))
			b.quarrel(c, random, root, reader)
			b.sameHoldings(c, root)
		}
	}
}

// quarrel changes what reader may do, and has him do things.
func (b *bed) quarrel(c *cluster.Cluster, random *rand.Rand, root, reader context.Context) {
	b.t.Helper()
	ranges := [][2]string{{"q/a", ""}, {"q/a", "q/c"}, {"q/c", "q/e"}, {"q/b", ""}, {"q/", "q0"}, {"q/d", "\x00"}}
	key := func() []byte { return fmt.Appendf(nil, "q/%c", 'a'+random.Intn(5)) }
	put := func() *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key(), PrevKv: random.Intn(3) == 0}}}
	}
	done := map[codes.Code]int{}
	for range 240 {
		conn := c.Nodes()[random.Intn(3)].Conn()
		auth, kv := pb.NewAuthClient(conn), pb.NewKVClient(conn)
		span := ranges[random.Intn(len(ranges))]
		var err error
		switch random.Intn(8) {
		case 0, 1:
			_, err = auth.RoleGrantPermission(root, &pb.AuthRoleGrantPermissionRequest{Name: "reader", Perm: &authpb.Permission{
				Key: []byte(span[0]), RangeEnd: []byte(span[1]), PermType: authpb.Permission_Type(random.Intn(3))}})
		case 2, 3:
			_, err = auth.RoleRevokePermission(root, &pb.AuthRoleRevokePermissionRequest{Role: "reader", Key: []byte(span[0]), RangeEnd: []byte(span[1])})
		case 4:
			_, err = kv.DeleteRange(reader, &pb.DeleteRangeRequest{Key: []byte(span[0]), RangeEnd: []byte(span[1])})
		case 5:
			inner := &pb.TxnRequest{Success: []*pb.RequestOp{put()}}
			_, err = kv.Txn(reader, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}},
				Failure: []*pb.RequestOp{put()}})
		default:
			_, err = kv.Put(reader, put().GetRequestPut())
		}
		done[status.Code(err)]++
	}
	if done[codes.OK] < 40 || done[codes.PermissionDenied] < 20 {
		b.t.Errorf("that was no quarrel: %v", done)
	}
}

// sameHoldings compares all that the members have, their users and roles too.
func (b *bed) sameHoldings(c *cluster.Cluster, root context.Context) {
	b.t.Helper()
	_, _, err := c.SameHash(root, 30*time.Second)
	b.check(err)
	var first *holdings
	for _, n := range c.Nodes() {
		h, err := read(root, n.Conn())
		b.check(err)
		if first == nil {
			first = h
		}
		if err := first.same(h); err != nil {
			b.t.Errorf("%s (%s) beside %s (%s): %v", n, n.Program, c.Nodes()[0], c.Nodes()[0].Program, err)
		}
	}
}
