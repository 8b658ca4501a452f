"""The S3 bucket `logs`, in memory and on loopback. It accepts every login."""

import base64
import json
import ssl
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote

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


class MemoryStore(ThreadingHTTPServer):
    def __init__(
        self, handler: type["StoreHandler"], tls: ssl.SSLContext | None = None, port: int = 0
    ) -> None:
        super().__init__(("127.0.0.1", port), handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.endpoint = f"http{'s' * bool(tls)}://127.0.0.1:{self.server_port}"
        self.objects: dict[str, bytes] = {}
        self.seen: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class StoreHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: MemoryStore

    def log_message(self, *_: object) -> None:
        pass

    def respond(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        self.response_headers: dict[str, str] = {}
        status, text = self.answer(body)
        data = text.encode() if isinstance(text, str) else text
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        for name, value in self.response_headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_POST = do_DELETE = respond

    def check_login(self, path: str, query: dict[str, str]) -> str:
        """The code of the error, or "" if the request may go on."""
        return ""

    def answer(self, body: bytes) -> Answer:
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
        self.response_headers["Content-Range"] = f"bytes {start}-{end - 1}/{len(objects[key])}"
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
