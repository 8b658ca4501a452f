"""A cluster of `taffrail up` for a test script, whose first argument names the program."""

import http.client
import json
import os
import pty
import re
import subprocess
import sys
import tempfile
import time
import unittest
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

PROGRAM = str(Path(sys.argv.pop(1)).resolve())
ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith("TAFFRAIL_")}


def open_terminal() -> tuple[int, int]:
    try:
        return pty.openpty()
    except OSError as error:
        reason = "this system has no pseudo-terminals, as in a chroot without /dev/pts"
        raise unittest.SkipTest(reason) from error


def send(url: str, method: str, path: str, body: bytes = b"") -> tuple[int, Any]:
    connection = http.client.HTTPConnection(url.removeprefix("http://"))
    try:
        connection.request(method, path, body or None, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response)
    finally:
        connection.close()


class Cluster:
    def __init__(self, stack: ExitStack, *flags: str, nodes: int = 1) -> None:
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        words = [PROGRAM, "up", "--data", "data", "--port", "0", f"--nodes={nodes}", *flags]
        with (self.root / "up.log").open("wb") as out:
            child = subprocess.Popen(words, cwd=self.root, env=ENVIRONMENT, stdout=out, stderr=out)
        stack.callback(child.wait)
        stack.callback(child.terminate)
        while "Ctrl-C" not in (text := (self.root / "up.log").read_text()):
            assert child.poll() is None, text
            time.sleep(0.01)
        self.url = next(iter(re.findall(r"(https?://\S+)  schema", text)), "")
        self.broker = re.findall(r"(?m)^ *1 +\d+ +(\S+)", text)[0]
        self.variables = ENVIRONMENT | {"TAFFRAIL_BOOTSTRAP": self.broker}
        if "--secure" in flags:
            self.variables["TAFFRAIL_COMMAND_CONFIG"] = "data/client.properties"

    def write(self, name: str, content: str | bytes) -> str:
        (self.root / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return name

    def run(self, line: str, given: str = "", status: int = 0) -> str:
        """Returns standard output, and keeps standard error in `said`."""
        ran = subprocess.run(
            [PROGRAM, "--timeout", "2m", *line.split()],
            cwd=self.root,
            env=self.variables,
            input=given.encode(),
            capture_output=True,
        )
        self.said = ran.stderr.decode()
        assert ran.returncode == status, (line, ran.returncode, ran.stdout, self.said)
        return ran.stdout.decode(errors="surrogateescape")

    def value(self, line: str, given: str = "", status: int = 0) -> Any:
        return json.loads(self.run(line + " -o json", given, status))

    def add(self, subject: str, text: str, flags: str = "--type avro") -> int:
        return int(self.value(f"schema add {subject} {flags}", text)["id"])

    def on_terminal(self, line: str, timeout: str = "10m") -> list[str]:
        ours, theirs = open_terminal()
        child = subprocess.Popen(
            [PROGRAM, "--timeout", timeout, *line.split()],
            env=self.variables,
            stdout=theirs,
            stderr=subprocess.PIPE,
        )
        os.close(theirs)
        shown = b""
        with suppress(OSError):
            while piece := os.read(ours, 65536):
                shown += piece
        os.close(ours)
        self.said = child.communicate()[1].decode()
        assert child.returncode == 0, self.said
        return shown.decode(errors="surrogateescape").split("\r\n")[:-1]

    def contents(self) -> list[object]:
        versions = send(self.url, "GET", "/schemas?deleted=true")[1]
        owners = ["", *sorted({"/" + each["subject"] for each in versions})]
        paths = [f"/{kind}{owner}" for kind in ("config", "mode") for owner in owners]
        return [versions, *(send(self.url, "GET", path) for path in paths)]
