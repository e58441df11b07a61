"""What a start that is refused advises, followed to the letter: each way leads to a member that serves its data."""

import os
import re
import shutil
import signal
import subprocess

import pytest

from harness import programs
from harness.clients.gateway import b64, post, put
from harness.cluster import Cluster
from harness.member import Member
from harness.subjects.repair import refusal
from harness.tally import check, until


def get(member, key):
    return any(post(member, "kv/range", {"key": b64(key)}).get("kvs", []))


def commands(text):
    """What is to be typed, as it stands between backticks."""
    return [typed for typed in re.findall("`([^`]*)`", text) if not typed.startswith("--")]


def type_in(command, endpoint=None):
    """In a shell, with this build's programs under the names that the text has."""
    folder = os.path.dirname(programs.KEDGE)
    names = f'kedgectl() {{ {folder}/kedgectl --endpoints={endpoint} "$@"; }}; kedgeutl() {{ {folder}/kedgeutl "$@"; }}; '
    done = subprocess.run(["bash", "-c", names + command], capture_output=True, text=True, timeout=60, check=False,
                          env=programs.environment())
    check(done.returncode == 0, f"{command}: {done}")
    return done.stdout


def flags_of(text):
    """The flags to start with."""
    return dict(flag[2:].split("=", 1) for typed in re.findall("`(--[^`]*=[^`]*)`", text) for flag in typed.split())


def restored(member, refused):
    """The one that is left does as it is told: `snapshot restore`, then a start on the new directory."""
    command = next(c for c in commands(refused["advice"]) if "snapshot restore" in c)
    type_in(command)
    member.data = flags_of(refused["advice"])["data-dir"]
    member.flags = [flag for flag in member.flags if not flag.startswith("--wal-dir")]
    member.start()


def lone(*flags, program=None):
    """A member with something in it, stopped."""
    member = Member(*flags, program=program)
    member.environment = {"KEDGE_SELF_HEAL": "off"}  # self_repair_test.py has the default
    put(member.start(), "a")
    member.stop()
    return member


@pytest.fixture
def member():
    return lone()


@pytest.mark.quick
def test_only_the_store_was_saved(member):
    shutil.rmtree(f"{member.data}/member/wal")
    restored(member, refusal(member, "there is a database but no write-ahead log"))
    check(get(member, "a"), "the key is gone")


@pytest.mark.quick
def test_a_forgotten_wal_dir(member):
    wal = os.path.join(member.folder, "log of its own")
    os.rename(f"{member.data}/member/wal", wal)
    said = refusal(member, "there is a database but no write-ahead log", "if the WAL has a dedicated directory")
    check("--wal-dir" in said["advice"], said)
    member.flags = [f"--wal-dir={wal}"]
    check(get(member.start(), "a"), "the key is gone")


@pytest.mark.quick
def test_a_wal_dir_too_many(member):
    member.flags = [f"--wal-dir={member.folder}/elsewhere"]
    refusal(member, f"there is a WAL in {member.data}/member/wal: to use it, omit --wal-dir")
    member.flags = []
    check(get(member.start(), "a"), "the key is gone")


@pytest.mark.quick
def test_the_store_of_another_member():
    member, other = lone(), lone()
    shutil.copy(f"{other.data}/member/snap/db", f"{member.data}/member/snap/db")
    restored(member, refusal(member, "the database belongs to another member", "were directories swapped?"))
    check(get(member, "a"), "the key is gone")


@pytest.mark.quick
def test_a_log_that_is_an_older_copy(member):
    shutil.copytree(f"{member.data}/member/wal", f"{member.folder}/older")
    member.start()
    for i in range(30):
        put(member, f"later{i}")
    member.stop()
    shutil.rmtree(f"{member.data}/member/wal")
    os.rename(f"{member.folder}/older", f"{member.data}/member/wal")
    restored(member, refusal(member, "ends before the database's last applied entry", "the WAL is an older copy"))
    check(get(member, "later29"), "the last key is gone")


def damage(path, offset=0):
    with open(path, "r+b") as f:
        f.seek(offset)
        f.write(b"damaged")


@pytest.mark.quick
def test_a_damaged_store_beside_a_whole_log(member):
    damage(f"{member.data}/member/snap/db")
    type_in(commands(refusal(member, "failed to open the database", "the WAL has every entry")["advice"])[0])
    check(get(member.start(), "a"), "the key is gone")


@pytest.mark.quick
def test_a_damaged_store_and_a_backup():
    member = lone("--snapshot-count=10", "--snapshot-catchup-entries=1")
    backup = f"{member.folder}/backup"
    member.start()
    for i in range(30):
        put(member, f"b{i}")
    programs.said(member, "snapshot", "save", backup)
    member.stop()
    damage(f"{member.data}/member/snap/db")
    said = refusal(member, "failed to open the database", "restore a backup with")
    restored(member, {"advice": said["advice"].replace("BACKUP", backup)})
    check(get(member, "b29"), "the key is gone")


@pytest.mark.quick
def test_a_damaged_log(member):
    folder = f"{member.data}/member/wal"
    damage(os.path.join(folder, next(f for f in os.listdir(folder) if f.endswith(".wal"))), 300)
    restored(member, refusal(member, "failed to read the write-ahead log", "intact copy"))
    check(get(member, "a"), "the key is gone")


@pytest.mark.etcd
def test_a_store_of_etcds_without_its_log():
    member = lone(program=programs.ETCD)
    member.program = programs.KEDGE
    shutil.rmtree(f"{member.data}/member/wal")
    restored(member, refusal(member, "cannot convert the etcd database", "it has no write-ahead log"))
    check(get(member, "a"), "the key is gone")


def life(member, backup, *keys):
    """What `snapshot restore` makes for this member of the backup, started and written to if there are keys; its folder."""
    folder = f"{member.folder}/life{len(os.listdir(member.folder))}"
    done = programs.kedgeutl("snapshot", "restore", backup, f"--data-dir={folder}", f"--name={member.name}",
                             f"--initial-cluster={member.initial}", f"--initial-advertise-peer-urls={member.peer_url}")
    check(done.status == 0, done)
    if keys:
        member.data = folder
        member.start()
        for key in keys:
            put(member, key)
        member.stop()
    return folder


@pytest.mark.quick
def test_a_restored_store_beside_an_older_log(member):
    """Of the first life, or of an earlier restore: its entries are of keys that the store has not seen so."""
    backup = f"{member.folder}/backup"
    shutil.copy(f"{member.data}/member/snap/db", backup)
    earlier = life(member, backup, "earlier")
    for older in (f"{member.folder}/data", earlier):
        shutil.copy(f"{life(member, backup)}/member/snap/db", f"{older}/member/snap/db")
        member.data = older
        restored(member, refusal(member, "the database was restored from a backup", "use the whole directory"))
        check(get(member, "a") and not get(member, "earlier"), "two lives are mixed")
        member.stop()


@pytest.mark.quick
def test_a_store_and_a_log_of_two_lives(member):
    backup = f"{member.folder}/backup"
    shutil.copy(f"{member.data}/member/snap/db", backup)
    one, other = life(member, backup, "b", "c"), life(member, backup, "d", "e", "f", "g")
    shutil.copy(f"{one}/member/snap/db", f"{other}/member/snap/db")
    member.data = other
    restored(member, refusal(member, "they come from different Raft logs of this member"))
    check(get(member, "c") and not get(member, "d"), "two lives are mixed")


# --- permissions ---

SOMEBODY = 65534


def as_somebody(member):
    """The member's process is another user's, who may look into its folder."""
    os.chmod(member.folder, 0o755)
    member.under = ["setpriv", f"--reuid={SOMEBODY}", f"--regid={SOMEBODY}", "--clear-groups"]


def permitted(member, path, owner=0):
    """It says who lacks what; after that was given it starts."""
    said = refusal(member, "cannot access the member's data", f"{path} is owned by user {owner}",
                   f"this process runs as user {SOMEBODY}")
    type_in(commands(said["advice"])[0])
    member.start()


@pytest.mark.root
def test_data_of_another_user(member):
    as_somebody(member)
    permitted(member, member.data)
    check(get(member, "a"), "the key is gone")


@pytest.mark.root
def test_one_file_of_another_user(member):
    """A tool was run as root."""
    as_somebody(member)
    subprocess.run(["chown", "-R", f"{SOMEBODY}", member.data], check=True)
    os.chown(f"{member.data}/member/snap/db", 0, 0)
    permitted(member, f"{member.data}/member/snap/db")
    check(get(member, "a"), "the key is gone")


@pytest.mark.root
def test_a_folder_that_cannot_be_made():
    member = Member()
    as_somebody(member)
    member.data = os.path.join(member.folder, "a/b/data")
    permitted(member, member.folder)
    member.stop()
    member.flags = [f"--wal-dir={member.folder}/wal/x"]
    said = refusal(member, f"{member.folder} is owned by user 0", "choose another directory with --wal-dir")
    check(f"{member.folder}/wal/x" in said["advice"], said)


@pytest.mark.root
def test_a_folder_above_that_lets_nobody_through(member):
    as_somebody(member)
    subprocess.run(["chown", "-R", f"{SOMEBODY}", member.data], check=True)
    above = os.path.join(member.folder, "with blanks")
    os.mkdir(above, 0o700)
    os.rename(member.data, f"{above}/data")
    member.data = f"{above}/data"
    permitted(member, above)
    check(get(member, "a"), "the key is gone")
    member.stop()
    os.chmod(member.data, 0o500)  # its own user took the right away
    permitted(member, member.data, SOMEBODY)


@pytest.mark.root
def test_a_tool_that_may_not_read(member):
    as_somebody(member)
    for arguments in (["snapshot", "status", f"{member.data}/member/snap/db"], ["check", member.data],
                      ["defrag", "--data-dir", member.data], ["snapshot", "restore", "/dev/null", "--data-dir", "/proc/x/y"]):
        done = programs.run(*member.under, programs.KEDGEUTL, *arguments)
        whose = f"{member.data} is owned by user 0" in done.errors
        check(done.status != 0 and whose == ("/proc/x/y" not in arguments), done)


# --- members of a cluster ---


@pytest.fixture
def cluster():
    cluster = Cluster(3, "--self-heal=off").start()
    put(cluster.leader(), "a")
    cluster.same_hash()
    return cluster


def type_all(cluster, text):
    """What is said to another member; gives the --initial-cluster that the last command prints."""
    for command in commands(text):
        if command.startswith("kedgectl"):
            printed = until(lambda command=command: tried(command, cluster.running()[0].endpoint), 20, 0.3)
    return re.search('ETCD_INITIAL_CLUSTER="(.*)"', printed).group(1)


def rejoin(cluster, member, text):
    """Removed if need be and added again, as the text has it; then started as it says."""
    member.initial = type_all(cluster, text)
    shutil.rmtree(member.data, ignore_errors=True)
    member.state = flags_of(text)["initial-cluster-state"]
    check(get(member.start(), "a"), "the key is not there")


def tried(command, endpoint):
    """A member may be added or removed once all have been there for five seconds."""
    try:
        return type_in(command, endpoint)
    except AssertionError as error:
        if "unhealthy" in str(error):
            return None
        raise


def lose_disk(member):
    if member.running():
        member.kill()
    shutil.rmtree(member.data)
    member.state = "new"


def test_a_disk_that_was_lost(cluster):
    member = cluster.followers()[0]
    lose_disk(member)
    rejoin(cluster, member, refusal(member, "has already been bootstrapped")["error"])


def test_added_again_and_started_as_a_founder(cluster):
    member = cluster.followers()[0]
    lose_disk(member)
    type_all(cluster, refusal(member, "has already been bootstrapped")["error"])
    said = refusal(member, "this member was added to cluster")["error"]  # the state is still "new"
    flags = flags_of(said)
    member.state, member.initial = flags["initial-cluster-state"], flags["initial-cluster"]
    check(get(member.start(), "a"), "the key is not there")


def test_removed_and_started_as_a_founder(cluster):
    member = cluster.followers()[0]
    lose_disk(member)
    remove = commands(refusal(member, "has already been bootstrapped")["error"])[0]
    until(lambda: tried(remove, cluster.running()[0].endpoint), 20, 0.3)
    rejoin(cluster, member, refusal(member, "is not (or no longer) part of it")["error"])


def test_what_a_start_as_a_founder_left_is_no_hindrance(cluster):
    """Nobody else could be asked when it was started, so it began as one of three."""
    member = cluster.followers()[0]
    lose_disk(member)
    type_all(cluster, refusal(member, "has already been bootstrapped")["error"])
    others = cluster.running()
    for other in others:
        other.process.send_signal(signal.SIGSTOP)
    begun = "starting local member"
    before = member.output(10000).count(begun)
    member.begin()
    check(until(lambda: member.output(10000).count(begun) > before, 10), "it did not begin")
    for other in others:
        other.process.send_signal(signal.SIGCONT)
    member.process.may_exit(0)
    check(until(lambda: not member.running(), 20), "it goes on")
    check("permanently removed" in member.output() and "unless it has already been added again" in member.output(), member.output())
    member.state = "existing"
    check(get(member.start(), "a"), "the key is not there")
    check("discarding the data directory of a failed bootstrap" in member.output(100), member.output(100))


def test_a_member_that_was_not_added(cluster):
    member = cluster.joining()
    for state, words in (("existing", "This member was not added"), ("new", "is not (or no longer) part of it")):
        member.state = state
        rejoin_text = refusal(member, words)["error"]
    rejoin(cluster, member, rejoin_text)


def test_a_first_start_without_the_cluster_is_no_hindrance(cluster):
    """The flags were forgotten: it led a cluster of its own, which nobody has written to."""
    member = cluster.joining()
    joins = member.initial
    cluster.change("add", member.name, f"--peer-urls={member.peer_url}")
    member.state, member.initial = "new", f"{member.name}={member.peer_url}"
    member.start()
    member.stop()
    member.start()
    member.stop()
    member.state, member.initial = "existing", joins
    check(get(member.start(), "a"), "it is still alone")


def test_a_store_without_its_log_in_a_cluster(cluster):
    member = cluster.followers()[0]
    member.stop()
    shutil.rmtree(f"{member.data}/member/wal")
    rejoin(cluster, member, refusal(member, "if the other members are running: run")["advice"])


def copy_from_another(cluster, member, copy):
    """The member's disk is lost, and somebody helps himself to what a member has that is well."""
    lose_disk(member)
    other = next(m for m in cluster.running() if m is not cluster.leader())
    other.stop()
    copy(other.data, member.data)
    other.start()


def copy_store(there, here):
    os.makedirs(f"{here}/member/snap")
    shutil.copy(f"{there}/member/snap/db", f"{here}/member/snap/db")


def test_the_store_of_another_member_of_the_cluster(cluster):
    """It is this member that has to be removed, not the one whose data it is."""
    member = cluster.leader()
    copy_from_another(cluster, member, copy_store)
    rejoin(cluster, member, refusal(member, "there is a database but no write-ahead log")["advice"])
    check(cluster.running() == cluster.members, "a member that was well is gone")


def test_all_data_of_another_member(cluster):
    """Two processes with one vote would be able to elect two leaders."""
    member = cluster.leader()
    copy_from_another(cluster, member, shutil.copytree)
    rejoin(cluster, member, refusal(member, "the data directory belongs to another member")["advice"])
    check(cluster.running() == cluster.members, "a member that was well is gone")
