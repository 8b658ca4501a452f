"""An S3 store and the three services that issue credentials, in memory and on loopback.

botocore computes the signature that each request must have. It opens no connection."""

import base64
import json
import secrets
import ssl
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.utils import percent_encode

REGION = "eu-west-1"
ROLE = "arn:aws:iam::123456789012:role/a+b"
ROLES = "/latest/meta-data/iam/security-credentials/"
LIFE_SECONDS = 8
Answer = tuple[int, str | bytes]


def crc32c(data: bytes) -> str:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return base64.b64encode((crc ^ 0xFFFFFFFF).to_bytes(4)).decode()


def xml(**elements: object) -> str:
    return "".join(f"<{name}>{text}</{name}>" for name, text in elements.items())


def utc(seconds: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


class MockStore(ThreadingHTTPServer):
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.endpoint = f"http{'s' * bool(tls)}://127.0.0.1:{self.server_port}"
        self.objects: dict[str, bytes] = {}
        self.keys: dict[str, tuple[Credentials, float]] = {}
        self.token = ""  # A source demands it.
        self.seen: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def issue(self, token_name: str) -> dict[str, str]:
        """Without a name for the token, the keys are permanent."""
        name, secret = secrets.token_hex(8), f"secret/{secrets.token_hex(8)}+"
        token = f"secret+{secrets.token_hex(400)}==" if token_name else ""
        end = time.time() + (LIFE_SECONDS if token else 3600)
        self.keys[name] = Credentials(name, secret, token or None), end
        fields = {"AccessKeyId": name, "SecretAccessKey": secret, "Expiration": utc(end)}
        return fields | {token_name: token}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: MockStore

    def log_message(self, *_: object) -> None:
        pass

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        self.range = ""
        status, text = self.store(body) if self.path.startswith("/logs") else self.source(body)
        data = text.encode() if isinstance(text, str) else text
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        if self.range:
            self.send_header("Content-Range", self.range)
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_POST = do_DELETE = respond

    def source(self, body: bytes) -> Answer:
        mock, form = self.server, dict(parse_qsl(body.decode()))
        mock.seen["source " + self.path.split("/")[1]] += 1
        match self.command, self.path:
            case "POST", "/sts" if form["WebIdentityToken"] == mock.token:
                if (form["Action"], form["RoleArn"]) == ("AssumeRoleWithWebIdentity", ROLE):
                    keys = xml(Credentials=xml(**mock.issue("SessionToken")))
                    result = xml(AssumeRoleWithWebIdentityResult=keys)
                    return 200, xml(AssumeRoleWithWebIdentityResponse=result)
            case "GET", "/task/secret-path" if self.headers["authorization"] == mock.token:
                return 200, json.dumps(mock.issue("Token"))
            case "PUT", "/latest/api/token" if self.headers["x-aws-ec2-metadata-token-ttl-seconds"]:
                return (200, mock.token) if mock.token else (403, "")
            case "GET", path if self.headers["x-aws-ec2-metadata-token"] == mock.token:
                if path in (ROLES, ROLES + "broker"):
                    return 200, "broker\n" if path == ROLES else json.dumps(mock.issue("Token"))
        echo = form.get("WebIdentityToken") or self.headers["authorization"]
        return 403, xml(ErrorResponse=xml(Error=xml(Code="AccessDenied", Message=echo)))

    def check_login(self, path: str, query: dict[str, str]) -> str:
        """The code of the error. botocore encodes path and query itself."""
        given = self.headers["authorization"]
        keys, end = self.server.keys.get(given.split("=")[1].split("/")[0], (None, 0))
        if keys is None or keys.token != self.headers["x-amz-security-token"]:
            return "InvalidAccessKeyId"
        unsigned = ("authorization", "content-length", "host")
        headers = {k: v for k, v in self.headers.items() if k.lower() not in unsigned}
        url = self.server.endpoint + percent_encode(path, safe="/~")
        request = AWSRequest(self.command, url, headers, params=query)
        request.context["timestamp"] = self.headers["x-amz-date"]
        signer = S3SigV4Auth(keys, "s3", REGION)
        text = signer.string_to_sign(request, signer.canonical_request(request))
        signer._inject_signature_to_request(request, signer.signature(text, request))
        if request.headers["Authorization"] != given:
            return "SignatureDoesNotMatch"
        return "ExpiredToken" if time.time() > end else ""

    def store(self, body: bytes) -> Answer:
        path, _, rest = self.path.partition("?")
        path, query = unquote(path), dict(parse_qsl(rest, keep_blank_values=True))
        code = self.check_login(path, query)
        self.server.seen.update([code or self.command, *query])
        objects, key = self.server.objects, path.removeprefix("/logs/")
        if code:
            return 403, xml(Error=xml(Code=code))
        if query:
            return 200, self.page(query)
        if self.command == "DELETE":
            objects.pop(key, None)
            return 204, ""
        if self.command == "PUT":
            if self.headers["x-amz-checksum-crc32c"] != crc32c(body):
                return 400, xml(Error=xml(Code="BadDigest"))
            objects[key] = body
            return 200, ""
        if key not in objects:
            return 404, xml(Error=xml(Code="NoSuchKey"))
        first, last = self.headers["range"].removeprefix("bytes=").split("-")
        wanted = slice(int(first), int(last) + 1) if first else slice(-int(last), None)
        start, end, _step = wanted.indices(len(objects[key]))
        self.range = f"bytes {start}-{end - 1}/{len(objects[key])}"
        return 206, objects[key][wanted]

    def page(self, query: dict[str, str]) -> str:
        """Each page has one entry."""
        prefix, entries = query["prefix"], {}
        for key, data in self.server.objects.copy().items():
            folder, slash, _ = key.removeprefix(prefix).partition("/")
            if key.startswith(prefix) and slash and "delimiter" in query:
                entries[prefix + folder] = xml(CommonPrefixes=xml(Prefix=f"{prefix}{folder}/"))
            elif key.startswith(prefix):
                entries[key] = xml(Contents=xml(Key=key, Size=len(data), LastModified=utc(2e9)))
        names = sorted(name for name in entries if name > query.get("continuation-token", ""))
        text = entries[names[0]] + xml(NextContinuationToken=names[0]) if names else ""
        text += xml(IsTruncated=json.dumps(len(names) > 1))
        return xml(ListBucketResult=text).replace("&", "&amp;")
