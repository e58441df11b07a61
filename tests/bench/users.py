"""The user whose token costs.py sends."""

ROOT = {"name": "root", "password": "secret"}


def prepare(server):
    server.post("/v3/auth/user/add", ROOT)
    server.post("/v3/auth/role/add", {"name": "root"})
    server.post("/v3/auth/user/grant", {"user": "root", "role": "root"})
    server.post("/v3/auth/user/add", {"name": "app", "password": "secret"})
    server.post("/v3/auth/role/add", {"name": "app"})
    server.post("/v3/auth/role/grant", {"name": "app", "perm": {"permType": "READWRITE", "key": "AA==", "range_end": "AA=="}})
    server.post("/v3/auth/user/grant", {"user": "app", "role": "app"})


def enable(server):
    """The application's token."""
    server.post("/v3/auth/enable", {})
    return server.post("/v3/auth/authenticate", {"name": "app", "password": "secret"})["token"]
