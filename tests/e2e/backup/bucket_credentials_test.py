"""Keys for a bucket from each of their sources, and tokens that change on disk while a backup is being uploaded. Each service is
the test's own, on loopback, and named in each program's environment."""

import json
import os

import pytest

from harness.fakes import buckets
from harness.member import Member
from harness.programs import kedgeutl, said
from harness.subjects.backup import put_some
from harness.tally import check, check_equal


def write(folder, name, text):
    path = os.path.join(folder, name)
    with open(path + ".new", "w") as file:
        file.write(text)
    os.rename(path + ".new", path)
    return path


def test_a_token_that_changes_during_an_upload(store, folder):
    buckets.keep_to(store)  # without static keys
    store.web_token = "the first"
    path = write(folder, "token", store.web_token + "\n")
    member = Member(f"--backup-dir={store.url('tokens')}")
    member.environment = {"AWS_WEB_IDENTITY_TOKEN_FILE": path, "AWS_ROLE_ARN": "arn:aws:iam::1:role/kedge"}
    sent = [0]

    def renew(kind):
        """With the second part the keys end, and the platform has written another token."""
        sent[0] += kind == "part"
        if kind == "part" and sent[0] == 2:
            for key in store.tokens:
                del store.secrets[key]
            store.tokens.clear()
            store.web_token = "the second"
            write(folder, "token", store.web_token)

    member.start()
    put_some(member, 18, 1000000)
    store.fault = renew
    said(member, "backup", "now")
    check(sent[0] == 3, f"{sent[0]} parts, one of them twice")
    check("sts" in store.requests, "keys came from the token")
    notes = [n for n in store.names("tokens") if n.endswith(".json")]
    check_equal("backups", len(notes), 1)
    note = json.loads(store.objects[f"tokens/{notes[0]}"])
    check_equal("size", len(store.objects[f"tokens/{note['name']}"]), note["size"])


def status(store, **environment):
    return kedgeutl("snapshot", "status", store.url("saved/a.db"), env=buckets.environment(store, **environment))


@pytest.mark.quick
def test_other_sources(store, member, folder):
    """HTTPS_PROXY keeps the token on loopback even if AWS_ENDPOINT_URL is ignored."""
    said(member, "snapshot", "save", store.url("saved/a.db"))
    store.secrets["minio"] = "two words ü"
    store.web_token = "of the container"
    path = write(folder, "container-token", store.web_token)
    container = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": store.endpoint + "/container/keys"}
    file = write(folder, "credentials", "[other]\naws_access_key_id = x\naws_secret_access_key = y\n\n[default]\n"
                 f"aws_access_key_id={buckets.ID}\naws_secret_access_key = {buckets.SECRET}\n")
    for what, environment in {
            "container": container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": path},
            "container, token in a variable": container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN": store.web_token},
            "container, the file comes first": container | {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": path,
                                                            "AWS_CONTAINER_AUTHORIZATION_TOKEN": "stale"},
            "STS at AWS_ENDPOINT_URL": {"AWS_WEB_IDENTITY_TOKEN_FILE": path, "AWS_ENDPOINT_URL_STS": "",
                                        "AWS_ENDPOINT_URL": store.endpoint + "/sts", "HTTPS_PROXY": store.endpoint, "NO_PROXY": ""},
            "a password as the secret": buckets.keys("minio", "two words ü"),
            "shared credentials file": {"AWS_SHARED_CREDENTIALS_FILE": file},
            "file": {"KEDGE_BACKUP_CREDENTIALS": f"file:{file}"},
            "metadata": {"KEDGE_BACKUP_CREDENTIALS": "imds"}}.items():
        result = status(store, **environment)
        check(result.status == 0, f"{what}: {result}")
    check("/latest/meta-data/iam/security-credentials/role-of-the-machine" in store.requests, store.requests[-9:])


@pytest.mark.quick
def test_what_is_wrong_with_them_is_said(store, folder):
    write(folder, "credentials", "[default]\naws_access_key_id = x\naws_secret_access_key = y\n")
    write(folder, "old", "an old token")
    for environment, text in (
            ({"AWS_WEB_IDENTITY_TOKEN_FILE": f"{folder}/old"}, "InvalidIdentityToken: another token"),
            ({"AWS_WEB_IDENTITY_TOKEN_FILE": f"{folder}/none"}, "none: No such file"),
            (buckets.keys(secret="wrong"), "SignatureDoesNotMatch"),
            (buckets.keys(secret=buckets.SECRET + "\n"), "line break"),
            (buckets.keys(key_id="unknown"), "InvalidAccessKeyId"),
            ({"KEDGE_BACKUP_CREDENTIALS": f"file:{folder}/credentials", "AWS_PROFILE": "nobody"}, "in [nobody]"),
            ({"KEDGE_BACKUP_CREDENTIALS": "magic"}, "not one of env, file:PATH")):
        result = status(store, **environment)
        check(result.status != 0 and text in result.errors, f"{environment}: {result}")
