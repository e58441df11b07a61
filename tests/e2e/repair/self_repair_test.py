"""Members with damaged files repair themselves, or say why they cannot. The groups of scenarios run side by side, because
most of their time is spent waiting for election timeouts."""

import concurrent.futures
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb

from harness import programs, tally
from harness.cluster import Cluster, Stubs
from harness.member import Member
from harness.tally import check, check_equal, wait_for

FAST = ("--heartbeat-interval=20", "--election-timeout=200", "--strict-reconfig-check=false")
SHORT_WAL = ("--snapshot-count=10", "--snapshot-catchup-entries=5")
RELEASED_WAL = (*SHORT_WAL, "--max-wals=1")
KEYS = 30


def value(i):
    return b"value-%04d-" % i + b"x" * 200


def attempt(member, call):
    """The response, or None if the member is not available at the moment."""
    try:
        with Stubs(member) as s:
            return call(s)
    except grpc.RpcError:
        return None


def put(member, key, content):
    wait_for("a put", lambda: attempt(member, lambda s: s.kv.Put(pb.PutRequest(key=key, value=content), timeout=10)))


def fill(member):
    for i in range(KEYS):
        put(member, b"key/%04d" % i, value(i))


def wait_for_checkpoint(member):
    """The second file shows that the first has its WAL record."""
    def second_file():
        put(member, b"filler", b"x")
        return len(glob.glob(f"{member.data}/member/snap/*.snap")) >= 2

    wait_for("a checkpoint", second_file)


def read_all(member):
    return attempt(member, lambda s: s.kv.Range(pb.RangeRequest(key=b"key/", range_end=b"key0"), timeout=5))


def check_keys(member):
    response = wait_for("a read", lambda: read_all(member))
    check_equal("the values", [kv.value for kv in response.kvs], [value(i) for i in range(KEYS)])
    return response.header.member_id


def content(path):
    """The preallocated rest of a WAL segment is left out."""
    with open(path, "rb") as file:
        return file.read(4 << 20)


def corrupt(path, text):
    """Changes every copy of the text in the file."""
    offsets = [match.start() for match in re.finditer(re.escape(text), content(path))]
    check(offsets, f"{text} is not in {path}")
    with open(path, "r+b") as file:
        for offset in offsets:
            file.seek(offset)
            file.write(b"#")


def store(member):
    return f"{member.data}/member/snap/db"


def segment(member, folder=None):
    return max(glob.glob(f"{glob.escape(folder or member.data + '/member/wal')}/*.wal"))


def set_aside(folder):
    return [os.path.basename(path) for path in glob.glob(f"{glob.escape(folder)}/damaged/*/*")]


def repairs(member, state="finished"):
    with contextlib.suppress(FileNotFoundError), open(f"{member.data}/damaged/repairs.log") as record:
        return [words[1] for words in map(str.split, record) if words[2:3] == [state]]
    return []


def logged(member, message):
    return [json.loads(line) for line in member.output(10**6).splitlines() if f'"msg":"{message}' in line and line.endswith("}")]


def refusal(member, *words):
    member.begin()
    wait_for("an exit", lambda: not member.running())
    line = member.output(1)
    check(member.process.returncode == 1 and all(word in line for word in words), f"{member.process.returncode}: {line}")
    return json.loads(line)


def files(member):
    return {path: content(path) for path in (store(member), segment(member))}


# --- a cluster of one ---


@contextlib.contextmanager
def alone(*flags):
    """A stopped member that has the keys. {folder} in a flag is its temporary directory."""
    member = Member(*FAST)
    member.flags += [flag.format(folder=member.folder) for flag in flags]
    if RELEASED_WAL[-1] in flags:
        member.environment["KEDGE_TEST_WAL_SEGMENT_BYTES"] = str(64 << 10)
    try:
        fill(member.start())
        if RELEASED_WAL[-1] in flags:
            first = f"{member.data}/member/wal/{0:016x}-{0:016x}.wal"
            wait_for("the release of the first segment",
                     lambda: put(member, b"filler", b"x" * 8000) or not os.path.exists(first))
        if SHORT_WAL[0] in flags:
            wait_for_checkpoint(member)
        member.stop()
        yield member
    except AssertionError as error:
        raise AssertionError(f"{error}\n{member.output(8)}") from error
    finally:
        member.close()


def test_the_wal_is_repaired_locally():
    with alone("--wal-dir={folder}/wal") as member:
        wal = f"{member.folder}/wal"
        name = os.path.basename(segment(member, wal))
        corrupt(segment(member, wal), value(20))
        check_keys(member.start())
        check_equal("repairs", repairs(member), ["wal"])
        check_equal("damaged files beside the WAL", set_aside(wal), [name])
        put(member, b"later", b"x")
        member.kill()
        check_keys(member.start())
        check_equal("repairs after another start", repairs(member), ["wal"])


def test_off_refuses_and_changes_nothing():
    with alone("--self-heal=off") as member:
        corrupt(segment(member), value(20))
        before = files(member)
        refusal(member, "failed to read the write-ahead log", "if you have an intact copy of this WAL")
        corrupt(store(member), value(20))
        refusal(member, "failed to open the database")
        check(content(segment(member)) == before[segment(member)], "the WAL has changed")
        check_equal("the data directory", os.listdir(member.data), ["member"])


def test_a_complete_wal_rebuilds_the_database_three_times_a_day():
    with alone() as member:
        for _ in range(3):
            corrupt(store(member), value(20))
            check_keys(member.start())
            member.stop()
        check_equal("damaged files", set_aside(member.data), ["db"] * 3)
        corrupt(store(member), value(20))
        refusal(member, "the disk is probably failing", f"move {member.data}/damaged elsewhere")
        os.rename(f"{member.data}/damaged", f"{member.folder}/kept")
        check_keys(member.start())


def test_a_whole_wal_is_replayed_past_its_checkpoints():
    with alone(*SHORT_WAL) as member:
        corrupt(store(member), value(20))
        check_keys(member.start())
        member.kill()
        check_keys(member.start())
        check_equal("repairs", repairs(member), ["database"])


def test_the_etcd_readable_copy_rebuilds_the_database():
    with alone("--etcd-readable=always", *RELEASED_WAL) as member:
        corrupt(f"{member.data}/member/snap/tmp.store", value(20))
        check_keys(member.start())
        check_equal("damaged files", set_aside(member.data), ["tmp.store"])


def test_a_background_verification_leads_to_a_repair():
    with alone("--backend-check-first-bytes=1") as member:
        put(member.start(), b"old", value(9999))
        for i in range(40):  # so that the start itself does not read that page
            put(member, b"filler%d" % i, b"f" * 1000)
        member.stop()
        corrupt(store(member), value(9999))
        member.begin()
        wait_for("the repair", lambda: repairs(member) == ["database"])
        check_equal("restarts", repairs(member, "needed"), ["database"])
        check_keys(member)


def test_a_failed_assertion_of_lmdb_leads_to_a_repair():
    with alone() as member:
        member.start().process.send_signal(signal.SIGSTOP)  # a commit could reuse one of the pages meanwhile
        os.waitpid(member.process.pid, os.WUNTRACED)
        data = content(store(member))
        branches = [at for at in range(0, len(data), 4096) if data[at + 10:at + 12] == b"\x01\x00"]
        check(branches, "the database has no branch page")
        with open(store(member), "r+b") as file:
            for at in branches:
                os.pwrite(file.fileno(), b"\x12\x00", at + 12)  # the page now has one child, and LMDB expects two
        member.process.send_signal(signal.SIGCONT)
        check_keys(member)
        check_equal("repairs", repairs(member), ["database"])
        check("Assertion" in logged(member, "restarting the member")[0]["cause"], "another check found the corruption")


def test_files_that_are_not_needed_may_be_corrupt():
    with alone(*SHORT_WAL) as member:
        snap = f"{member.data}/member/snap"
        for path in [*glob.glob(f"{snap}/*.snap"), f"{snap}/db.tmp.index", f"{snap}/db-lock"]:
            with open(path, "wb") as file:
                file.write(b"garbage" * 100)
        check_keys(member.start())
        check_equal("repairs", repairs(member), [])


def test_the_only_member_reports_what_a_restore_would_bring_back():
    with alone("--backup-dir={folder}", *RELEASED_WAL) as member:
        programs.said(member.start(), "--command-timeout=60s", "backup", "now", timeout=120)
        revision = wait_for("a read", lambda: read_all(member)).header.revision
        put(member, b"after the backup", b"x")
        member.stop()
        corrupt(store(member), value(20))
        before = files(member)
        refusal(member, "failed to open the database", "restore a backup with")
        check(files(member) == before and not set_aside(member.data), "the files have changed")
        report = logged(member, "a restore from the backup directory is possible")[-1]
        check(report["restored-revision"] == revision and "log entries" in report["lost"], report)
        subprocess.run(["sh", "-c", f"{programs.BIN}/{report['command']}"], check=True, capture_output=True, timeout=120,
                       env=programs.environment())
        member.data += ".restored"
        check_keys(member.start())


def test_a_marked_database_is_kept_if_it_is_intact_and_the_only_one():
    """As after a read error that has passed."""
    with alone(*RELEASED_WAL) as member:
        open(f"{member.data}/member/repair-database", "x").close()
        check_keys(member.start())
        check_equal("declined repairs", repairs(member, "declined"), ["database"])


# --- three members ---


def voters(cluster):
    listed = programs.kedgectl("member", "list", endpoints=cluster.endpoints)
    return [int(line.split(",")[0], 16) for line in listed.out.splitlines() if line.endswith("false")]


def test_a_corrupt_database_is_fetched_from_the_one_peer_that_runs(cluster):
    member, helper, third = cluster.members
    old_id = check_keys(member)
    member.stop()
    check_keys(helper)  # so it has applied everything that the member's checkpoints cover
    helper.stop()
    third.stop()
    corrupt(store(member), value(20))
    member.begin()
    wait_for("a reason for waiting", lambda: logged(member, "the repair of the member is waiting"))
    check_equal("damaged files while it waits", set_aside(member.data), [])
    helper.begin()
    check_equal("the ID", check_keys(member), old_id)
    check_equal("repairs", (repairs(member), sorted(set_aside(member.data))), (["database"], [f"{0:016x}-{0:016x}.wal", "db"]))
    check(logged(member, "downloaded a snapshot from a peer"), "no download")
    third.start()
    cluster.same_hash()


def check_restarted_in_place(member, count):
    wait_for("the repair", lambda: read_all(member) and len(repairs(member)) == count)
    check_keys(member)
    check(member.running(), "it is another process")
    with open(f"/proc/{member.process.pid}/comm") as name:
        check_equal("the process name", name.read(), "kedge\n")
    for link in glob.glob(f"/proc/{member.process.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            check("/damaged/2" not in os.readlink(link), f"{os.readlink(link)} is still open")


def test_a_failed_read_restarts_the_member(cluster):
    """The name of its data directory looks like a secret, so the server overwrites it in its arguments."""
    member = cluster.members[1]
    member.stop()
    hidden = f"{member.folder}/data?token=secret"
    os.rename(member.data, hidden)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{member.folder}/notify")
        systemd.settimeout(90)
        member.data, member.environment = hidden, {"NOTIFY_SOCKET": f"{member.folder}/notify"}
        member.start()
        while systemd.recv(100) != b"READY=1":
            pass
        corrupt(store(member), value(20))
        wait_for("a read after a restart", lambda: read_all(member) and repairs(member, "needed"))
        while (word := systemd.recv(100)) != b"READY=1":
            check(word.startswith(b"EXTEND_TIMEOUT"), word)
    member.environment = {}
    check_restarted_in_place(member, 1)


def test_a_memory_fault_restarts_the_member(cluster):
    """A page of a truncated file raises SIGBUS, as one on a bad sector does. The second fault needs the signal unblocked."""
    member = cluster.members[2]
    for count in (1, 2):
        check_keys(member)
        os.truncate(store(member), 8192)
        check_restarted_in_place(member, count)
    cluster.same_hash()


def test_a_lost_disk_needs_one_command(cluster):
    member, other, _ = cluster.members
    old_id = check_keys(member)
    wait_for("its name on the others", lambda: all(read_all(each) for each in cluster.members))
    member.kill()
    shutil.rmtree(member.data)
    said = refusal(member, "has already been bootstrapped", "`kedgectl member replace m1`", "`--self-heal=replace`")
    check("needs a new ID" in said["not-repaired"], said)
    cluster.change("remove", f"{old_id:x}")
    cluster.change("add", member.name, "--learner", f"--peer-urls={member.peer_url}")
    join_and_promote(cluster, member, other, old_id)


def wait_for_learner(cluster, member):
    for other in cluster.running():
        wait_for("the learner on every member", lambda other=other: other is member or any(
            member.peer_url in line and "unstarted" in line
            for line in programs.kedgectl("member", "list", "--consistency=s", endpoints=other.endpoint).out.splitlines()))


def join_and_promote(cluster, member, other, old_id):
    """With the flags of its first start."""
    wait_for_learner(cluster, member)
    member.begin()
    line = wait_for("a started learner", lambda: next((
        line for line in programs.kedgectl("member", "list", endpoints=other.endpoint).out.splitlines()
        if f", started, {member.name}," in line and line.endswith("true")), None))
    wait_for("the promotion", lambda: int(line.split(",")[0], 16) in voters(cluster) or
             programs.kedgectl("member", "promote", line.split(",")[0], endpoints=other.endpoint).status == 0)
    check(check_keys(member) != old_id, "it has kept its ID")


def test_a_removed_member_comes_back_only_when_it_is_added(cluster):
    other, member, _ = cluster.members
    old_id = check_keys(member)
    member.stop()
    cluster.change("remove", f"{old_id:x}")
    member.flags.append("--self-heal=replace")
    member.begin()
    wait_for("an exit", lambda: not member.running())
    check_equal("voters", len(wait_for("a member list", lambda: voters(cluster))), 2)
    cluster.change("add", member.name, "--learner", f"--peer-urls={member.peer_url}")
    join_and_promote(cluster, member, other, old_id)
    check("db" in set_aside(member.data) and any(name.endswith(".wal") for name in set_aside(member.data)),
          set_aside(member.data))


def test_a_member_that_lost_its_wal_replaces_itself(cluster):
    member, other, _ = cluster.members
    old_id = check_keys(member)
    member.stop()
    os.truncate(segment(member), 0)
    member.flags.append("--self-heal=replace")
    member.begin()
    wait_for("three voters without the old ID", lambda: len(ids := voters(cluster)) == 3 and old_id not in ids, 180)
    check(check_keys(member) != old_id, "it has kept its ID")
    check_equal("repairs", repairs(member), ["replace"])
    wait_for("no marks", lambda: not glob.glob(f"{member.data}/member/repair-*"))
    put(other, b"later", b"x")
    cluster.same_hash()


def on_cluster(*tests):
    with Cluster(3, *FAST, *SHORT_WAL) as cluster:
        fill(cluster.start(wait=120).members[0])
        for member in cluster.members:
            wait_for_checkpoint(member)
        tally.in_turn(tests, cluster, state=cluster.last_words)


def on_single_members():
    for test in tally.scenarios(globals()):
        if test.__code__.co_argcount == 0:
            tally.scenario(test)


def main():
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        groups = [
            pool.submit(on_single_members),
            pool.submit(on_cluster, test_a_corrupt_database_is_fetched_from_the_one_peer_that_runs,
                        test_a_failed_read_restarts_the_member, test_a_memory_fault_restarts_the_member),
            pool.submit(on_cluster, test_a_lost_disk_needs_one_command, test_a_removed_member_comes_back_only_when_it_is_added),
            pool.submit(on_cluster, test_a_member_that_lost_its_wal_replaces_itself),
        ]
        for group in groups:
            group.result()
    tally.end()


if __name__ == "__main__":
    main()
