"""The page /status says what is wrong, even when little of the cluster works."""

import base64
import hashlib
import json
import re
import time
import urllib.request
import xml.etree.ElementTree

import grpc
import pytest

from harness import tally
from harness.cluster import Cluster, put
from harness.ports import free_port
from harness.preload.disk import Disk, make_stallable
from harness.tally import check, check_equal
from harness.writer import Writer


def page(member, form="text", at=None):
    with urllib.request.urlopen(f"{at or 'http://' + member.endpoint}/status?format={form}", timeout=5) as answer:
        return answer.read().decode()


def sentence(member):
    return page(member).splitlines()[0]


def says(member, text, wait=30):
    tally.wait_for(f"it says {text!r}, not {sentence(member)!r}", lambda: text in sentence(member), wait)


@pytest.fixture
def cluster():
    cluster = Cluster(3, "--quota-backend-bytes=32000000")
    make_stallable(*cluster.members)
    for member in cluster.members:
        member.metrics = f"http://127.0.0.1:{free_port()}"
        member.flags.append(f"--listen-metrics-urls={member.metrics}")
    first = cluster.start().members[0]
    for i in range(5):
        put(first, b"/registry/pods/<b>%d" % i)
    says(first, "Healthy.")
    return cluster


def test_a_healthy_cluster(cluster):
    first = cluster.members[0]
    check_equal("what a browser gets", [page(first, "html").count(t) for t in ("<h1>Healthy.</h1>", "<b>")], [1, 0])
    data = json.loads(page(first, "json"))
    check_equal("data", (data["healthy"], len(data["members"])), (True, 3))
    check_equal("the metrics port has it too", page(first, at=first.metrics).splitlines()[0], "Healthy.")


def test_the_policy_allows_only_what_the_pages_contain(cluster):
    first = cluster.members[0]
    for base in (f"http://{first.endpoint}", first.metrics):
        for path, part in (("/status?format=html", 'id="members"'), ("/status/troubleshooting", 'id="no-leader"')):
            with urllib.request.urlopen(base + path, timeout=60) as answer:
                policy, text = answer.headers["Content-Security-Policy"], answer.read().decode()
            check(part in text and policy.startswith("default-src 'none'") and "unsafe" not in policy, f"{path}: {policy}")
            for tag, content in re.findall(r"<(style|script)>(.*?)</\1>", text, re.DOTALL):
                digest = base64.b64encode(hashlib.sha256(content.encode()).digest()).decode()
                check(f"{tag}-src 'sha256-{digest}'" in policy, f"the policy blocks the {tag} of {path}")


def test_lines_are_well_formed(cluster):
    text = page(cluster.members[0], "html")
    check('<svg role="img"' in text, "the page has no chart")
    for part in text.split("<svg")[1:]:
        xml.etree.ElementTree.fromstring("<svg" + part[:part.index("</svg>")] + "</svg>")


def test_slow_disks(cluster):
    """One of three is spared, by the leader too; two are not."""
    first, second = cluster.members[:2]
    with Writer(lambda _: put(first, b"/registry/pods/slow"), tolerate=grpc.RpcError), Disk(first, 500):
        says(first, f"Writes are still fast, but the disk of {first.name} takes")
        with Disk(second, 500):
            says(first, "Writes take ")
            check("the disk of m" in sentence(first), sentence(first))
            begun = time.monotonic()
            page(first)
            check(time.monotonic() - begun < 0.5, "the page waits for the disk")


def test_a_store_near_its_quota_and_then_without_a_leader(cluster):
    first = cluster.members[0]
    for i in range(27):
        put(first, b"/registry/events/%d" % i, b"x" * 1000000)
    says(first, "close to its quota")
    cluster.kill(*cluster.members[1:])
    says(first, "m2 and m3 are not answering, and a quorum needs 2 of 3 members.")
    check_equal("as data", json.loads(page(first, "json"))["healthy"], False)
