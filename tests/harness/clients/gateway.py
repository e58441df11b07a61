"""The JSON gateway, as tests call it."""

import base64
import json
import urllib.error
import urllib.request


def b64(text):
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def post(member, path, body, timeout=30, token=None):
    """The answer to what goes to /v3/PATH; one that is refused is an HTTPError."""
    request = urllib.request.Request(f"http://{member.endpoint}/v3/{path}", headers={"Authorization": token} if token else {})
    with urllib.request.urlopen(request, json.dumps(body).encode(), timeout=timeout) as answer:
        return json.load(answer)


def put(member, key, value="x", lease=0):
    """Returns the revision."""
    return int(post(member, "kv/put", {"key": b64(key), "value": b64(value), "lease": lease})["header"]["revision"])


def call(member, path, body, token=None, **how):
    """The HTTP status, and the response or the error's message. how: as urlopen's."""
    request = urllib.request.Request(f"{member.scheme}://{member.endpoint}/v3/{path}", json.dumps(body).encode(),
                                     {"Authorization": token} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=20, **how) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        content = error.read().decode()
        return error.code, json.loads(content)["message"] if content.startswith("{") else content


def token_of(member, name, password):
    return call(member, "auth/authenticate", {"name": name, "password": password})[1]["token"]
