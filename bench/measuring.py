"""What the scripts that start Kafka share: servers that end with them, and the benchmark."""

import contextlib
import ctypes
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness import install
from harness.ports import free_port
from harness.programs import program

ROOT = Path(__file__).resolve().parent.parent

# The options of kafka-server-start.sh.
SERVER_JVM = [
    "-Xms1G",
    "-Xmx1G",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:MaxInlineLevel=15",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
]


def say(text: str) -> None:
    print(f"{time.strftime('%T')} {text}", file=sys.stderr, flush=True)


def end_with_parent() -> None:
    set_parent_death_signal = 1
    ctypes.CDLL(None).prctl(set_parent_death_signal, signal.SIGKILL)


@contextlib.contextmanager
def running(
    command: list[str], log: Path, env: dict[str, str] | None = None
) -> Iterator[subprocess.Popen[bytes]]:
    with open(log, "ab") as out:
        child = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
            env=env,
            preexec_fn=end_with_parent,
        )
    try:
        yield child
    finally:
        child.kill()
        child.wait()


def properties(node: int, ports: list[int], directory: Path) -> str:
    """`ports` has the port of each broker, and then the port of each controller."""
    count = len(ports) // 2
    voters = ",".join(f"{n + 1}@127.0.0.1:{ports[count + n]}" for n in range(count))
    settings = {
        "process.roles": "broker,controller",
        "node.id": node + 1,
        "controller.quorum.voters": voters,
        "controller.listener.names": "CONTROLLER",
        "listeners": f"PLAINTEXT://127.0.0.1:{ports[node]},"
        f"CONTROLLER://127.0.0.1:{ports[count + node]}",
        "log.dirs": directory / f"data-{node + 1}",
        "default.replication.factor": count,
        "offsets.topic.replication.factor": count,
        "min.insync.replicas": count // 2 + 1,
        "group.initial.rebalance.delay.ms": 0,
        # Otherwise the topic of one run would be removed a minute later, during another run.
        "log.segment.delete.delay.ms": 0,
    }
    return "".join(f"{key}={value}\n" for key, value in settings.items())


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_ports(count: int) -> list[int]:
    return [free_port() for _ in range(count)]


def await_ports(ports: list[int], servers: list[subprocess.Popen[bytes]], log: Path) -> None:
    deadline = time.monotonic() + 180
    while not all(map(listens, ports)):
        if time.monotonic() > deadline or any(each.poll() is not None for each in servers):
            sys.exit(f"{log.stem} did not start:\n{log.read_text()[-2000:]}")
        time.sleep(0.2)


class Kafka:
    """Brokers that run until `stack` is closed. `settings` are further lines of properties."""

    def __init__(
        self, stack: contextlib.ExitStack, count: int, directory: Path, settings: str = ""
    ) -> None:
        self.stack, self.directory = stack, directory
        ports = free_ports(2 * count)
        self.ports = ports[:count]
        self.address = f"127.0.0.1:{ports[0]}"
        for node, port in enumerate(self.ports):
            self.format(port, properties(node, ports, directory) + settings)
        self.brokers = {port: self.start(port) for port in self.ports}
        await_ports(ports, list(self.brokers.values()), directory / "Kafka.log")

    def format(self, port: int, settings: str) -> None:
        file = self.directory / f"{port}.properties"
        file.write_text(settings)
        formatting = ["format", "-t", "YmVzaWRlLWthZmthLTAwMQ", "-c", str(file)]
        program([*install.tools(), "kafka.tools.StorageTool", *formatting])

    def configure(self, setting: str) -> None:
        """Sets KEY=VALUE on all running brokers."""
        words = [
            "org.apache.kafka.tools.ConfigCommand",
            "--bootstrap-server",
            self.address,
            "--alter",
        ]
        words += ["--entity-type", "brokers", "--entity-default", "--add-config", setting]
        program([*install.tools(), *words])

    def add_broker(self) -> None:
        """Starts an empty broker that is not a controller."""
        port, node = free_port(), len(self.ports) + 1
        # The last line for a key counts.
        settings = (self.directory / f"{self.ports[0]}.properties").read_text()
        settings += f"process.roles=broker\nnode.id={node}\nlog.dirs={self.directory}/data-{node}\n"
        self.format(port, f"{settings}listeners=PLAINTEXT://127.0.0.1:{port}\n")
        self.ports.append(port)
        self.brokers[port] = self.start(port)
        await_ports([port], [self.brokers[port]], self.directory / "Kafka.log")

    def start(self, port: int) -> subprocess.Popen[bytes]:
        file = self.directory / f"{port}.properties"
        command = ["java", *SERVER_JVM, "-cp", install.tools()[-1], "kafka.Kafka", str(file)]
        return self.stack.enter_context(running(command, self.directory / "Kafka.log"))


def warm(address: str, seconds: float, directory: Path) -> None:
    """A JVM compiles a method after some thousands of calls, so Kafka gets many small requests."""
    tool = "org.apache.kafka.tools."
    common = ["--bootstrap-server", address, "--topic", "warm", "--num-records", "1000000000"]
    producer = [tool + "ProducerPerformance", *common, "--record-size", "100", "--throughput", "-1"]
    producer += ["--command-property", "batch.size=400", "linger.ms=0", "buffer.memory=100000"]
    consumer = [tool + "ConsumerPerformance", *common, "--timeout", "600000"]
    log = directory / "warm.log"
    with (
        running([*install.tools(), *producer], log) as producing,
        running([*install.tools(), *consumer], log) as consuming,
    ):
        time.sleep(seconds)
        if producing.poll() is not None or consuming.poll() is not None:
            sys.exit(f"the load that warms Kafka ended early:\n{log.read_text()[-2000:]}")


def bench(arguments: list[str], meanwhile: Callable[[], None] = lambda: None) -> dict[str, Any]:
    """The report of `taffrail bench`. `meanwhile` is called five times a second."""
    binary = os.environ.get("TAFFRAIL", str(ROOT / "build/release/taffrail"))
    command = [binary, "bench", *arguments, "-o", "json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as child:
        try:
            output = None
            while output is None:
                meanwhile()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    output = child.communicate(timeout=0.2)[0]
        finally:
            child.terminate()
    if child.returncode != 0:
        sys.exit(f"failed: {' '.join(command)}")
    return json.loads(output)


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:#.3g}"
