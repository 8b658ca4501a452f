"""Requests to a gateway, without a client library."""

import base64
import json
import ssl
import urllib.error
import urllib.request
from dataclasses import dataclass
from typing import Any, NamedTuple


class Login(NamedTuple):
    user: str
    password: str
    authority: str  # The file of the trusted certificate.


class Refused(RuntimeError):
    """`status` is that of HTTP, and `code` is the registry's error number or Kafka's."""

    def __init__(self, message: str, status: int | None = None, code: int | None = None) -> None:
        super().__init__(f"status {status}, error {code}: {message}")
        self.status, self.code = status, code


@dataclass
class Gateway:
    url: str
    login: Login | None = None

    def ask(self, method: str, path: str, body: Any = None, kind: str = "application/json") -> Any:
        """Returns the JSON of the response, or raises Refused."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": kind})
        request.method = method
        handlers: list[urllib.request.BaseHandler] = [urllib.request.ProxyHandler({})]
        if self.login:
            secret = base64.b64encode(f"{self.login.user}:{self.login.password}".encode())
            request.add_header("Authorization", f"Basic {secret.decode()}")
            trust = ssl.create_default_context(cafile=self.login.authority)
            handlers.append(urllib.request.HTTPSHandler(context=trust))
        try:
            with urllib.request.build_opener(*handlers).open(request, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            said = json.load(error)
            raise Refused(said.get("message", said), error.code, said.get("error_code")) from None
