"""Writes Kubernetes objects as kube-apiserver stores them. The field numbers are those of its generated.proto files."""

import json

from harness.clients.gateway import b64, post
from harness.clients.protobuf_wire import message


def envelope(api_version, kind, *fields, encoding=""):
    return b"k8s\0" + message((1, message((1, api_version), (2, kind))), (2, message(*fields)), (3, encoding), (4, ""))


def metadata(name, namespace="", *more):
    """Field 1 of an object. Its UID is uid-NAME."""
    return 1, message((1, name), (2, ""), (3, namespace), (5, f"uid-{name}"), (6, ""), (7, 0), (8, b""), *more)


def owner(name, controller=True):
    """A field of the metadata."""
    return 13, message((1, "Owner"), (3, name), (4, f"uid-{name}"), (5, "example.com/v1"), (6, int(controller)))


def managed_fields(manager):
    return 17, message((1, manager), (7, message((1, '{"f:spec":{}}'))))


DELETION_TIMESTAMP = 9, message((1, 1700000000))


def custom(name, namespace="", **fields):
    meta = {"name": name, "uid": f"uid-{name}"} | ({"namespace": namespace} if namespace else {})
    return json.dumps({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": meta} | fields).encode() + b"\n"


def store(member, key, value):
    """Returns the revision. The key is relative to /registry/."""
    return int(post(member, "kv/put", {"key": b64(f"/registry/{key}".encode()), "value": b64(value)})["header"]["revision"])


def documents(output):
    return [json.loads(line) for line in output.splitlines()]
