"""kedgectl with servers that give watches numbers of their own, as etcd's grpc-proxy, kine and old servers do: nothing that
watches may count on a number that it asked for. The official proxy takes part where it has been built."""

import concurrent.futures
import signal

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import grpc_proxy
from harness.member import Member
from harness.programs import ETCD, KEDGECTL, Running, begin, ended, said
from harness.tally import check, check_equal, wait_for

pytestmark = pytest.mark.quick

FIRST = 100


class Proxy(grpc.GenericRpcHandler):
    """Passes all calls on to a member; its watches have numbers from FIRST on, whatever is asked for."""

    def __init__(self, member):
        self.folder = member.folder
        self.channel = grpc.insecure_channel(member.endpoint)
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), handlers=[self])
        self.endpoint = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def service(self, details):
        watches = details.method.endswith("/Watch")

        def forward(requests, context):
            onward = self.channel.stream_stream(details.method)(map(without_number, requests) if watches else requests)
            context.add_callback(onward.cancel)
            try:
                yield from map(renumbered, onward) if watches else onward
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())

        return grpc.stream_stream_rpc_method_handler(forward)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.stop(None).wait()
        self.channel.close()


def without_number(message):
    request = pb.WatchRequest.FromString(message)
    if request.HasField("create_request"):
        request.create_request.DiscardUnknownFields()  # its number is one to these messages
    return request.SerializeToString()


def renumbered(message):
    response = pb.WatchResponse.FromString(message)
    response.watch_id += FIRST if response.watch_id >= 0 else 0
    return response.SerializeToString()


def see_changes(server, member, name):
    """One watch, and several of one stream, each with its own events."""
    said(member, "put", f"{name}/a", "old")
    one, several = Running(server, "watch", f"{name}/a", "--rev=1"), Running(server, "watch", "-i")
    wait_for("the event", lambda: f"{name}/a\nold\n" in one.text())
    for key in (f"{name}/a", f"{name}/b", f"{name}/c"):
        several.say(f"watch {key} --rev=1")
        said(member, "put", key, "new")
        wait_for(f"the event of {key}", lambda event=f"PUT\n{key}\nnew\n": event in several.text())
    said(member, "put", f"{name}/b", "last")
    wait_for("the last event", lambda: several.text().endswith(f"PUT\n{name}/b\nlast\n"))
    check_equal("events of b", several.text().count(f"\n{name}/b\n"), 2)


def test_watches_see_their_events(member):
    with Proxy(member) as proxy:
        see_changes(proxy, member, "ours")
        progress = Running(proxy, "watch", "-i")
        progress.say("watch p")
        progress.say("progress")
        wait_for("progress", lambda: progress.text().startswith("progress notify: "))


def test_a_watch_that_goes_on_behind_a_lost_stream_takes_its_new_number(member):
    with Proxy(member) as proxy:
        watch = Running(proxy, "watch", "-i")
        for name in ("x", "y"):
            watch.say(f"watch m/{name} --rev=1")
        said(member, "put", "m/y", "1")
        wait_for("an event", lambda: "m/y\n1\n" in watch.text())
        member.kill()
        member.start()
        said(member, "put", "m/x", "2")
        said(member, "put", "m/y", "3")
        wait_for("events behind the restart", lambda: "m/x\n2\n" in watch.text() and "m/y\n3\n" in watch.text())
        check_equal("events", watch.text().count("PUT"), 3)


def test_locks_elections_and_mirrors_work(member):
    other = Member()
    with Proxy(member) as proxy:
        holder = begin(KEDGECTL, f"--endpoints={proxy.endpoint}", "lock", "l")
        listener = Running(proxy, "elect", "-l", "e")
        check(holder.stdout.readline().startswith("l/"), "no lock")
        waiter = begin(KEDGECTL, f"--endpoints={proxy.endpoint}", "lock", "l", "echo", "mine")
        wait_for("the waiter", lambda: len(said(member, "get", "l/", "--prefix", "--keys-only").split()) == 2)
        holder.send_signal(signal.SIGINT)
        check_equal("the holder", ended(holder).status, 0)
        check_equal("the waiter", ended(waiter), (0, "mine\n", ""))
        leader = begin(KEDGECTL, f"--endpoints={proxy.endpoint}", "elect", "e", "me")
        check(leader.stdout.readline().startswith("e/"), "nobody leads")
        wait_for("the leader", lambda: listener.text().endswith("\nme\n"))
        leader.send_signal(signal.SIGINT)
        check_equal("the leader", ended(leader).status, 0)
        Running(proxy, "make-mirror", other.start().endpoint)
        for value in ("1", "2"):
            said(member, "put", "mirrored", value)
            wait_for("the copy", lambda v=value: said(other, "get", "mirrored") == f"mirrored\n{v}\n")


@pytest.mark.etcd
def test_the_official_proxy(member):
    with grpc_proxy.Proxy(ETCD, f"--endpoints={member.endpoint}") as proxy:
        see_changes(proxy, member, "official")
