"""One library's producer, group members and transactions against `sim serve --seed`."""

import contextlib
import json
import re
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from harness import install, simulated
from harness.cluster import Elsewhere
from harness.load import wait_until
from wire import peek

from cases import records

DRIVERS = {
    "java": install.CLIENTS["java"],
    "confluent": install.CLIENTS["confluent"],
    "franz": install.go("faults_go"),
}
PROTOCOLS = ("classic", "consumer")
RECORDS_PER_SECOND = 10
RECOVERY_SECONDS = 120  # A dead member of the protocol `consumer` keeps its partitions for 45 s.


class Process:
    """A child whose output goes to the files NAME.out and NAME.err."""

    def __init__(self, command: list[str], name: Path) -> None:
        self.command = command
        self.output, self.errors = name.with_suffix(".out"), name.with_suffix(".err")
        self.start()

    def start(self) -> None:
        with self.output.open("ab") as output, self.errors.open("ab") as errors:
            self.child = subprocess.Popen(
                self.command, bufsize=0, stdin=subprocess.PIPE, stdout=output, stderr=errors
            )
        assert self.child.stdin
        self.input = self.child.stdin

    def ended(self) -> bool:
        return self.child.poll() is not None

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()
        self.input.close()

    def failure(self) -> RuntimeError:
        said = self.errors.read_text(errors="replace")[-2000:]
        return RuntimeError(f"{self.errors.stem} ended with {self.child.returncode}: {said}")


def expect_same(what: str, found: list[str], due: list[str]) -> None:
    if found != due:
        missing, extra = Counter(due) - Counter(found), Counter(found) - Counter(due)
        raise RuntimeError(f"{what}: missing {list(missing)[:5]}, extra {list(extra)[:5]}")


def last_lines(directory: Path) -> list[str]:
    """The ends of a run's logs. CI shows twelve lines of a lane, so there are at most eight."""
    return [
        f"{name}: {line}"
        for name, count in (("server.err", 2), ("copier.err", 3), ("copier.out", 3))
        if (directory / name).exists()
        for line in (directory / name).read_text(errors="replace").splitlines()[-count:]
    ]


class Run:
    def __init__(self, stack: contextlib.ExitStack, directory: Path, seed: int) -> None:
        self.stack = stack
        self.directory = directory
        self.journal, ready = directory / "run.journal", directory / "ready"
        self.members: dict[str, Process] = {}
        options = ["--seed", str(seed), "--topic", "numbers", "--topic", "copies"]
        options += ["--journal", str(self.journal), "--ready-file", str(ready), "--stop-with-input"]
        self.server = self.start("server", [simulated.BINARY, "sim", "serve", *options])
        self.wait(ready.exists, "the cluster is ready")
        self.addresses = json.loads(ready.read_text())
        self.cluster = Elsewhere(
            simulated.BINARY, str(directory), self.addresses["bootstrap_servers"]
        )

    def start(self, name: str, command: list[str]) -> Process:
        process = Process(command, self.directory / name)
        self.stack.callback(process.kill)
        return process

    def supervise(self) -> None:
        if self.server.ended():
            raise self.server.failure()
        for member in self.members.values():
            if member.ended():
                member.start()

    def wait(
        self, holds: Callable[[], bool], what: str, state: Callable[[], str] | None = None
    ) -> None:
        """After a failure, `state` says what is missing."""

        def look() -> bool:
            self.supervise()
            return holds()

        try:
            wait_until(look, RECOVERY_SECONDS, what, pause=1)
        except RuntimeError as error:
            if state is None or self.server.ended():
                raise
            try:
                found = state()
            except (RuntimeError, OSError, subprocess.TimeoutExpired) as second:
                found = f"the state is unknown: {second}"
            raise RuntimeError(f"{error}; {found}") from error

    def start_members(self, driver: list[str]) -> None:
        brokers = self.cluster.bootstrap
        verbs = {"copier": ["copy", brokers, "copier", "numbers", "copies", "10000"]}
        for protocol in PROTOCOLS:
            for n in (1, 2):
                verbs[f"{protocol}-{n}"] = ["group", brokers, protocol, "numbers", protocol]
        self.members = {name: self.start(name, [*driver, *verb]) for name, verb in verbs.items()}

    def write_and_heal(self, driver: list[str], numbers: list[str]) -> None:
        verb = ["write", self.cluster.bootstrap, "numbers", "snappy", "/dev/stdin"]
        writer = self.start("writer", [*driver, *verb])
        for number in numbers:
            self.supervise()
            if writer.ended():
                raise writer.failure()
            record = records.Record(int(time.time() * 1000), number.encode(), number.encode(), [])
            writer.input.write(records.encode(record))
            time.sleep(1 / RECORDS_PER_SECOND)
        self.cluster.command("sim", "fault", "--url", self.addresses["control"], "--heal")
        writer.input.close()
        self.wait(writer.ended, "the writer has ended")
        if writer.child.returncode != 0:
            raise writer.failure()

    def stored(self, topic: str, line: str) -> list[str]:
        text = self.cluster.command("consume", topic, "-e", "--read-committed", "-f", line + "\n")
        return sorted(text.splitlines())

    def read_by(self, group: str) -> set[str]:
        outputs = [each.output for name, each in self.members.items() if name.startswith(group)]
        return {line for output in outputs for line in output.read_text().splitlines()}

    def state_of_copies(self, copies: list[str]) -> str:
        """The copier has skipped records if its offsets are past them, and is stuck otherwise."""
        missing = {line.split()[1] for line in set(copies) - set(self.stored("copies", "%p %v"))}
        places = dict(line.split(" ", 1) for line in self.stored("numbers", "%v %p %o"))
        where = [places.get(n, f"{n} is not in numbers") for n in sorted(missing, key=int)]
        offsets = peek.committed(self.cluster.bootstrap.split(","), "copies", "numbers", 3)
        return f"{len(where)} numbers lack copies, at {where[:5]}; the copier committed {offsets}"

    def state_of_groups(self, places: set[str]) -> str:
        unread = {group: sorted(places - self.read_by(group)) for group in PROTOCOLS}
        return ", ".join(f"{group} lacks {len(at)} at {at[:5]}" for group, at in unread.items())

    def check_records(self, numbers: list[str]) -> None:
        copies = sorted(f"{partition} {n}" for partition in range(3) for n in numbers)
        self.wait(
            lambda: set(self.stored("copies", "%p %v")) >= set(copies),
            "all is copied",
            lambda: self.state_of_copies(copies),
        )
        expect_same("numbers", self.stored("numbers", "%v"), sorted(numbers))
        places = set(self.stored("numbers", "%p %o"))
        self.wait(
            lambda: all(self.read_by(group) >= places for group in PROTOCOLS),
            "both groups read all",
            lambda: self.state_of_groups(places),
        )
        expect_same("copies", self.stored("copies", "%p %v"), copies)

    def check_brokers(self) -> int:
        """Ends the run, and returns the number of faults that struck."""
        for member in self.members.values():
            member.kill()
        self.server.input.close()
        if self.server.child.wait(RECOVERY_SECONDS) != 0:
            raise self.server.failure()
        said = self.server.errors.read_text()
        trace_hash = re.search(r"trace hash (\w+)", said)
        faults = said.count("struck: ")
        if not trace_hash or not faults or "stops recording" in said:
            raise RuntimeError(f"the run had no verdict or no fault: {said[-2000:]}")
        simulated.check_replay(self.journal, trace_hash[1])
        return faults


def test(driver: list[str], seed: int, seconds: int, directory: Path) -> tuple[str, int]:
    numbers = [str(n) for n in range(seconds * RECORDS_PER_SECOND)]
    with contextlib.ExitStack() as stack:
        run = Run(stack, directory, seed)
        run.start_members(driver)
        run.write_and_heal(driver, numbers)
        run.check_records(numbers)
        faults = run.check_brokers()
    return f"{len(numbers)} records under {faults} faults, replayed", faults
