"""Several members that are one cluster, on free loopback ports, each stopped by its process id."""

import time

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb
from etcd3.etcdrpc import rpc_pb2_grpc as stubs

from harness.member import Member, close
from harness.programs import kedgectl
from harness.tally import wait_for

# A membership change that fails with one of these errors may still be applied. The next attempt is then refused.
IN_DOUBT = ("timed out", "deadline exceeded", "leader changed")
ALREADY_DONE = {"add": "Peer URLs already exists", "remove": "member not found"}


class Cluster:
    def __init__(self, size=3, *flags, program=None, scheme="http", identity=(), members=None):
        """identity: the flags with which a tool calls it over TLS (certificates.client_flags). members: instead of new ones."""
        size = len(members) if members else size
        self.flags, self.program, self.made, self.scheme, self.identity = flags, program, size, scheme, identity
        self.members = members or [Member(*flags, program=program, name=f"m{i + 1}", scheme=scheme) for i in range(size)]
        initial = self.initial()
        for member in self.members:
            member.initial = initial

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def initial(self, *more):
        return ",".join(f"{m.name}={m.peer_url}" for m in [*self.members, *more])

    def start(self, *members, wait=60):
        """Starts these members, or all."""
        for member in members or self.members:
            member.begin()
        for member in members or self.members:
            member.wait_ready(wait)
        return self

    def kill(self, *members):
        for member in members or self.members:
            if member.running():
                member.kill()

    def joining(self):
        """A member to be added: started by the caller once the cluster knows it."""
        self.made += 1
        member = Member(*self.flags, program=self.program, name=f"m{self.made}", scheme=self.scheme)
        member.initial, member.state = self.initial(member), "existing"
        return member

    @property
    def endpoints(self):
        return ",".join(m.endpoint for m in self.members)

    def running(self):
        return [m for m in self.members if m.running()]

    def leader(self, wait=30):
        """The member that takes itself for the leader of the highest term that any knows."""
        end = time.monotonic() + wait
        while time.monotonic() < end:
            leader, leader_term, highest = None, 0, 0
            for member in self.running():
                try:
                    with Stubs(member, self.identity) as s:
                        status = s.maintenance.Status(pb.StatusRequest(), timeout=1)
                except grpc.RpcError:
                    continue
                highest = max(highest, status.raftTerm)
                if status.leader == status.header.member_id and status.raftTerm >= leader_term:
                    leader, leader_term = member, status.raftTerm
            if leader is not None and leader_term == highest:
                return leader
            time.sleep(0.02)
        raise AssertionError(f"no leader within {wait} s")

    def raise_term(self):
        """Transfers leadership until the term is well above that of a new cluster."""
        for member in self.members * 3:
            wait_for("a transfer", lambda member=member: kedgectl("move-leader", member.name, endpoints=self.endpoints).status == 0)

    def followers(self):
        leader = self.leader()
        return [m for m in self.running() if m is not leader]

    def wait_connected(self, wait=60):
        """Until membership changes are no longer refused as unhealthy, which takes five seconds of connection to all others."""
        taken = pb.MemberAddRequest(peerURLs=[self.members[0].peer_url])
        for member in self.members:
            with Stubs(member, self.identity) as s:
                wait_for(f"the connections of {member.name}",
                         lambda s=s: ALREADY_DONE["add"] in s.cluster.MemberAdd.future(taken, timeout=wait).details(), wait, 0.1)

    def change(self, *arguments, wait=60):
        """kedgectl member …, tried until it is taken: all members must have been there for five seconds."""
        end, in_doubt = time.monotonic() + wait, False
        while (result := kedgectl("member", *arguments, endpoints=self.endpoints)).status != 0:
            if in_doubt and arguments[0] in ALREADY_DONE and ALREADY_DONE[arguments[0]] in result.errors:
                break
            in_doubt |= any(text in result.errors for text in IN_DOUBT)
            if time.monotonic() > end:
                raise AssertionError(f"member {arguments}: {result.errors}")
            time.sleep(0.1)
        return result.out

    def last_words(self):
        """Of each member's log, to be shown with what went wrong."""
        return "\n".join(f"--- {m.name}{'' if m.running() else ' (ended)'}\n{m.output(12)[:4000]}" for m in self.members)

    def same_hash(self, wait=30):
        """Waits until HashKV is equal on all members that run; gives it."""
        end = time.monotonic() + wait
        while True:
            try:
                hashes, revision = [], 0
                for member in self.running():
                    with Stubs(member, self.identity) as s:
                        revision = revision or s.kv.Range(pb.RangeRequest(key=b"x"), timeout=5).header.revision
                        answer = s.maintenance.HashKV(pb.HashKVRequest(revision=revision), timeout=10)
                        hashes.append((answer.hash, answer.compact_revision))
                if len(set(hashes)) == 1:
                    return hashes[0][0]
            except grpc.RpcError as error:
                hashes = error
            if time.monotonic() > end:
                raise AssertionError(f"hashes differ: {hashes}")
            time.sleep(0.1)

    def close(self):
        close(*self.members)


def credentials(identity):
    """Of --cacert=, --cert= and --key=."""
    files = []
    for flag in identity:
        with open(flag.split("=", 1)[1], "rb") as file:
            files.append(file.read())
    return grpc.ssl_channel_credentials(files[0], files[2], files[1])


class Stubs:
    """A connection to one member, for `with`."""

    def __init__(self, member, identity=()):
        options = [("grpc.enable_retries", 0), ("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]
        self.channel = grpc.secure_channel(member.endpoint, credentials(identity), options=options) if identity else \
            grpc.insecure_channel(member.endpoint, options=options)
        self.kv = stubs.KVStub(self.channel)
        self.lease = stubs.LeaseStub(self.channel)
        self.watch = stubs.WatchStub(self.channel)
        self.cluster = stubs.ClusterStub(self.channel)
        self.maintenance = stubs.MaintenanceStub(self.channel)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.channel.close()

    def put(self, key, value=b"v", timeout=60):
        """Returns the revision."""
        return self.kv.Put(pb.PutRequest(key=key, value=value), timeout=timeout).header.revision


def put(member, key, value=b"v", timeout=60):
    """Stubs.put on a connection of its own."""
    with Stubs(member) as s:
        return s.put(key, value, timeout)


def status_of(member):
    with Stubs(member) as s:
        return s.maintenance.Status(pb.StatusRequest(), timeout=60)


def id_of(member):
    return status_of(member).header.member_id
