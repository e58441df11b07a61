"""--encryption-provider-config, with values that a real API server has stored (see encrypted_apiserver_test.py)."""

import base64
import json
import re
import subprocess
from pathlib import Path

import pytest

from harness import programs
from harness.clients.gateway import b64, post
from harness.programs import ctl
from harness.subjects.stored_objects import custom, documents, envelope, message, store
from harness.subjects.undeleting import delete
from harness.tally import check, check_equal

pytestmark = [pytest.mark.quick, pytest.mark.exposed, pytest.mark.flags("--unsafe-no-fsync")]

DATA = Path(programs.ROOT, "tests/data/encrypted")
CONFIG = (DATA / "config.yaml").read_text()
FLAG = f"--encryption-provider-config={DATA / 'config.yaml'}"
FIXTURES = json.loads((DATA / "objects.json").read_text())
SECRETS = re.findall(r"secret: (\S+)", CONFIG)


def encrypt(plain, name="key1", secret=SECRETS[0]):
    command = ["openssl", "enc", "-aes-256-cbc", "-K", base64.b64decode(secret).hex(), "-iv", "00" * 16]
    return f"k8s:enc:aescbc:v1:{name}:".encode() + bytes(16) + subprocess.check_output(command, input=plain)


def get(member, prefix, *flags):
    result = ctl(member, "get", prefix, "--prefix", "-w", "kubernetes", *flags)
    check(not any(text[:12] in result.errors for text in [*SECRETS, "test key"]), f"a key is printed: {result}")
    return result


def test_get_prints_what_the_api_server_served(member):
    for fixture in FIXTURES:
        revision = post(member, "kv/put", {"key": b64(fixture["key"].encode()), "value": fixture["stored"]})["header"]["revision"]
        wanted = fixture["served"] | {"metadata": fixture["served"]["metadata"] | {"resourceVersion": revision}}
        result = get(member, fixture["key"], FLAG)
        check_equal(fixture["key"], (result.status, result.errors, documents(result.out)), (0, "", [wanted]))
    result = get(member, "/other/secrets/")
    check(result.status == 1 and "Pass the API server's --encryption-provider-config" in result.errors, result)


def test_a_wrong_or_missing_key_is_an_error(member):
    moved = next(base64.b64decode(f["stored"]) for f in FIXTURES if "configmaps" in f["key"])
    for value, text in ((encrypt(custom("a"), secret=SECRETS[1]), "is wrong"), (encrypt(b"{ random, with valid padding"), "is wrong"),
                        (encrypt(custom("a"))[:-1], "is wrong"), (moved, "was moved"), (b"k8s:enc:aesgcm:v1:key1:", "corrupt"),
                        (encrypt(custom("a"), "key\x1b"), "key\\x1b. The file has no such key"),
                        (b"k8s:enc:secretbox:v1:key1:x", "second API server")):
        store(member, "bad", value)
        result = get(member, "/registry/bad", FLAG)
        check((result.status, result.out) == (1, "") and text in result.errors, f"wanted {text!r}: {result}")


def test_the_right_key_is_found_among_wrong_ones_with_valid_padding(member, folder):
    wrong = [{"name": "key1", "secret": b64(b"%032d" % i)} for i in range(900)]  # one in 256 gives valid padding
    store(member, "many", encrypt(custom("a")))
    for keys, status in ((wrong, 1), ([*wrong, {"name": "key1", "secret": SECRETS[0]}, *wrong], 0)):
        config = {"kind": "EncryptionConfiguration", "resources": [{"providers": [{"aescbc": {"keys": keys}, "aesgcm": None}]}]}
        Path(folder, "enc").write_text(json.dumps(config, indent="\t"))
        result = get(member, "/registry/many", f"--encryption-provider-config={folder}/enc")
        check(result.status == status and ("is wrong" in result.errors) == bool(status), result)


def test_a_bad_file_is_refused_without_quoting_it(member, folder):
    for old, new, text in (("kind: Enc", "kind: X", "expected `kind"), (SECRETS[0], SECRETS[0][:-4], "line 14: the secret"),
                           ("secret: ", "secret:", "line 14"), ("- name: old", "  name: old", "line 15: `name` is repeated"),
                           ("keys:", "key:", "line 11: expected a list of `keys`"), ("secret: ", "key: ", "line 13: a key needs")):
        Path(folder, "enc").write_text(CONFIG.replace(old, new))
        result = get(member, "none", f"--encryption-provider-config={folder}/enc")
        check(result.status == 1 and text in result.errors, f"wanted {text!r}: {result}")
    check("No such file" in get(member, "none", f"--encryption-provider-config={SECRETS[0]}").errors, "a key instead of a file")
    check("requires --write-out=kubernetes" in ctl(member, "get", "none", FLAG).errors, "the simple format")


def test_watch_and_diff_follow_a_key_rotation(member):
    first = store(member, "rotated/a", encrypt(custom("a", spec={"n": 1}), "old", SECRETS[1]))
    store(member, "rotated/a", encrypt(custom("a", spec={"n": 2})))
    store(member, "rotated/b", encrypt(custom("b", spec={"n": 3})))
    diff = ("diff", f"http://{member.endpoint}@{first}", f"http://{member.endpoint}", "--values", FLAG)
    result = programs.kedgeutl(*diff)
    check(result.status == 0 and "spec.n: 1 -> 2" in result.out, result)
    store(member, "rotated/c", encrypt(custom("c"), "newer"))
    result = programs.kedgeutl(*diff, "-w", "json")
    check_equal("diff", (result.status, json.loads(result.out)["changes"][1]["object"]["spec"]), (1, {"n": 3}))
    result = ctl(member, "watch", "/registry/rotated/", "--prefix", f"--rev={first}", "-w", "kubernetes", FLAG)
    check_equal("watch", (result.status, [e["object"]["spec"]["n"] for e in documents(result.out)]), (1, [1, 2, 3]))


def test_undelete_decrypts_the_namespace_and_its_objects(member):
    secret = next(f for f in FIXTURES if "secrets" in f["key"])
    store(member, "namespaces/shop", encrypt(envelope("v1", "Namespace", (1, message((1, "shop"))))))
    store(member, "secrets/shop/s", base64.b64decode(secret["stored"]))
    delete(member, b"/registry/namespaces/shop")
    delete(member, b"/registry/secrets/shop/s")
    result = ctl(member, "undelete", "--namespace=shop", FLAG)
    check(result.status == 0 and secret["served"]["data"]["password"] in result.out, result)
