"""SeaweedFS on loopback as an S3 store with the bucket "logs". It can be killed and restarted."""

import contextlib
import json
import subprocess
import sys
import time
from http.client import HTTPConnection
from pathlib import Path

from harness.install import EXAMPLES_FOLDER
from harness.load import wait_until
from harness.ports import free_port
from harness.programs import attempt

sys.path.append(f"{EXAMPLES_FOLDER}/lib")

import seaweedfs  # noqa: E402

# While its master warms up, SeaweedFS stalls some PUTs, although others succeed.
WARM_UP_SECONDS = 16


class Store:
    def __init__(self, directory: str | Path) -> None:
        self.home = Path(directory).absolute() / "seaweedfs"
        self.bucket = seaweedfs.Bucket("logs", free_port())
        self.endpoint = f"http://127.0.0.1:{self.bucket.port}"
        self.command, self.sockets = seaweedfs.prepare(self.home, self.bucket, free_port)
        self.credentials_file = self.home / "credentials"
        self.credentials_file.write_text(
            f"aws_access_key_id = {self.bucket.access_key}\n"
            f"aws_secret_access_key = {self.bucket.secret_key}\n"
        )

    def __enter__(self) -> "Store":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        with open(self.home / "log", "ab") as out:
            self.child = subprocess.Popen(
                self.command, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )
        self.pid = self.child.pid
        try:
            time.sleep(WARM_UP_SECONDS)
            wait_until(self.is_ready, 120, "SeaweedFS serves", 0.3)
        except BaseException:
            self.kill()
            raise

    def is_ready(self) -> bool:
        if self.child.poll() is not None:
            raise RuntimeError(f"SeaweedFS has ended; see {self.home}/log")
        send = self.bucket.send
        if attempt(lambda: send("HEAD", "")) and attempt(lambda: send("PUT", "")):
            return False
        return not attempt(lambda: (send("PUT", "/ready", body="x"), send("DELETE", "/ready")))

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()
        for socket in self.sockets:
            socket.unlink(missing_ok=True)

    def keys(self) -> list[str]:
        return self.bucket.keys()

    def filer(self) -> contextlib.closing[HTTPConnection]:
        port = next(word for word in self.command if word.startswith("-filer.port=")).split("=")[1]
        return contextlib.closing(HTTPConnection("127.0.0.1", int(port), timeout=30))

    def read(self, key: str) -> bytes:
        with self.filer() as filer:
            filer.request("GET", f"/buckets/logs/{key}")
            if (response := filer.getresponse()).status != 200:
                raise RuntimeError(f"SeaweedFS does not read {key}: {response.status}")
            return response.read()

    def move(self, key: str, to: str) -> None:
        path = f"/buckets/logs/{to}?mv.from=/buckets/logs/{key}"
        with self.filer() as filer:
            filer.request("POST", path)
            if (status := filer.getresponse().status) >= 300:
                raise RuntimeError(f"SeaweedFS does not move {key}: {status}")

    def settings(self, prefix: str) -> dict[str, str]:
        return {
            "url": f"s3://logs/{prefix}",
            "endpoint": self.endpoint,
            "region": seaweedfs.REGION,
            "credentials_file": str(self.credentials_file),
        }

    def flags(self, prefix: str) -> list[str]:
        """For `up` and `serve`."""
        settings = self.settings(prefix) | {"path_style": "true"}
        return [f"--set=tier.{key}={value}" for key, value in settings.items()]

    def table(self, prefix: str) -> str:
        """For the file of a node or of a source."""
        lines = (f"{key} = {json.dumps(value)}\n" for key, value in self.settings(prefix).items())
        return f"[tier]\n{''.join(lines)}path_style = true\n"
