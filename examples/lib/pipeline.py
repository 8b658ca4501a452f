"""What every example does: start a cluster and other programs, feed sample data, check the result,
and clean up."""

import argparse
import contextlib
import http.client
import os
import pwd
import random
import select
import shutil
import signal
import socket
import string
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, cast

import packages

TIMEOUT_SECONDS = 180
FIRST_STEPS, ALL_STEPS = 300, 500
Rows = list[tuple[object, ...]]


class Failure(Exception):
    """The example cannot go on. The message is for its user."""


def parse_options(description: str | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument(
        "-b",
        "--bootstrap",
        metavar="HOST:PORT",
        help="use this running cluster, which must not need TLS or a login (default: start one)",
    )
    parser.add_argument(
        "--interactive", action="store_true", help="keep feeding sample data until you press Enter"
    )
    parser.add_argument("--fetch-only", action="store_true", help="fetch the packages, and stop")
    return parser.parse_args()


def request(
    port: int, method: str, path: str, body: str = "", headers: Mapping[str, str] | None = None
) -> str:
    """Sends an HTTP request to a server on loopback. Raises OSError unless it succeeds."""
    headers = headers or {"Content-Type": "application/json"}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as server:
        server.request(method, path, body.encode(), headers)
        response = server.getresponse()
        text = response.read().decode()
    if response.status >= 300:
        raise OSError(f"{method} {path}: status {response.status}: {text[:1000]}")
    return text


def show(title: str, head: tuple[str, ...], rows: Rows, limit: int = 8) -> None:
    cells = [head, *([str(value) for value in row] for row in rows[:limit])]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    print(f"\n{title}\n")
    for line in cells:
        print("   ", "  ".join(map(str.ljust, line, widths)).rstrip())
    print(f"    ... and {len(rows) - limit} more rows\n" if len(rows) > limit else "")


def compare(what: str, found: Rows, expected: Rows) -> None:
    """Fails unless both lists have the same rows equally often, in any order."""
    missing = list((Counter(expected) - Counter(found)).elements())
    extra = list((Counter(found) - Counter(expected)).elements())
    if missing or extra:
        raise Failure(
            f"{what} is wrong. Of {len(expected)} rows, {len(missing)} are missing "
            f"{missing[:3]}, and {len(extra)} others are there {extra[:3]}."
        )


class Pipeline:
    """One run of an example. `run_example` makes it, and undoes all that it has started."""

    def __init__(self, options: argparse.Namespace, directory: Path) -> None:
        self.options = options
        self.directory = directory
        self.cleanup = contextlib.ExitStack()
        # Every program gets these in its environment, and they fill each ${NAME} of a template.
        self.variables: dict[str, str] = {"DIRECTORY": str(directory)}
        self.running: dict[str, subprocess.Popen[str]] = {}
        # These programs are started again after kill -9, as a service manager would do.
        self.restart_after_kill: set[str] = set()
        self.ports: set[int] = set()

    # Programs

    def free_port(self) -> int:
        """The range lies below the ports that Linux gives to outgoing connections."""
        while True:
            port = random.randrange(20000, 32000)
            if port not in self.ports:
                self.ports.add(port)
                with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
                    return port

    def fill(self, template: Path) -> str:
        return string.Template(template.read_text()).safe_substitute(self.variables)

    def surroundings(self, unprivileged: bool) -> dict[str, Any]:
        """The arguments of subprocess that give a program its directory, variables and user."""
        arguments: dict[str, Any] = {"cwd": self.directory, "env": {**os.environ, **self.variables}}
        if unprivileged and os.geteuid() == 0:
            arguments.update(user="nobody", group=pwd.getpwnam("nobody").pw_gid, extra_groups=[])
        return arguments

    def execute(self, *command: str | Path, unprivileged: bool = False) -> str:
        """Runs a program to its end, and returns its output."""
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            **self.surroundings(unprivileged),
        )
        if done.returncode != 0:
            raise OSError(f"{Path(command[0]).name} failed: {done.stdout}{done.stderr}")
        return done.stdout

    def start(self, name: str, *command: str | Path, unprivileged: bool = False) -> None:
        """Starts a program that must run until `stop`. Its output goes to NAME.log."""
        with open(self.directory / f"{name}.log", "a") as log:
            self.running[name] = subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                text=True,
                start_new_session=True,  # Ctrl-C reaches only this script, which then cleans up.
                **self.surroundings(unprivileged),
            )
        self.cleanup.callback(self.stop, name)

    def stop(self, name: str) -> None:
        if (child := self.running.pop(name, None)) and child.poll() is None:
            child.terminate()
            try:
                child.wait(30)
            except subprocess.TimeoutExpired:
                os.killpg(child.pid, signal.SIGKILL)
                child.wait()

    def home_of(self, server: str) -> Path:
        """A directory for a server that is started as `unprivileged`, because it refuses root."""
        home = self.directory / server
        home.mkdir(mode=0o700)
        if os.geteuid() == 0:
            self.directory.chmod(0o711)
            shutil.chown(home, "nobody")
        return home

    def check_programs(self) -> None:
        for name, child in self.running.items():
            status = child.poll()
            if status == -signal.SIGKILL and name in self.restart_after_kill:
                print(f"{name} was killed, and is started again.")
                self.start(name, *cast(tuple[str | Path, ...], child.args))
            elif status is not None:
                log = (self.directory / f"{name}.log").read_text(errors="replace").splitlines()
                lines = [line for line in log if not line.startswith("\t")]  # No stack frames.
                raise Failure("\n".join([f"{name} has ended. Its last output was:", *lines[-12:]]))

    def wait_until(self, what: str, holds: Callable[[], object]) -> None:
        """An OSError from `holds` means "not yet". It is reported if the time runs out."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            self.check_programs()
            try:
                if holds():
                    return
                reason = ""
            except OSError as error:
                reason = str(error)
            if time.monotonic() > deadline:
                raise Failure(f"Waited {TIMEOUT_SECONDS} seconds for {what}. {reason}")
            time.sleep(0.5)

    # The cluster

    def connect(self) -> None:
        bootstrap = self.options.bootstrap
        if not bootstrap:
            ready = self.directory / "ready"
            self.start(
                "taffrail",
                *(packages.taffrail(), "up", "--data", self.directory / "taffrail"),
                *("--port", "0", "--no-gateway", "--ready-file", ready),
            )
            self.wait_until("the cluster", ready.read_text)
            bootstrap = ",".join(ready.read_text().split())
        self.variables["BOOTSTRAP"] = bootstrap
        print(f"The brokers are at {bootstrap}.")

    def taffrail(self, *words: str) -> str:
        return self.execute(packages.taffrail(), "-b", self.variables["BOOTSTRAP"], *words)

    def create_topic(self, name: str, partitions: int = 3, compact: bool = False) -> None:
        """Fails if the topic exists, so that the cleanup deletes only what this run has created."""
        policy = "cleanup.policy=" + ("compact" if compact else "delete")
        self.taffrail("topic", "create", name, "-p", str(partitions), "-C", policy)
        self.cleanup.callback(self.taffrail, "topic", "rm", name, "--yes")

    def claim_group(self, name: str) -> None:
        """Fails if the group exists, and deletes it in the cleanup."""

        def exists() -> bool:
            return name in self.taffrail("group", "ls", "--names").splitlines()

        if exists():
            raise Failure(f"The example needs the group {name}, but it exists already.")
        self.cleanup.callback(lambda: exists() and self.taffrail("group", "rm", name, "--yes"))

    def read(self, topic: str) -> list[str]:
        """The committed values of a topic."""
        return self.taffrail("consume", topic, "--until-end", "--read-committed").splitlines()

    # Sample data and the result

    def input_of(self, name: str) -> Callable[[str], object]:
        """A function that writes a line to a running program."""
        return partial(print, file=self.running[name].stdin, flush=True)

    def producer(self, topic: str) -> Callable[[str, str], object]:
        """A function that sends a key and a value. An empty value is sent as a tombstone."""
        words = ["-b", self.variables["BOOTSTRAP"], "produce", topic, "-K", "\t", "--tombstone"]
        self.start(f"produce-{topic}", packages.taffrail(), *words)
        write = self.input_of(f"produce-{topic}")
        return lambda key, value: write(f"{key}\t{value}")

    def steps(self, result: Callable[[], Rows]) -> Iterator[int]:
        """Counts the steps of sample data. The first come at once. When `result` has a row, which
        shows that the pipeline runs, the others follow at 50 a second."""
        yield from range(FIRST_STEPS)
        self.wait_until("the first result", result)
        until = " until you press Enter" if self.options.interactive else ""
        print(f"The first results have arrived. Feeding more sample data{until}.")
        step = FIRST_STEPS
        while step < ALL_STEPS or (until and not select.select([sys.stdin], [], [], 0)[0]):
            self.check_programs()
            yield step
            step += 1
            time.sleep(0.02)

    def expect(self, writer: str, result: Callable[[], Rows], expected: Rows) -> Rows:
        """Waits for the expected rows, stops the program that writes them, and compares again."""
        try:
            self.wait_until("the whole result", lambda: Counter(result()) == Counter(expected))
        except Failure as failure:
            print(failure, file=sys.stderr)
            compare("The result", result(), expected)
            raise
        self.stop(writer)
        rows = sorted(result())
        compare("The result", rows, expected)
        return rows


def run_example(options: argparse.Namespace, example: Callable[[Pipeline], None]) -> None:
    """Runs `example` with a cluster. The directory with the logs is kept only after a failure."""
    if options.fetch_only:
        return
    packages.taffrail()
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    pipeline = Pipeline(options, Path(tempfile.mkdtemp(prefix="taffrail-example-")))
    try:
        with pipeline.cleanup:
            pipeline.connect()
            example(pipeline)
    except (Failure, OSError, subprocess.TimeoutExpired) as failure:
        sys.exit(f"{str(failure).rstrip()}\nThe logs are kept in {pipeline.directory}.")
    except KeyboardInterrupt:
        shutil.rmtree(pipeline.directory)
        sys.exit(130)
    shutil.rmtree(pipeline.directory)
    print("The result is exact, and everything has been cleaned up.")
