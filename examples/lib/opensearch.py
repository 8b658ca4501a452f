"""Runs one node of OpenSearch on loopback, without plugins, and searches it."""

import json
import os
import shutil
from pathlib import Path
from typing import Any

import packages
from pipeline import Pipeline, request


def installation() -> Path:
    return packages.from_conda_forge("opensearch", "opensearch=2.19.1").resolve().parent.parent


def start(pipeline: Pipeline) -> int:
    """Returns the port, and sets the variable OPENSEARCH_PORT."""
    port = pipeline.free_port()
    print(f"Starting OpenSearch at http://127.0.0.1:{port}.")
    # The server writes into its installation, and may run as another user, so it gets a copy.
    home = pipeline.home_of("opensearch")
    for part in ("bin", "lib", "modules/transport-netty4"):
        shutil.copytree(installation() / part, home / part)
    for part in ("config", "plugins", "logs", "tmp"):
        (home / part).mkdir()
    shutil.copy(installation() / "config" / "log4j2.properties", home / "config")
    options = [*packages.JVM_OPTIONS, f"-Djava.io.tmpdir={home}/tmp"]
    (home / "config" / "jvm.options").write_text("\n".join(options))
    settings = {
        "discovery.type": "single-node",
        "network.host": "127.0.0.1",
        "http.port": port,
        "transport.port": pipeline.free_port(),
        "cluster.routing.allocation.disk.threshold_enabled": False,
    }
    (home / "config" / "opensearch.yml").write_text(json.dumps(settings))  # JSON is valid YAML.
    for path in home.rglob("*"):
        os.chown(path, home.stat().st_uid, -1)
    pipeline.variables.update(
        OPENSEARCH_PORT=str(port),
        OPENSEARCH_HOME=str(home),
        OPENSEARCH_PATH_CONF=str(home / "config"),
        OPENSEARCH_TMPDIR=str(home / "tmp"),
        OPENSEARCH_JAVA_HOME=str(packages.java_17().resolve().parent.parent),
    )
    pipeline.start("opensearch", home / "bin" / "opensearch", unprivileged=True)
    pipeline.wait_until("OpenSearch", lambda: request(port, "GET", "/_cluster/health"))
    return port


def search(port: int, index: str, query: object, sort: str) -> list[dict[str, Any]]:
    """All documents that match, in the order of the unique field `sort`."""
    request(port, "POST", f"/{index}/_refresh")
    documents: list[dict[str, Any]] = []
    body = {"query": query, "sort": [sort], "size": 5000}
    while True:
        page = json.loads(request(port, "POST", f"/{index}/_search", json.dumps(body)))
        hits = page["hits"]["hits"]
        if not hits:
            return documents
        documents += [hit["_source"] for hit in hits]
        body["search_after"] = hits[-1]["sort"]
