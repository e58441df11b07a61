"""Users and tokens for the tests of authentication."""

import base64
import hmac
import json
import tempfile

from harness.programs import said

ONLY_ROOT = ["user add root:r", "user grant-role root root", "auth enable"]
USERS = ["user add alice:a", "role add r", "user grant-role alice r", "role grant-permission r readwrite /a/ --prefix", *ONLY_ROOT]
JWT_SECRET = b"a secret of the members"


def run_commands(member, lines: list[str], *flags: str) -> None:
    for line in lines:
        said(member, "--dial-timeout=50s", "--command-timeout=50s", *flags, *line.split())


def token_flag(kind: str, ttl: str = "1h") -> str:
    """kind: "simple" or "jwt"."""
    if kind == "simple":
        return "--auth-token=simple"
    with tempfile.NamedTemporaryFile(delete=False) as key:
        key.write(JWT_SECRET)
    return f"--auth-token=jwt,sign-method=HS256,priv-key={key.name},ttl={ttl}"


def signed(claims: dict) -> str:
    """A JWT with the key of token_flag."""
    def part(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    head = part(b'{"alg":"HS256","typ":"JWT"}') + b"." + part(json.dumps(claims).encode())
    return (head + b"." + part(hmac.digest(JWT_SECRET, head, "sha256"))).decode()
