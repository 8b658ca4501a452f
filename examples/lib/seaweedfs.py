"""Runs SeaweedFS on loopback as an S3 store, and reads a bucket."""

import hashlib
import hmac
import json
import secrets
import time
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

import packages
from pipeline import Pipeline, request

REGION = "us-east-1"


def program() -> Path:
    return packages.from_conda_forge("weed", "seaweedfs=4.18")


class Bucket:
    def __init__(self, name: str, port: int) -> None:
        self.name, self.port = name, port
        self.access_key, self.secret_key = "example", secrets.token_hex(16)

    def send(self, method: str, path: str, query: str = "", body: str = "") -> str:
        """Sends a request that is signed with AWS Signature Version 4."""
        path = quote(f"/{self.name}{path}")
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        digest = hashlib.sha256(body.encode()).hexdigest()
        host = f"127.0.0.1:{self.port}"
        headers = {"host": host, "x-amz-content-sha256": digest, "x-amz-date": now}
        names, lines = ";".join(headers), [f"{name}:{value}" for name, value in headers.items()]
        canonical = "\n".join([method, path, query, *lines, "", names, digest])
        scope = f"{now[:8]}/{REGION}/s3/aws4_request"
        text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        signature = f"AWS4{self.secret_key}".encode()
        for part in (*scope.split("/"), text):
            signature = hmac.digest(signature, part.encode(), "sha256")
        headers["authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={self.access_key}/{scope},"
            f"SignedHeaders={names},Signature={signature.hex()}"
        )
        return request(self.port, method, f"{path}?{query}", body, headers)

    def keys(self) -> list[str]:
        keys: list[str] = []
        while True:
            query = urlencode({"marker": keys[-1]}) if keys else ""
            page = ElementTree.fromstring(self.send("GET", "", query))
            keys += [key.text or "" for key in page.findall("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return keys

    def get(self, key: str) -> str:
        return self.send("GET", f"/{key}")


def prepare(
    home: Path, bucket: Bucket, free_port: Callable[[], int]
) -> tuple[list[str], list[Path]]:
    """Creates `home`. Returns the server's command, and the sockets to remove after it."""
    home.mkdir(mode=0o700)
    keys = {"accessKey": bucket.access_key, "secretKey": bucket.secret_key}
    user = {"name": "example", "credentials": [keys], "actions": ["Admin"]}
    (home / "s3.json").write_text(json.dumps({"identities": [user]}))
    grpc = {part: free_port() for part in ("master", "volume", "filer", "s3")}
    command = [
        *(str(program()), "-logtostderr", "server", f"-dir={home}", "-ip=127.0.0.1"),
        *("-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none"),
        *("-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.preStopSeconds=0"),
        *("-s3", f"-s3.config={home}/s3.json", f"-s3.port={bucket.port}", "-s3.port.iceberg=0"),
        *(f"-{part}.port={free_port()}" for part in ("master", "volume", "filer")),
        *(f"-{part}.port.grpc={port}" for part, port in grpc.items()),
        *(f"-{part}.localSocket={home}/{part}.sock" for part in ("filer", "s3")),
    ]
    # SeaweedFS has no option for the place of these sockets, and leaves some of them behind.
    return command, [Path(f"/tmp/seaweedfs-{part}-grpc-{port}.sock") for part, port in grpc.items()]


def start(pipeline: Pipeline, name: str) -> Bucket:
    """Creates the bucket, and sets the variables S3_PORT, S3_ACCESS_KEY and S3_SECRET_KEY."""
    bucket = Bucket(name, pipeline.free_port())
    pipeline.variables.update(
        S3_PORT=str(bucket.port),
        S3_ACCESS_KEY=bucket.access_key,
        S3_SECRET_KEY=bucket.secret_key,
        AWS_REGION=REGION,
        AWS_EC2_METADATA_DISABLED="true",
    )
    command, sockets = prepare(pipeline.directory / "seaweedfs", bucket, pipeline.free_port)
    for socket in sockets:
        pipeline.cleanup.callback(socket.unlink, True)
    print(f"Starting SeaweedFS at http://127.0.0.1:{bucket.port}.")
    pipeline.start("seaweedfs", *command)
    # A clean stop takes half a minute, and the data is deleted anyway.
    pipeline.cleanup.callback(pipeline.running["seaweedfs"].kill)
    pipeline.wait_until("SeaweedFS", lambda: bucket.send("PUT", "") is not None)
    return bucket
