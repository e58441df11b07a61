"""A store of objects on loopback, as S3's protocol has it, which looks closely at what it is sent: signature, hash, MD5, and that
nothing is chunked or packed. It has errors when it is told to. It gives credentials too: STS, a container's service, a
machine's metadata.

Nothing here talks to anybody else, and nor do the programs that are tested: `environment` names this store for each service that
they could ask."""

import base64
import datetime
import hashlib
import hmac
import http.client
import http.server
import json
import os
import re
import threading
import time
import urllib.parse
import uuid
from xml.sax.saxutils import escape

from harness.ports import free_port

ID, SECRET, BUCKET = "AKIDTEST", "secret/of+the=test", "some-bucket"
PAGE = 7  # names in a list

# What an error of the store looks like: status, and its name there. Those with a function of their own are below.
ERRORS = {
    "InternalError": 500, "ServiceUnavailable": 503, "SlowDown": 503, "RequestTimeout": 400, "OperationAborted": 409,
    "ConditionalRequestConflict": 409, "BadDigest": 400, "XAmzContentSHA256Mismatch": 400, "RequestTimeTooSkewed": 403,
    "ExpiredToken": 400, "InvalidAccessKeyId": 403, "AuthorizationHeaderMalformed": 400, "AccessDenied": 403, "EntityTooSmall": 400,
    "InvalidPart": 400, "NoSuchBucket": 404, "NotImplemented": 501,
}
PASSING = ("InternalError", "ServiceUnavailable", "SlowDown", "RequestTimeout", "OperationAborted", "ConditionalRequestConflict",
           "BadDigest", "XAmzContentSHA256Mismatch", "RequestTimeTooSkewed", "ExpiredToken", "InvalidAccessKeyId",
           "moved", "silence", "lost answer", "bad gateway", "half an answer")
LASTING = ("AccessDenied", "EntityTooSmall", "InvalidPart", "NoSuchBucket", "NotImplemented", "too large")


def environment(store, **more):
    """Of a program that is to talk to this store alone."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("KEDGE_", "ETCD", "AWS_")) and not k.lower().endswith("_proxy")}
    return kept | {"AWS_ENDPOINT_URL_S3": store.endpoint, "AWS_ENDPOINT_URL_STS": store.endpoint + "/sts",
                   "AWS_EC2_METADATA_SERVICE_ENDPOINT": store.endpoint, "NO_PROXY": "*",
                   "AWS_SHARED_CREDENTIALS_FILE": os.devnull} | more


def keys(key_id=ID, secret=SECRET):
    return {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret}


def keep_to(store, **more):
    """The same for this process and all that it starts."""
    wanted = environment(store, **more)
    os.environ.clear()
    os.environ.update(wanted)


class Refused(Exception):
    def __init__(self, status, code, text=""):
        super().__init__(code)
        self.status, self.code, self.text = status, code, text


class Store:
    def __init__(self, region="us-east-1", tls=None, handler=None):
        """tls: an ssl.SSLContext. handler: a class that answers otherwise than Handler."""
        self.region, self.port = region, free_port()
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self.objects, self.uploads, self.secrets, self.tokens = {}, {}, {ID: SECRET}, {}
        self.headers = {}  # with which each object was put
        self.requests = []  # their kinds, as they came
        self.fault = lambda kind: None
        self.begun = {}  # of uploads
        self.faults = 0
        self.web_token = None  # the one that STS takes
        self.mib_s = 0  # seconds that it takes for each MiB
        self.behind = None
        self.lock = threading.RLock()
        self.closed = threading.Event()

        class Server(http.server.ThreadingHTTPServer):
            daemon_threads = True
            request_queue_size = 64

        self.server = Server(("127.0.0.1", self.port), type("Asked", (handler or Handler,), {"store": self}))
        if tls is not None:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def url(self, folder="", **parameters):
        query = "&".join(f"{k.replace('_', '-')}={urllib.parse.quote(v)}" for k, v in parameters.items())
        return f"s3://{BUCKET}/{folder}" + ("?" + query if query else "")

    def names(self, folder):
        with self.lock:
            return sorted(key[len(folder) + 1:] for key in self.objects if key.startswith(folder + "/"))

    def content(self, key):
        return self.objects.get(key, b"")

    def uploads_there(self):
        return list(self.uploads)

    def forget_uploads(self):
        self.uploads.clear()

    def plan(self, errors, times=1):
        """errors: by the kind of request at which they come, the next so many times."""
        left = {kind: times for kind in errors}

        def fault(kind):
            if left.get(kind, 0) == 0:
                return None
            left[kind] -= 1
            self.faults += 1
            return errors[kind]

        self.faults, self.fault = 0, fault

    def close(self):
        self.closed.set()
        self.server.shutdown()
        self.server.server_close()

    def new_key(self, seconds=3600):
        """One that STS and the others give."""
        key, secret, token = "ASIA" + uuid.uuid4().hex[:12].upper(), uuid.uuid4().hex, uuid.uuid4().hex * 20 + "+="
        self.secrets[key], self.tokens[key] = secret, token
        ends = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)
        return key, secret, token, ends.strftime("%Y-%m-%dT%H:%M:%SZ")


def signature(secret, method, target, headers, names, region):
    """Version 4 of S3's. headers: in small letters; names: those that are signed, as the header says them."""
    path, _, query = target.partition("?")
    text = "\n".join([method, path, "&".join(sorted(query.split("&"))),
                      *(f"{name}:{headers[name].strip()}" for name in names.split(";")), "", names,
                      headers["x-amz-content-sha256"]])
    stamp = headers["x-amz-date"]
    digest = ("AWS4" + secret).encode()
    text = f"AWS4-HMAC-SHA256\n{stamp}\n{stamp[:8]}/{region}/s3/aws4_request\n{hashlib.sha256(text.encode()).hexdigest()}"
    for part in (stamp[:8], region, "s3", "aws4_request", text):
        digest = hmac.new(digest, part.encode(), hashlib.sha256).digest()
    return digest.hex()


def fetch(endpoint, method, target, region="us-east-1", **more):
    """A signed request without a body, to a store that is not this file's; its status and its bytes."""
    host = endpoint.partition("://")[2]
    headers = {"host": host, "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()),
               "x-amz-content-sha256": hashlib.sha256(b"").hexdigest()} | {k.replace("_", "-"): v for k, v in more.items()}
    names = ";".join(sorted(headers))
    scope = f"{ID}/{headers['x-amz-date'][:8]}/{region}/s3/aws4_request"
    headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders={names}, "
                                f"Signature={signature(SECRET, method, target, headers, names, region)}")
    connection = http.client.HTTPConnection(host, timeout=30)
    try:
        connection.request(method, target, headers=headers)
        answer = connection.getresponse()
        return answer.status, answer.read()
    finally:
        connection.close()


def ask(*request, **more):
    """The same for text."""
    status, content = fetch(*request, **more)
    return status, content.decode()


class Between(Store):
    """Errors as they are planned; all else goes on to another store, and comes from there."""

    def __init__(self, behind):
        super().__init__()
        self.behind = behind

    def names(self, folder):
        text = ask(self.behind, "GET", f"/{BUCKET}?list-type=2&prefix={urllib.parse.quote(folder, safe='')}%2F")[1]
        return sorted(key[len(folder) + 1:] for key in re.findall(r"<Key>([^<]+)</Key>", text))

    def content(self, key):
        status, content = fetch(self.behind, "GET", f"/{BUCKET}/{key}")
        return content if status == 200 else b""

    def uploads_there(self):
        text = ask(self.behind, "GET", f"/{BUCKET}?uploads=")[1]
        return re.findall(r"<Upload>.*?<Key>([^<]+)</Key>.*?<UploadId>([^<]+)</UploadId>", text, re.DOTALL)

    def forget_uploads(self):
        for key, upload in self.uploads_there():
            fetch(self.behind, "DELETE", f"/{BUCKET}/{key}?uploadId={urllib.parse.quote(upload, safe='')}")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    store = None

    def log_message(self, *_):
        pass

    # --- what was asked ---------------------------------------------------------------------------------------------------

    def check_signature(self, body):
        headers = {name.lower(): value for name, value in self.headers.items()}
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=([^/]+)/(\d{8})/([^/]+)/s3/aws4_request, SignedHeaders=([^,]+), "
                             r"Signature=([0-9a-f]{64})", headers.get("authorization", ""))
        if not found:
            raise Refused(403, "AccessDenied", "it is not signed")
        key, _, region, names, said = found.groups()
        if key not in self.store.secrets:
            raise Refused(403, "InvalidAccessKeyId")
        if region != self.store.region:
            raise Refused(400, "AuthorizationHeaderMalformed", f"the region is {self.store.region}")
        if headers.get("x-amz-security-token") != self.store.tokens.get(key):
            raise Refused(400, "InvalidToken")
        if signature(self.store.secrets[key], self.command, self.path, headers, names, region) != said:
            raise Refused(403, "SignatureDoesNotMatch")
        at = datetime.datetime.strptime(headers["x-amz-date"], "%Y%m%dT%H%M%SZ").replace(tzinfo=datetime.timezone.utc)
        if abs(time.time() - at.timestamp()) > 900:
            raise Refused(403, "RequestTimeTooSkewed")
        if hashlib.sha256(body).hexdigest() != headers["x-amz-content-sha256"]:
            raise Refused(400, "XAmzContentSHA256Mismatch")
        if body and base64.b64encode(hashlib.md5(body).digest()).decode() != headers.get("content-md5"):
            raise Refused(400, "BadDigest")
        if "accept-encoding" in headers or "transfer-encoding" in headers:
            raise Refused(400, "InvalidRequest", "more than the plainest dialect")

    def kind(self, key, query):
        if key == "":
            return "uploads" if "uploads" in query else "list"
        if self.command == "POST":
            return "create" if "uploads" in query else "complete"
        if self.command == "PUT":
            return "part" if "uploadId" in query else "put"
        if self.command == "DELETE":
            return "abort" if "uploadId" in query else "remove"
        return "head" if self.command == "HEAD" else "note" if key.endswith(".json") else "read"

    def answer(self, status, body=b"", headers=(), length=None):
        self.send_response(status)
        for name, value in headers:
            self.send_header(name, value)
        self.send_header("x-amz-request-id", "REQ" + str(len(self.store.requests)))
        self.send_header("Content-Length", str(len(body) if length is None else length))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def say_error(self, status, code, text=""):
        extra = f"<Region>{self.store.region}</Region>" if code == "AuthorizationHeaderMalformed" else ""
        self.answer(status, f"<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>{escape(text or 'told to')}</Message>"
                            f"{extra}</Error>".encode())

    def read_body(self):
        left, pieces = int(self.headers.get("Content-Length", 0)), []
        while left > 0 and (piece := self.rfile.read(min(left, 1 << 20))):
            pieces.append(piece)
            left -= len(piece)
            time.sleep(self.store.mib_s * len(piece) / (1 << 20))
        return b"".join(pieces)

    def handle_one(self):
        body = self.read_body()
        try:
            if self.path.startswith(("/sts", "/container", "/latest/")):
                self.give_credentials(body)
                return
            path, _, query = self.path.partition("?")
            query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
            bucket, _, key = urllib.parse.unquote(path)[1:].partition("/")
            if path.startswith("/public/"):
                self.read(self.store.objects.get(key))
                return
            kind = self.kind(key, query)
            with self.store.lock:
                self.store.requests.append(kind)
                fault = self.store.fault(kind)
            if self.fail(fault, kind):
                return
            if self.store.behind is not None:
                self.pass_on(body, fault)
                return
            self.check_signature(body)
            if bucket != BUCKET:
                raise Refused(404, "NoSuchBucket")
            with self.store.lock:
                done = getattr(self, "do_" + kind)(key, query, body)
            if fault in ("lost answer", "half an answer"):
                self.lose(fault)
                return
            done()
        except Refused as why:
            self.say_error(why.status, why.code, why.text)

    do_GET = do_PUT = do_POST = do_DELETE = do_HEAD = handle_one

    def pass_on(self, body, fault):
        connection = http.client.HTTPConnection(self.store.behind.partition("://")[2], timeout=60)
        try:
            connection.putrequest(self.command, self.path, skip_host=True, skip_accept_encoding=True)
            for name, value in self.headers.items():
                connection.putheader(name, value)
            connection.endheaders(body)
            answer = connection.getresponse()
            content = answer.read()
            if fault in ("lost answer", "half an answer"):
                self.lose(fault)
                return
            ours = ("content-length", "transfer-encoding", "connection", "date", "server")
            length = int(answer.headers.get("Content-Length", 0)) if self.command == "HEAD" else None
            self.answer(answer.status, content, [h for h in answer.headers.items() if h[0].lower() not in ours], length)
        finally:
            connection.close()

    # --- errors -----------------------------------------------------------------------------------------------------------

    def lose(self, how):
        if how == "half an answer":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n<half")
        self.close_connection = True

    def fail(self, fault, kind):
        """True: that was the answer."""
        if fault == "moved":  # the signature will be for the wrong region
            self.store.region = f"eu-{kind}-{len(self.store.requests)}"
        if fault in (None, "moved", "lost answer", "half an answer"):
            return False
        if fault == "hang":
            self.store.closed.wait(60)
        if fault in ("silence", "hang"):
            self.close_connection = True
        elif fault == "too large":
            self.answer(413, b"<html>Request Entity Too Large</html>")
        elif fault == "bad gateway":
            self.answer(502, b"<html>Bad Gateway</html>")
        elif kind == "complete" and fault == "InternalError":  # the head went out before it was known
            self.answer(200, b"<?xml version=\"1.0\"?>\n\n\n   <Error><Code>InternalError</Code></Error>")
        else:
            self.say_error(ERRORS[fault], fault)
        return True

    # --- objects ----------------------------------------------------------------------------------------------------------

    def done(self, status=200, body=b"", headers=()):
        return lambda: self.answer(status, body, headers)

    def do_list(self, _, query, __):
        names = sorted(key for key in self.store.objects if key.startswith(query["prefix"]))
        begin = int(query.get("continuation-token", sum(name <= query.get("start-after", "") for name in names)))
        page = names[begin:begin + PAGE]
        more = f"<NextContinuationToken>{begin + PAGE}</NextContinuationToken>" if begin + PAGE < len(names) else ""
        more += f"<IsTruncated>{'true' if more else 'false'}</IsTruncated>"
        return self.done(body=("<ListBucketResult>" + more + "".join(
            f"<Contents><Key>{escape(name)}</Key><Size>{len(self.store.objects[name])}</Size></Contents>"
            for name in page) + "</ListBucketResult>").encode())

    def do_uploads(self, _, __, ___):
        return self.done(body=("<ListMultipartUploadsResult>" + "".join(
            f"<Upload><Key>{key}</Key><UploadId>{upload}</UploadId><Initiated>{self.store.begun[upload]}</Initiated></Upload>"
            for upload, (key, _) in self.store.uploads.items()) + "</ListMultipartUploadsResult>").encode())

    def do_create(self, key, _, __):
        upload = uuid.uuid4().hex + "+/="
        self.store.uploads[upload] = (key, {})
        self.store.begun[upload] = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.000Z")
        self.store.headers[key] = dict(self.headers)
        return self.done(body=f"<InitiateMultipartUploadResult><UploadId>{upload}</UploadId></InitiateMultipartUploadResult>".encode())

    def parts(self, query):
        if query["uploadId"] not in self.store.uploads:
            raise Refused(404, "NoSuchUpload")
        return self.store.uploads[query["uploadId"]][1]

    def do_part(self, _, query, body):
        self.parts(query)[int(query["partNumber"])] = body
        return self.done(headers=[("ETag", f'"{hashlib.md5(body).hexdigest()}"')])

    def join(self, parts):
        return b"".join(parts)

    def do_complete(self, key, query, body):
        parts = self.parts(query)
        told = re.findall(r"<PartNumber>(\d+)</PartNumber><ETag>&?q?u?o?t?;?\"?([0-9a-f]+)", body.decode())
        if told != [(str(n), hashlib.md5(parts[n]).hexdigest()) for n in sorted(parts)]:
            raise Refused(400, "InvalidPart")
        if any(len(parts[n]) < 5 << 20 for n in sorted(parts)[:-1]):
            raise Refused(400, "EntityTooSmall")
        self.store.objects[key] = self.join([parts[n] for n in sorted(parts)])
        del self.store.uploads[query["uploadId"]]
        return self.done(body=b"<?xml version=\"1.0\"?>\n \n<CompleteMultipartUploadResult/>")

    def do_abort(self, _, query, __):
        self.parts(query)
        del self.store.uploads[query["uploadId"]]
        return self.done(204)

    def do_put(self, key, _, body):
        self.store.objects[key] = body
        self.store.headers[key] = dict(self.headers)
        return self.done()

    def do_remove(self, key, _, __):
        self.store.objects.pop(key, None)
        return self.done(204)

    def read(self, content):
        if content is None:
            raise Refused(404, "NoSuchKey")
        found = re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", ""))
        if not found:
            self.answer(200, content)
            return
        begin, end = int(found.group(1)), min(int(found.group(2)) + 1, len(content))
        if begin >= len(content):
            raise Refused(416, "InvalidRange")
        self.answer(206, content[begin:end], [("Content-Range", f"bytes {begin}-{end - 1}/{len(content)}")])

    def do_read(self, key, _, __):
        content = self.store.objects.get(key)
        return lambda: self.read(content)

    do_note = do_read

    def do_head(self, key, _, __):
        if key not in self.store.objects:
            raise Refused(404, "")
        size = len(self.store.objects[key])
        return lambda: self.answer(200, length=size)

    # --- credentials ------------------------------------------------------------------------------------------------------

    def give_credentials(self, body):
        store = self.store
        if self.path.startswith("/sts"):
            asked = dict(urllib.parse.parse_qsl(body.decode()))
            store.requests.append("sts")
            if asked["Action"] != "AssumeRoleWithWebIdentity" or asked["WebIdentityToken"] != store.web_token:
                raise Refused(400, "InvalidIdentityToken", "another token")
            key, secret, token, ends = store.new_key()
            self.answer(200, f"<R><Credentials><AccessKeyId>{key}</AccessKeyId><SecretAccessKey>{secret}</SecretAccessKey>"
                             f"<SessionToken>{token}</SessionToken><Expiration>{ends}</Expiration></Credentials></R>".encode())
            return
        store.requests.append(self.path)
        if self.path == "/latest/api/token" and self.command == "PUT":
            self.answer(200, b"metadata-token")
        elif self.path.startswith("/latest/") and self.headers.get("X-aws-ec2-metadata-token") != "metadata-token":
            raise Refused(401, "")
        elif self.path.startswith("/container") and self.headers.get("Authorization") != store.web_token:
            raise Refused(401, "")
        elif self.path.endswith("/security-credentials/"):
            self.answer(200, b"role-of-the-machine")
        else:
            key, secret, token, ends = store.new_key()
            self.answer(200, json.dumps({"Code": "Success", "AccessKeyId": key, "SecretAccessKey": secret, "Token": token,
                                         "Expiration": ends}, indent=1).replace("+", "\\u002B").encode())  # as .NET does
