"""The share consumers of three libraries behind one interface, and the queues that they read.

A driver in clients/queues_* takes the argument BOOTSTRAP, and runs any number of members. It reads
lines `MEMBER COMMAND ARGUMENT...`, and answers each with `MEMBER ok WORD...` or `MEMBER error WHY`.
A member has one command at a time, and members do not wait for each other.

    open GROUP TOPIC MODE LIMIT   MODE is implicit or explicit; a LIMIT above 0 means record_limit
    poll MILLISECONDS             answers PARTITION:OFFSET:DELIVERY_COUNT:VALUE for each record
    commit [TYPE...]              acknowledges each record of the last poll with accept, release,
                                  reject or renew, and waits for the brokers' results
    close

Java's driver also has the calls of the admin client: list, describe, offsets and delete with a
GROUP, `alter GROUP TOPIC OFFSET`, and `forget GROUP TOPIC`.
"""

import contextlib
import itertools
import os
import queue
import subprocess
import threading
import time
import traceback
import uuid
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from harness import install
from harness.cluster import Cluster
from harness.load import wait_until
from harness.programs import attempt
from harness.results import Results
from wire.probe import Probe

from cases import share_member
from cases.transactions import expect

TIMEOUT = 60  # Seconds for what must happen.
LIBRARIES = install.SHARE_CONSUMERS


class Delivery(NamedTuple):
    partition: int
    offset: int
    attempt: int  # The delivery count.
    value: str
    at: float  # The time at which the test learned of it, in seconds since 1970.


class Driver:
    def __init__(self, library: str, cluster: Cluster) -> None:
        self.library = library
        self.answers: dict[str, queue.Queue[str]] = {}
        self.numbers = itertools.count()
        command, pipe = [*LIBRARIES[library](), cluster.bootstrap], subprocess.PIPE
        with open(os.path.join(cluster.directory, f"queues-{library}.log"), "ab") as log:
            self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self) -> None:
        for line in self.process.stdout or ():
            name, _, answer = line.decode().partition(" ")
            self.answers[name].put(answer.strip())

    def new_name(self) -> str:
        name = f"member-{next(self.numbers)}"
        self.answers[name] = queue.Queue()
        return name

    def ask(self, name: str, *words: object) -> list[str]:
        assert self.process.stdin
        self.process.stdin.write(" ".join(map(str, (name, *words))).encode() + b"\n")
        self.process.stdin.flush()
        try:
            status, *rest = self.answers[name].get(timeout=2 * TIMEOUT).split()
        except queue.Empty:
            raise RuntimeError(f"{self.library} does not answer {words}") from None
        if status != "ok":
            raise RuntimeError(f"{words[0]}: {' '.join(rest)}")
        return rest

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def accept(_: Delivery) -> str:
    return "accept"


class Member:
    def __init__(self, driver: Driver, group: str, topic: str, mode: str, limit: int) -> None:
        self.driver = driver
        self.name = driver.new_name()
        self.held: list[Delivery] = []
        self.is_open = True
        driver.ask(self.name, "open", group, topic, mode, limit)

    def poll(self, seconds: float = 0.25) -> list[Delivery]:
        rows = [w.split(":", 3) for w in self.driver.ask(self.name, "poll", int(seconds * 1000))]
        self.held = [Delivery(int(p), int(o), int(n), v, time.time()) for p, o, n, v in rows]
        return self.held

    def take(self) -> list[Delivery]:
        """Polls until records arrive, and holds them."""
        wait_until(lambda: self.poll(1), TIMEOUT, "records arrive", 0)
        return self.held

    def commit(self, verdict: Callable[[Delivery], str] = accept) -> None:
        self.driver.ask(self.name, "commit", *map(verdict, self.held))

    def step(self, verdict: Callable[[Delivery], str] = accept) -> list[Delivery]:
        if self.poll():
            self.commit(verdict)
        return self.held

    def work(self, count: int, verdict: Callable[[Delivery], str] = accept) -> list[Delivery]:
        """Acknowledges records until at least so many have been delivered."""
        seen: list[Delivery] = []
        deadline = time.monotonic() + TIMEOUT
        while len(seen) < count:
            if time.monotonic() > deadline:
                raise RuntimeError(f"only {len(seen)} of {count} deliveries: {shown(seen)[:30]}")
            seen += self.step(verdict)
        return seen

    def expect_nothing(self, seconds: float = 1) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            expect("deliveries that were not due", shown(self.poll()), [])

    def close(self) -> None:
        if self.is_open:
            self.is_open = False
            self.driver.ask(self.name, "close")


def shown(deliveries: Iterable[Delivery]) -> list[str]:
    """Sorted values, with the delivery count where it is not 1: `a`, `a x2`."""
    return sorted(d.value + f" x{d.attempt}" * (d.attempt != 1) for d in deliveries)


def expect_deliveries(found: Iterable[Delivery], due: Iterable[str]) -> None:
    expect("deliveries", shown(found), sorted(due))


def lag_of(probe: Probe, group: str) -> int | None:
    """The sum over the group's partitions. It is None while that of a partition is unknown."""
    asked = [{"GroupId": group, "Topics": None}]
    answer = probe.coordinator("DescribeShareGroupOffsets", group, Groups=asked)
    topics = answer["Groups"][0]["Topics"] if answer else []
    lags = [-1 if p["ErrorCode"] else p["Lag"] for topic in topics for p in topic["Partitions"]]
    return sum(lags) if lags and min(lags) >= 0 else None


class Queue:
    """A topic and a share group of the same name, which belong to one test."""

    def __init__(self, cluster: Cluster, drivers: Sequence[Driver]) -> None:
        self.cluster = cluster
        self.drivers = drivers
        self.probe = Probe(cluster.bootstrap)
        self.name = f"queue-{uuid.uuid4().hex[:8]}"
        self.members: list[Member] = []

    def create(
        self, configs: dict[str, str] | None = None, partitions: int = 1, **of_topic: str
    ) -> None:
        """The group begins at the earliest record, unless `configs` says otherwise."""
        self.probe.create(self.name, partitions, self.cluster.nodes, (), **of_topic)
        earliest = {"share.auto.offset.reset": "earliest"}
        share_member.configure(self.probe, self.name, earliest | (configs or {}))

    def write(self, lines: Iterable[str], *options: str) -> None:
        """`options` are those of `taffrail produce`."""
        text = "".join(f"{line}\n" for line in lines)
        self.cluster.command("produce", self.name, *options, stdin=text)

    def member(self, mode: str = "explicit", limit: int = 0, driver: int = 0) -> Member:
        self.members.append(Member(self.drivers[driver], self.name, self.name, mode, limit))
        return self.members[-1]

    def lag(self) -> int | None:
        return lag_of(self.probe, self.name)

    def expect_finished(self, *members: Member) -> None:
        """The lag reaches 0, and nothing more is delivered to these members."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            lag = self.lag()
            for member in members:
                member.expect_nothing(0.2)
            if lag == 0:
                return
            if time.monotonic() > deadline:
                raise RuntimeError(f"the lag stays at {lag}")
            time.sleep(0.1)


class Test(NamedTuple):
    row: str
    column: str
    body: Callable[[Queue], object]
    libraries: Sequence[str]


def run_together(cluster: Cluster, tests: Sequence[Test], results: Results) -> None:
    """All tests run at once, because they spend their time waiting for heartbeats and locks."""

    def run(test: Test) -> str:
        q = Queue(cluster, [drivers[library] for library in test.libraries])
        try:
            why = attempt(lambda: test.body(q))
        except Exception:
            why = traceback.format_exc()
        closed = [attempt(member.close) for member in q.members]
        why = why or next(filter(None, closed), "")
        return why and f"{why} (topic and group {q.name})"

    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor(len(tests) or 1))
        drivers = {
            library: stack.enter_context(contextlib.closing(Driver(library, cluster)))
            for library in sorted({library for test in tests for library in test.libraries})
        }
        for test, why in zip(tests, pool.map(run, tests), strict=True):
            results.set(test.row, test.column, why)
