"""An S3 store that checks logins, and the three services that issue credentials, on loopback.

botocore computes the signature that each request must have. It opens no connection."""

import json
import secrets
import ssl
import time
from urllib.parse import parse_qsl

from botocore.auth import S3SigV4Auth, _host_from_url
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.utils import percent_encode, switch_to_virtual_host_style

from harness.memory_store import Answer, MemoryStore, StoreHandler, utc, xml

REGION = "eu-west-1"
ROLE = "arn:aws:iam::123456789012:role/a+b"
ROLES = "/latest/meta-data/iam/security-credentials/"
LIFE_SECONDS = 8
ENCRYPTION = "x-amz-server-side-encryption"
ENCRYPTION_KEY = f"{ENCRYPTION}-aws-kms-key-id"


class MockStore(MemoryStore):
    def __init__(self, tls: ssl.SSLContext | None = None, port: int = 0) -> None:
        self.keys: dict[str, tuple[Credentials, float]] = {}
        self.token = ""  # A source demands it.
        self.is_virtual_hosted = False  # The bucket is in the host name, and not in the path.
        self.demanded: dict[str, str] = {}  # Each PUT must have exactly these encryption headers.
        self.confirmed: dict[str, str] = {}  # The response to an allowed PUT has these headers.
        super().__init__(Handler, tls, port)

    def issue(self, token_name: str) -> dict[str, str]:
        """Without a name for the token, the keys are permanent."""
        name, secret = secrets.token_hex(8), f"secret/{secrets.token_hex(8)}+"
        token = f"secret+{secrets.token_hex(400)}==" if token_name else ""
        end = time.time() + (LIFE_SECONDS if token else 3600)
        self.keys[name] = Credentials(name, secret, token or None), end
        fields = {"AccessKeyId": name, "SecretAccessKey": secret, "Expiration": utc(end)}
        return fields | {token_name: token}


class Handler(StoreHandler):
    server: MockStore

    def answer(self, body: bytes) -> Answer:
        if self.server.is_virtual_hosted:
            self.path = "/logs" + self.path
        return super().answer(body) if self.path.startswith("/logs") else self.source(body)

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
        """The code of the error. botocore derives the host, and encodes path and query."""
        given = self.headers["authorization"]
        keys, end = self.server.keys.get(given.split("=")[1].split("/")[0], (None, 0))
        if keys is None or keys.token != self.headers["x-amz-security-token"]:
            return "InvalidAccessKeyId"
        unsigned = ("authorization", "content-length", "host")
        headers = {k: v for k, v in self.headers.items() if k.lower() not in unsigned}
        url = self.server.endpoint + percent_encode(path, safe="/~")
        request = AWSRequest(self.command, url, headers, params=query)
        if self.server.is_virtual_hosted:
            switch_to_virtual_host_style(request, "s3v4")
        if self.headers["host"] != _host_from_url(request.url):
            return "WrongHost"
        request.context["timestamp"] = self.headers["x-amz-date"]
        signer = S3SigV4Auth(keys, "s3", REGION)
        text = signer.string_to_sign(request, signer.canonical_request(request))
        signer._inject_signature_to_request(request, signer.signature(text, request))
        if request.headers["Authorization"] != given:
            return "SignatureDoesNotMatch"
        return "ExpiredToken" if time.time() > end else self.check_encryption()

    def check_encryption(self) -> str:
        """The code of the error. Only an upload may ask for encryption."""
        asked = {k.lower(): v for k, v in self.headers.items() if k.lower().startswith(ENCRYPTION)}
        if self.command != "PUT":
            return "InvalidArgument" if asked else ""
        if asked != self.server.demanded:
            return "AccessDenied"
        self.response_headers |= self.server.confirmed
        return ""
