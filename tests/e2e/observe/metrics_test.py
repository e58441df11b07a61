"""/metrics as Prometheus reads it: the families that etcd's dashboards and alert rules query are there and tell the truth, on three
members of which one goes. Where there is an official etcd (build/interop/bin/etcd) all that it shows is there and looks the same, but
for what tests/data/metrics-not-shown.tsv gives a reason for."""

import gzip
import socket
import struct
from pathlib import Path

import pytest

from harness.clients.metrics_page import Page
from harness.member import Member
from harness.programs import ETCD, ROOT, kedgectl
from harness.tally import check, check_equal, wait_for

QUERIED = """etcd_server_has_leader etcd_server_is_leader etcd_server_leader_changes_seen_total etcd_server_proposals_failed_total
etcd_server_proposals_committed_total etcd_server_proposals_applied_total etcd_server_proposals_pending etcd_server_quota_backend_bytes
etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_disk_wal_fsync_duration_seconds
etcd_disk_backend_commit_duration_seconds etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total
etcd_network_peer_sent_bytes_total etcd_network_peer_received_bytes_total etcd_network_peer_sent_failures_total
etcd_network_peer_round_trip_time_seconds grpc_server_started_total grpc_server_handled_total grpc_server_handling_seconds
process_resident_memory_bytes process_start_time_seconds""".split()
LEFT_OUT = Path(ROOT, "tests/data/metrics-not-shown.tsv")


@pytest.mark.flags("--metrics=extensive")
def test_three_members_and_one_that_goes(cluster):
    for i in range(20):
        check_equal("put", kedgectl("put", f"k{i}", "v", endpoints=cluster.members[i % 3].endpoint).status, 0)
    pages = [Page(m) for m in cluster.members]
    check_equal("missing", [name for name in QUERIED for page in pages if name not in page.types], [])
    check_equal("know a leader", sum(p.value("etcd_server_has_leader") for p in pages), 3)
    check_equal("lead", sum(p.value("etcd_server_is_leader") for p in pages), 1)
    done = [p.value("grpc_server_handled_total", grpc_method="Put", grpc_code="OK") for p in pages]
    check_equal("puts", done, [7, 7, 6])
    check_equal("timed", [p.value("grpc_server_handling_seconds_count", grpc_method="Put") for p in pages], done)
    check(all(p.value("etcd_disk_wal_fsync_duration_seconds_count") >= 20 for p in pages), "each put was synced everywhere")
    check(all(p.value("etcd_network_peer_sent_bytes_total") > 500 for p in pages), "members speak to each other")
    gone, left = cluster.followers()
    gone.stop()
    wait_for("failures", lambda: Page(cluster.leader()).value("etcd_network_peer_sent_failures_total") > 0)
    check_equal("reached", Page(cluster.leader()).value("etcd_network_active_peers"), 1)
    cluster.leader().stop()
    wait_for("no leader", lambda: Page(left).value("etcd_server_has_leader") == 0)


def test_disk_writes_are_counted_for_the_wal_and_the_backend(member):
    def written(to):
        return Page(member).value("kedge_disk_written_bytes_total", to=to)

    wal, backend = written("wal"), written("backend")
    for i in range(12):
        check_equal("put", kedgectl("put", f"k{i}", "v" * 100000, endpoints=member.endpoint).status, 0)
    check(written("wal") >= wal + 1200000, "the WAL has all values")
    wait_for("the backend has the first mebibyte", lambda: written("backend") >= backend + 1000000, pause=0.2)


@pytest.mark.quick
def test_a_page_takes_some_turns_in_which_who_asked_may_go(member):
    def ask(text, answered=True):
        with socket.create_connection(member.endpoint.split(":"), timeout=20) as connection:
            connection.sendall(text.encode())
            if not answered:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return None
            connection.shutdown(socket.SHUT_WR)  # as nc does
            return connection.makefile("rb").read()

    last_row = b'promhttp_metric_handler_requests_total{code="503"} 0\n'
    for i in range(60):
        ask("GET /metrics HTTP/1.1\r\nHost: localhost\r\n" + "Accept-Encoding: gzip\r\n" * (i % 2) + "\r\n", answered=False)
    check(ask("GET /metrics HTTP/1.0\r\n\r\n").endswith(last_row), "a whole page in HTTP/1.0")
    packed = ask("GET /metrics HTTP/1.0\r\nAccept-Encoding: gzip\r\n\r\n").partition(b"\r\n\r\n")[2]
    check(gzip.decompress(packed).endswith(last_row), "a whole packed page")
    both = ask("HEAD /metrics HTTP/1.1\r\nHost: localhost\r\n\r\nGET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n")
    check_equal("heads, pages", (both.count(b"HTTP/1.1 200"), both.count(b"# HELP etcd_server_has_leader")), (2, 1))
    check(both.endswith(b"\r\n0\r\n\r\n"), "the last chunk")


@pytest.mark.etcd
def test_it_looks_like_etcds():
    kedge, etcd = Member("--metrics=extensive"), Member("--metrics=extensive", program=ETCD)
    for member in (kedge.start(), etcd.start()):
        for command in (["put", "a", "b"], ["get", "a"], ["compaction", "2"], ["lease", "grant", "60"], ["get", "a", "--rev=1"]):
            kedgectl(*command, endpoints=member.endpoint)
        for path in ("health", "livez", "readyz"):
            member.get(f"/{path}")
    ours, theirs = Page(kedge), Page(etcd)
    check(all(p.value("etcd_server_healthchecks_total", type="readyz", status="success") >= 8 for p in (ours, theirs)), "asked twice")
    left_out = [line.split("\t")[0] for line in LEFT_OUT.read_text().splitlines()]
    check_equal("not shown", {name for name in theirs.types if name not in ours.types and not name.startswith("go_")} - set(left_out), set())
    for family in ours.types:
        if not family.startswith("kedge_"):
            check_equal(family, ours.shape(family), theirs.shape(family))
    rows = [{(n, *sorted(l.items())) for n, l, _ in p.rows if n.startswith("grpc_server_handled")} for p in (ours, theirs)]
    check_equal("methods", rows[0] ^ rows[1], set())
