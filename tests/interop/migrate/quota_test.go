package migrate

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kedge/tests/interop/cluster"
)

var quotaFlag = flag.Int64("quota", 20_000_000, "the quota of TestANearlyFullClusterMigrates, in bytes")

// nearlyFull is a cluster of three that reached 90 % of its quota on etcd.
type nearlyFull struct {
	*bed
	c          *cluster.Cluster
	valueBytes int
	keys       int
	etcdBytes  int64 // etcd's dbSize before the migration

	mu     sync.Mutex // held during each write and each transfer of leadership
	leader *cluster.Node
}

// TestANearlyFullClusterMigrates takes each route to kedge and back to etcd. Values
// just over half a page and just over a page get the most padding in kedge's file.
// Values of 6,000 bytes get almost none in etcd's.
func TestANearlyFullClusterMigrates(t *testing.T) {
	routes := map[string]func(*nearlyFull){
		"convert": (*nearlyFull).byConversion,
		"join":    (*nearlyFull).byJoining,
		"restore": (*nearlyFull).byRestoring,
		"churn":   (*nearlyFull).withChurn,
	}
	for name, route := range routes {
		for _, valueBytes := range []int{16, 1000, 1400, 2050, 4100, 5000, 6000, 10_000, 100_000} {
			t.Run(fmt.Sprintf("%s-%d", name, valueBytes), func(t *testing.T) {
				f := &nearlyFull{bed: newBed(t), valueBytes: valueBytes}
				// An election on a busy machine would fail a write.
				f.flags = []string{fmt.Sprint("--quota-backend-bytes=", *quotaFlag), "--election-timeout=3000"}
				f.c = f.cluster(f.etcd, f.etcd, f.etcd)
				f.fill()
				route(f)
			})
		}
	}
}

func (f *nearlyFull) byConversion() {
	defer f.keepWriting()()
	f.convert()
	f.moveEach("etcd", func(n *cluster.Node) {
		n.Stop()
		f.export(n)
		f.restart(n, f.etcd)
	})
}

func (f *nearlyFull) convert() {
	f.moveEach("kedge", func(n *cluster.Node) {
		f.run(filepath.Join(f.beside, "kedgectl"), append(n.CtlFlags(), "migrate", "check", "--data-dir", n.Data())...)
		n.Stop()
		f.restart(n, f.kedge)
	})
}

// outgrowLog proposes more than the 5,000 entries that etcd keeps, so that a new member needs a snapshot.
// Keeping fewer would also send snapshots to followers that lag for a moment.
func (f *nearlyFull) outgrowLog() {
	var clients sync.WaitGroup
	for range 52 {
		clients.Go(func() {
			for range 100 {
				if _, err := pb.NewKVClient(f.leader.Conn()).DeleteRange(f.ctx, &pb.DeleteRangeRequest{Key: []byte("absent")}); err != nil {
					f.t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
}

func (f *nearlyFull) byJoining() {
	f.outgrowLog()
	defer f.keepWriting()()
	for _, program := range []string{f.kedge, f.etcd} {
		f.moveEach(filepath.Base(program), func(n *cluster.Node) {
			_, err := f.c.Replace(f.ctx, n, program)
			f.check(err)
		})
	}
}

func (f *nearlyFull) byRestoring() {
	for _, program := range []string{f.kedge, f.etcd} {
		file := f.save(filepath.Join(f.official, "etcdctl"), f.c.Any(), filepath.Base(program)+".db")
		for _, n := range f.c.Nodes() {
			n.Kill()
		}
		f.c = f.restore(program+"utl", file, program, program, program)
		f.checkMembers("restored on " + filepath.Base(program))
	}
}

// withChurn rewrites all values after the move, restarts, and then frees many pages at once.
func (f *nearlyFull) withChurn() {
	f.convert()
	// A freed page is reused only two commits later, so the remaining tenth of the quota must hold three steps.
	step := f.keys / 50
	for first := 0; first+step <= f.keys; first += step {
		f.compact(f.put(first, step))
	}
	defer f.keepWriting()()
	f.moveEach("kedge after churn", func(n *cluster.Node) {
		n.Kill()
		f.restart(n, f.kedge)
	})
	// This is all keys unless they are small: their tombstones would not fit the quota.
	request := &pb.DeleteRangeRequest{Key: keyOf(0), RangeEnd: keyOf(int(*quotaFlag / 2000))}
	deleted, err := pb.NewKVClient(f.leader.Conn()).DeleteRange(f.ctx, request)
	f.check(err)
	f.compact(deleted.Header.Revision)
	f.checkAlarms("after a large compaction")
}

func keyOf(i int) []byte { return fmt.Appendf(nil, "k%08d", i) }

// put writes count keys in transactions, and returns the last revision.
func (f *nearlyFull) put(first, count int) (revision int64) {
	value := make([]byte, f.valueBytes)
	for i := first; i < first+count; {
		txn := &pb.TxnRequest{}
		for ; i < first+count && len(txn.Success) < min(128, 500_000/f.valueBytes); i++ {
			put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: keyOf(i), Value: value}}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: put})
		}
		response, err := pb.NewKVClient(f.leader.Conn()).Txn(f.ctx, txn)
		f.check(err)
		revision = response.Header.Revision
	}
	return revision
}

// compact waits for every member, because Physical covers only the one that gets the request.
func (f *nearlyFull) compact(revision int64) {
	_, err := pb.NewKVClient(f.leader.Conn()).Compact(f.ctx, &pb.CompactionRequest{Revision: revision, Physical: true})
	f.check(err)
	finished := fmt.Sprintf(`"finished scheduled compaction","compact-revision":%d,`, revision)
	for _, n := range f.c.Nodes() {
		for n.Count(finished) == 0 {
			f.check(f.ctx.Err())
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// dbSize is the size after a commit, which Hash forces.
func (f *nearlyFull) dbSize(n *cluster.Node) int64 {
	_, err := pb.NewMaintenanceClient(n.Conn()).Hash(f.ctx, &pb.HashRequest{})
	f.check(err)
	status, err := n.Status(f.ctx)
	f.check(err)
	return status.DbSize
}

func (f *nearlyFull) fill() {
	var err error
	f.leader, _, err = f.c.Leader(f.ctx)
	f.check(err)
	for target := *quotaFlag / 10 * 9; f.etcdBytes < target; f.etcdBytes = f.dbSize(f.leader) {
		count := 1 + int(max((target-f.etcdBytes)/3, target/500))/(f.valueBytes+80)
		f.put(f.keys, count)
		f.keys += count
	}
	f.checkMembers("filled on etcd")
}

func (f *nearlyFull) write(n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(f.ctx, 30*time.Second)
	defer cancel()
	_, err := pb.NewKVClient(n.Conn()).Put(ctx, &pb.PutRequest{Key: []byte("writer"), Value: []byte("value")})
	return err
}

// keepWriting writes through the leader until stop is called. It never retries, and any error fails the test.
func (f *nearlyFull) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(f.ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		count := 0
		for ; ctx.Err() == nil; count++ {
			f.mu.Lock()
			err := f.write(f.leader)
			f.mu.Unlock()
			if err != nil {
				f.t.Errorf("write %d failed: %v", count, err)
				return
			}
			time.Sleep(25 * time.Millisecond)
		}
		f.t.Logf("%d writes, and none failed", count)
	})
	return func() {
		cancel()
		writer.Wait()
	}
}

// moveEach moves each member while it is a follower.
func (f *nearlyFull) moveEach(to string, move func(*cluster.Node)) {
	for _, n := range f.c.Nodes() {
		f.makeFollower(n)
		move(n)
		f.checkMembers(fmt.Sprintf("%s moved to %s", n, to))
	}
	f.sameEverywhere(f.c)
}

// makeFollower holds the writer back, because etcd drops proposals during a transfer.
func (f *nearlyFull) makeFollower(n *cluster.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	leader, _, err := f.c.Leader(f.ctx)
	f.check(err)
	if f.leader = leader; leader != n {
		return
	}
	next := f.c.Follower(f.leader)
	_, err = pb.NewMaintenanceClient(f.leader.Conn()).MoveLeader(f.ctx, &pb.MoveLeaderRequest{TargetID: next.ID()})
	f.check(err)
	f.leader = next
	f.check(f.c.WaitReady(f.ctx))
}

// checkAlarms requires that every member accepts a write, and that none has ever raised an alarm.
func (f *nearlyFull) checkAlarms(when string) {
	for _, n := range f.c.Nodes() {
		if err := f.write(n); err != nil || n.Count("NOSPACE") > 0 {
			f.t.Fatalf("%s: a write through %s returned %v, and its log has NOSPACE %d times", when, n, err, n.Count("NOSPACE"))
		}
	}
}

// checkMembers also requires a dbSize below the quota, which is what alerts compare.
func (f *nearlyFull) checkMembers(when string) {
	f.checkAlarms(when)
	var percents []int64
	for _, n := range f.c.Nodes() {
		size := f.dbSize(n)
		if size >= *quotaFlag {
			f.t.Fatalf("%s: dbSize of %s is %d, was %d on etcd, and the quota is %d", when, n, size, f.etcdBytes, *quotaFlag)
		}
		percents = append(percents, 100*size / *quotaFlag)
	}
	f.t.Logf("%s: %v %% of the quota", when, percents)
}
