"""Runs a worker of Kafka Connect, and gives it connectors."""

import json
import os
from pathlib import Path

import packages
from pipeline import Failure, Pipeline, request


def start(
    pipeline: Pipeline, properties: Path, jars: list[Path], plugins: dict[str, list[Path]]
) -> None:
    """Starts the program "connect", with each plugin in a folder of DIRECTORY/plugins."""
    for name, plugin in plugins.items():
        folder = pipeline.directory / "plugins" / name
        folder.mkdir(parents=True)
        for jar in plugin:
            (folder / jar.name).symlink_to(jar)
    port = pipeline.variables["CONNECT_PORT"] = str(pipeline.free_port())
    print(f"Starting Kafka Connect at http://127.0.0.1:{port}.")
    pipeline.start(
        "connect",
        packages.java(),
        *packages.JVM_OPTIONS,
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        *("-cp", os.pathsep.join(map(str, jars))),
        *("org.apache.kafka.connect.cli.ConnectDistributed", properties),
    )
    pipeline.wait_until("Kafka Connect", lambda: call(pipeline, "GET", "/health"))


def call(pipeline: Pipeline, method: str, path: str, body: str = "") -> str:
    return request(int(pipeline.variables["CONNECT_PORT"]), method, path, body)


def add(pipeline: Pipeline, name: str, config: Path) -> None:
    call(pipeline, "PUT", f"/connectors/{name}/config", config.read_text())


def check_tasks(pipeline: Pipeline) -> None:
    """A task that has failed stays down while its worker runs on, so it has to be asked for."""
    if "connect" not in pipeline.running:
        return
    for name, connector in json.loads(call(pipeline, "GET", "/connectors?expand=status")).items():
        for part in (connector["status"]["connector"], *connector["status"]["tasks"]):
            if part["state"] == "FAILED":
                causes = [line for line in part["trace"].splitlines() if not line.startswith("\t")]
                raise Failure("\n".join([f"The connector {name} has failed:", *causes]))
