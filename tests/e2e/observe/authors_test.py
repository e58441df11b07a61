"""Many clients write at random through all members, while leadership moves and a leader stands still: `history` has each
change once, and says of each whose it was. There are puts, deletes, txns of up to 100 operations, and calls whose end the
client has not seen."""

import base64
import json
import random
import signal
import time

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness.programs import kedgectl
from harness.tally import check, check_equal, wait_for
from harness.writer import Writer


class Author(Writer):
    """Has a name of its own as a program, and writes it into each value. What it was told is in `made`: (key, revision)."""

    def __init__(self, number, member):
        self.agent, self.random, self.made = f"writer{number}", random.Random(number), set()
        self.channel = grpc.insecure_channel(member.endpoint, options=[
            ("grpc.primary_user_agent", self.agent), ("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0)])
        self.kv = stubs.KVStub(self.channel)
        super().__init__(self.change, pause=0, tolerate=grpc.RpcError)

    def key(self):
        return b"/w/%03d" % self.random.randrange(300)

    def put(self):
        key = self.key()
        return {key}, self.kv.Put(pb.PutRequest(key=key, value=self.agent.encode()), timeout=5)

    def delete(self):
        key = self.key()
        answer = self.kv.DeleteRange(pb.DeleteRangeRequest(key=key), timeout=5)
        return {key} if answer.deleted else set(), answer

    def txn(self):
        keys = {self.key() for _ in range(self.random.choice((1, 2, 100)))}
        puts = [pb.RequestOp(request_put=pb.PutRequest(key=key, value=self.agent.encode())) for key in keys]
        return keys, self.kv.Txn(pb.TxnRequest(success=puts), timeout=5)

    def change(self, _):
        keys, answer = self.random.choice((self.put, self.put, self.put, self.delete, self.txn))()
        self.made.update((key.decode(), answer.header.revision) for key in keys)
        time.sleep(self.random.random() / 20)


def move_leader(cluster):
    leader = cluster.leader()
    target = random.choice([m for m in cluster.members if m is not leader])
    kedgectl("move-leader", target.name, endpoints=leader.endpoint)
    wait_for("leadership moves", lambda: cluster.leader() is target, 20)


def stand_still(member, seconds):
    member.process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    member.process.send_signal(signal.SIGCONT)


def changes_of(cluster):
    """(key, revision) -> what history says of it."""
    result = kedgectl("history", "/w/", "--prefix", "--limit=10000", "-w", "json", endpoints=cluster.endpoints)
    check_equal("history", (result.status, result.errors), (0, ""))
    answer = json.loads(result.out)
    check(not answer.get("more"), "there are more changes than it tells")
    changes = {(base64.b64decode(change["key"]).decode(), change["revision"]): change for change in answer["changes"]}
    check_equal("changes that are told twice", len(answer["changes"]) - len(changes), 0)
    return changes


def test_each_change_is_its_author_s(cluster, stack):
    writers = [stack.enter_context(Author(i, cluster.members[i % 3])) for i in range(6)]
    for _ in range(3):
        time.sleep(0.7)
        move_leader(cluster)
    stand_still(cluster.leader(), 2.5)
    for writer in writers:
        writer.wait_for_more(10)
        writer.stop()
    changes = changes_of(cluster)
    told = {change: writer.agent for writer in writers for change in writer.made}
    check_equal("changes that nobody finds", sorted(set(told) - set(changes)), [])
    wrong = [(change, agent, changes[change].get("agent")) for change, agent in told.items()
             if not changes[change].get("agent", "").startswith(agent + " ")]
    check_equal("another one's", wrong[:5], [])
    others = {change for change in changes if change not in told}
    check(len(told) > 1000 and len({revision for _, revision in told}) > 200, f"{len(told)} changes")
    agents = {writer.agent for writer in writers if writer.errors}
    check_equal("changes in doubt without their author",
                [c for c in others if changes[c].get("agent", "").split(" ")[0] not in agents][:5], [])
