"""Kubernetes objects in get, watch and diff. kubernetes_fixtures_test.py and lost_namespace_test.py compare them with Kubernetes."""

import gzip
import json
import zlib

import pytest

from harness import programs
from harness.programs import ctl, said
from harness.subjects.stored_objects import custom, documents, envelope, managed_fields, message, metadata, store
from harness.subjects.undeleting import delete
from harness.tally import check, check_equal, wait_for

pytestmark = [pytest.mark.quick, pytest.mark.exposed, pytest.mark.flags("--unsafe-no-fsync")]


@pytest.fixture
def m(member):
    return member


def deployment(replicas, image="shop:1", *meta):
    container = message((1, "web"), (2, image), (3, "serve"), (3, ""), (5, ""), (16, 0),
                        (8, message((1, message((1, "cpu"), (2, message((1, "500m"))))))),
                        (10, message((1, message((3, message((1, message((1, 1), (2, 0), (3, "http"))))))), (2, -1))))
    strategy = message((1, "RollingUpdate"), (2, message((1, message((1, 0), (2, 2), (3, ""))))))
    spec = message((1, replicas), (3, message((2, message((2, container))))), (4, strategy), (5, 0))
    return envelope("apps/v1", "Deployment", metadata("web", "shop", *meta), (2, spec), (3, b""))


def get(member, key):
    return ctl(member, "get", f"/registry/{key}", "--prefix", "-w", "kubernetes")


def test_get_prints_the_json_of_the_api_server(m):
    revision = store(m, "deployments/shop/web", deployment(0, "shop:1", managed_fields("kubectl")))
    container = {"name": "web", "image": "shop:1", "command": ["serve", ""], "resources": {"limits": {"cpu": "500m"}},
                 "livenessProbe": {"tcpSocket": {"port": "http"}, "initialDelaySeconds": -1}}
    wanted = {"apiVersion": "apps/v1", "kind": "Deployment", "status": {},
              "metadata": {"name": "web", "namespace": "shop", "uid": "uid-web", "resourceVersion": str(revision),
                           "managedFields": [{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}]},
              "spec": {"replicas": 0, "selector": None, "template": {"spec": {"containers": [container]}},
                       "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2}}}}
    result = get(m, "deployments/")
    check_equal("a Deployment", (result.status, result.errors, documents(result.out)), (0, "", [wanted]))

    store(m, "secrets/shop/s", envelope("v1", "Secret", (1, message((8, message((1, 86400), (2, 5))))),
                                        (2, message((1, "a"), (2, b"\0\xff"))), (2, message((1, "empty")))))
    secret = json.loads(get(m, "secrets/").out)
    check_equal("bytes and times", (secret["data"], secret["metadata"]["creationTimestamp"]),
                ({"a": "AP8=", "empty": ""}, "1970-01-02T00:00:00Z"))
    store(m, "leases/shop/l", envelope("coordination.k8s.io/v1", "Lease", (2, message((4, message((1, 1), (2, 2999)))))))
    check_equal("microseconds", json.loads(get(m, "leases/").out)["spec"], {"renewTime": "1970-01-01T00:00:01.000002Z"})


def test_custom_resources_keep_their_values_and_are_escaped(m):
    spec = {"big": 2**70, "a\0b": [1.5, None, {}], "text": "\x1b[2J\x9b\u202e é 😀"}
    revision = store(m, "example.com/widgets/shop/w", custom("w", "shop", spec=spec).replace(b"\\u009b", "\x9b".encode()))
    out = get(m, "example.com/").out
    check(not set(out) & set("\x1b\x9b\u202e"), f"not escaped: {out!r}")
    check_equal("the object", (json.loads(out)["spec"], json.loads(out)["metadata"]["resourceVersion"]), (spec, str(revision)))


def test_get_reports_what_it_cannot_decode(m):
    bad = {
        "is encrypted": b"k8s:enc:aescbc:v1:key:\x01\x02",
        "is stored as CBOR": b"\xd9\xd9\xf7\xa0",
        "is compressed": gzip.compress(b"{}"),
        "is compressed (gzip)": envelope("v1", "Pod", encoding="gzip"),
        "has the kind Gadget\\x1b of v9": envelope("v9", "Gadget\x1b"),
        "has a malformed protobuf envelope": deployment(1)[:-9],
        "has malformed protobuf in spec.replicas": envelope("apps/v1", "Deployment", (2, message((1, "three")))),
        "has malformed protobuf in metadata.name": envelope("v1", "Pod", (1, message((1, "a"), (1, "b")))),
        "has malformed protobuf in metadata.creationTimestamp": envelope("v1", "Pod", (1, message((8, message((1, 2**62)))))),
        "is malformed JSON, or is nested too deeply": b'{"apiVersion":"v1","kind":"A","a":' + b"[" * 5000 + b"]" * 5000 + b"}",
        "is not a Kubernetes object": b'{"kind":"A"}',
    }
    for i, value in enumerate(bad.values()):
        store(m, f"bad/{i}", value)
    store(m, "bad/good", custom("good"))
    result = get(m, "bad/")
    check_equal("the rest is printed", (result.status, [o["metadata"]["name"] for o in documents(result.out)]), (1, ["good"]))
    for i, text in enumerate(bad):
        check(f"/registry/bad/{i} {text}" in result.errors, f"wanted {text!r}: {result.errors}")

    store(m, "newer/a", envelope("v1", "Pod", metadata("a"), (2, message((999, 1)))))
    result = get(m, "newer/")
    check(result.status == 0 and "number 999 in spec" in result.errors and json.loads(result.out)["kind"] == "Pod", result)


def frame(algorithm, body):
    head = b"\0k8s" + bytes([algorithm])
    crc = 0xFFFFFFFF
    for byte in head + body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return head + (crc ^ 0xFFFFFFFF).to_bytes(4, "little") + body


def test_what_old_and_new_api_servers_store_is_read(m):
    """Kubernetes 1.24 stores an empty clusterName, and 1.38 can compress."""
    plain = envelope("v1", "ConfigMap", metadata("c", "shop", (15, "")))
    deflater = zlib.compressobj(wbits=-15)
    stream = deflater.compress(plain) + deflater.flush()
    deflated = bytes([len(plain)]) + stream
    first = store(m, "good/0", plain)
    store(m, "good/1", frame(0, plain))
    store(m, "good/2", frame(1, deflated))
    result = get(m, "good/")
    check_equal("the objects", (result.errors, [o["metadata"]["name"] for o in documents(result.out)]), ("", ["c"] * 3))
    store(m, "good/0", frame(1, deflated))
    changes = programs.kedgeutl("diff", f"http://{m.endpoint}@{first}", f"http://{m.endpoint}", "--prefix=/registry/good/0", "--values")
    check("only managedFields or the encoding changed" in changes.out, changes)

    bad = [(frame(1, deflated)[:-1], "wrong checksum"), (frame(1, deflated)[:8], "cut short"), (frame(2, plain), "algorithm 2"),
           *((frame(1, body), "malformed") for body in (deflated + b"x", deflated[:-1], b"\1" + stream, b"\x7f" + stream, b"\xff\xff\x7f" + stream))]
    for i, (value, text) in enumerate(bad):
        store(m, f"frames/{i}", value)
        result = get(m, f"frames/{i}")
        check(result.status == 1 and text in result.errors, f"wanted {text!r}: {result}")


def test_other_commands_refuse_the_format_before_they_act(m):
    for args, text in ((["put", "k", "v"], "for get and watch"), (["get", "k", "--keys-only"], "--keys-only"),
                       (["get", "k", "--count-only"], "--count-only"), (["undelete", "k"], "simple and json")):
        result = ctl(m, *args, "-w", "kubernetes")
        check(result.status != 0 and text in result.errors, f"{args}: {result}")
    check_equal("the key", said(m, "get", "k"), "")


def test_watch_prints_events_and_outlasts_a_bad_value(m):
    first = store(m, "watched/web", deployment(3))
    store(m, "watched/secret", b"k8s:enc:kms:v2:x")
    store(m, "watched/web", deployment(0))
    delete(m, b"/registry/watched/web")
    watch = programs.Running(m, "watch", "/registry/watched/", "--prefix", f"--rev={first}", "-w", "kubernetes")
    wait_for("the deletion", lambda: "DELETED" in watch.text() and watch.text().endswith("\n"))
    watch.close()
    events = [json.loads(line) for line in watch.text().splitlines() if line.startswith("{")]
    seen = [(e["type"], e["object"]["spec"]["replicas"], int(e["object"]["metadata"]["resourceVersion"])) for e in events]
    check_equal("the events", seen, [("ADDED", 3, first), ("MODIFIED", 0, first + 2), ("DELETED", 0, first + 3)])
    check("/registry/watched/secret is encrypted" in watch.text(), watch.text())


def test_diff_shows_changed_fields(m):
    values = {
        "a": (deployment(3, "shop:1", managed_fields("one")),
              deployment(0, "shop:2", (11, message((1, "a.io/b"), (2, "c"))), managed_fields("two"))),
        "b": (custom("b", spec={"list": [1, 2], "a.b": 1}), custom("b", spec={"list": [1], "a.b": "1"})),
        "c": (deployment(1, "shop:1", managed_fields("one")), deployment(1, "shop:1", managed_fields("two"))),
        "d": (b"k8s:enc:1", b"k8s:enc:2"),
        "e": (b"plain", custom("e")),
        "f": (envelope("v1", "Pod", (99, 1)), envelope("v1", "Pod", (99, 2))),
    }
    before = max(store(m, f"diff/{key}", pair[0]) for key, pair in values.items())
    for key, pair in values.items():
        store(m, f"diff/{key}", pair[1])
    store(m, "diff/g", envelope("v1", "ConfigMap", (1, message((1, "g"), managed_fields("one")))))
    args = ("diff", f"http://{m.endpoint}@{before}", f"http://{m.endpoint}", "--prefix=/registry/diff/", "--values")
    result = programs.kedgeutl(*args)
    lines = [line for line in result.out.splitlines() if line[0] in " +-"]
    check_equal("the fields", (result.status, lines[:9]), (0, [
        '  metadata.labels: (none) -> {"a.io/b":"c"}',
        "  spec.replicas: 3 -> 0",
        '  spec.template.spec.containers[0].image: "shop:1" -> "shop:2"',
        '  spec["a.b"]: 1 -> "1"',
        "  spec.list[1]: 2 -> (none)",
        "  (only managedFields or the encoding changed)",
        "- k8s:enc:1", "+ k8s:enc:2", "- plain"]))
    check(lines[10].startswith("- k8s\\x00") and lines[11].startswith("+ k8s\\x00"), f"an unknown field changed: {lines}")
    check_equal("a new object", lines[12:], ['+ {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"g"}}'])
    check_equal("the warnings", [line.split()[1] for line in result.errors.splitlines()], ["/registry/diff/d", "/registry/diff/f"])
    changes = json.loads(programs.kedgeutl(*args, "-w", "json").out)["changes"]
    check_equal("as JSON", changes[1]["fields"],
                [{"path": 'spec["a.b"]', "before": 1, "after": "1"}, {"path": "spec.list[1]", "before": 2}])
    check("value" in changes[1]["after"] and "fields" not in changes[3], changes)
