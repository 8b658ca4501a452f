"""Kafka Streams and a source of Kafka Connect, exactly once, while they and brokers are killed."""

import collections
import contextlib
import json
import random
import threading
import time
import urllib.request
from collections.abc import Callable, Hashable, Iterable

from harness.cluster import Cluster
from harness.ports import free_port
from harness.programs import attempt
from harness.results import Results
from wire.probe import Probe

from cases.apps import STREAMS_ROWS, Apps, Running
from cases.share_member import remove_members

DISTRIBUTED = "Kafka Connect, distributed"
KILLS = 10


class Repeated:
    """Calls step(0), step(1), ... in a thread for the length of a `with`."""

    def __init__(self, step: Callable[[int], object], pause: float) -> None:
        self.count = 0
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.run, args=(step, pause))

    def run(self, step: Callable[[int], object], pause: float) -> None:
        while not self.over.wait(pause):
            step(self.count)
            self.count += 1

    def __enter__(self) -> "Repeated":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        alive = self.thread.is_alive()
        self.over.set()
        self.thread.join()
        if not alive:
            raise RuntimeError("a thread of the test failed, see above")


def expect_once(what: str, found: Iterable[Hashable], due: Iterable[Hashable]) -> None:
    have, want = collections.Counter(found), collections.Counter(due)
    missing, extra = list(want - have), list(have - want)
    if missing or extra:
        raise RuntimeError(
            f"{what}: {len(missing)} missing {missing[:5]}, {len(extra)} too many {extra[:5]}"
        )


class ExactlyOnce(Apps):
    def __init__(
        self,
        command: list[str],
        cluster: Cluster,
        directory: str,
        results: Results,
        kills: int = KILLS,
    ) -> None:
        super().__init__(command, cluster, directory, results)
        self.kills = kills

    def start_counting(self, name: str, protocol: str = "classic") -> Running:
        """Counts the words of NAME-in into NAME-out, with NAME-counts-changelog as its store."""
        words = ["ExactCount", self.cluster.bootstrap, name, self.place(name)]
        if protocol == "streams":
            words.append(self.properties(f"{name}.properties", "group.protocol=streams"))
            # Nothing replaces a killed member, and its session would last 45 s.
            remove_members(Probe(self.cluster.bootstrap), "Streams", name)
        return Running([*self.command, *words], self.place(f"{name}.log"))

    def start_worker(self, name: str, boundary: str = "interval") -> Running:
        """Copies the lines of the file NAME.in to NAME-out, and keeps its place in NAME-offset."""
        port = free_port()
        text = "org.apache.kafka.connect.storage.StringConverter"
        worker = self.properties(
            f"{name}.properties",
            f"bootstrap.servers={self.cluster.bootstrap}",
            f"group.id={name}",
            "exactly.once.source.support=enabled",
            f"key.converter={text}",
            f"value.converter={text}",
            *(f"{kind}.storage.topic={name}-{kind}" for kind in ("config", "offset", "status")),
            f"listeners=http://127.0.0.1:{port}",
            # These only shorten a start.
            "plugin.discovery=service_load",
            "session.timeout.ms=6000",
            "heartbeat.interval.ms=1000",
            "scheduled.rebalance.max.delay.ms=0",
        )
        connector = {
            "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
            "file": self.place(f"{name}.in"),
            "topic": f"{name}-out",
            "exactly.once.support": "required",
            # With an interval a transaction is open most of the time, so that kills strike one.
            "transaction.boundary": boundary,
            "transaction.boundary.interval.ms": "2500",
        }
        request = urllib.request.Request(
            f"http://127.0.0.1:{port}/connectors/lines/config",
            json.dumps(connector).encode(),
            {"Content-Type": "application/json"},
            method="PUT",
        )
        is_first = f"{name}-config" not in self.cluster.command("topic", "ls", "--names").split()
        runs = Running(
            [*self.command, "org.apache.kafka.connect.cli.ConnectDistributed", worker],
            self.place(f"{name}.log"),
        )
        try:
            if is_first:
                runs.until(
                    lambda: not attempt(lambda: urllib.request.urlopen(request, timeout=60)),
                    "the worker takes a connector",
                )
        except BaseException:
            runs.kill()
            raise
        return runs

    def output(self, name: str, committed: bool = True) -> list[str]:
        words = ["consume", f"{name}-out", "-e", "-K", "=", *["--read-committed"] * committed]
        return self.cluster.command(*words).splitlines()

    def await_output(self, runs: Running, name: str, count: int) -> None:
        runs.until(lambda: len(self.output(name)) >= count, f"{count} records are committed")

    def kill_often(self, name: str, start: Callable[[], Running]) -> None:
        """Each process commits something, lives through a broker's death, and is killed."""
        draw = random.Random(name)
        for kill in range(self.kills):
            before = len(self.output(name))
            with start() as runs:
                self.await_output(runs, name, before + 1)
                self.cluster.crash([kill % self.cluster.nodes + 1], draw.uniform(0, 1))
                time.sleep(draw.uniform(0, 2))

    def finish(self, name: str, runs: Running, due: list[str]) -> None:
        with runs, contextlib.suppress(RuntimeError):  # What is missing is named below.
            runs.until(lambda: set(due) <= set(self.output(name)), "all is committed")
        expect_once(f"{name}-out", self.output(name), due)
        aborted = len(self.output(name, committed=False)) - len(due)
        print(f"{name}: {len(due)} records committed, {aborted} aborted", flush=True)

    def count_words(self, protocol: str) -> None:
        name = f"exact-count-{protocol}"
        for topic in (f"{name}-in", f"{name}-out"):
            self.cluster.command("topic", "create", topic, "-p", "2", "-r", str(self.cluster.nodes))
        with (
            self.cluster.writer(f"{name}-in") as write,
            Repeated(lambda n: write(f"common word-{n % 10}"), 0.05) as lines,
        ):
            self.kill_often(name, lambda: self.start_counting(name, protocol))
        due = [f"common={n + 1}" for n in range(lines.count)]
        due += [f"word-{n % 10}={n // 10 + 1}" for n in range(lines.count)]
        self.finish(name, self.start_counting(name, protocol), due)
        listed = Probe(self.cluster.bootstrap).coordinator("ListGroups", name)["Groups"]
        types = [each["GroupType"] for each in listed if each["GroupId"] == name]
        expect_once("the type of the group", types, [protocol])

    def streams(self, protocol: str = "classic") -> None:
        column = f"exactly_once_v2; it and a broker are killed {self.kills} times"
        self.results.set(
            STREAMS_ROWS[protocol], column, attempt(lambda: self.count_words(protocol))
        )

    def connect(self) -> None:
        name = "exact-source"
        self.cluster.command("topic", "create", f"{name}-out", "-p", "3", "-r", "3")
        with (
            open(self.place(f"{name}.in"), "w", buffering=1) as file,
            Repeated(lambda n: file.write(f"{n}\n"), 0.05) as lines,
        ):
            self.kill_often(name, lambda: self.start_worker(name))
        self.finish(name, self.start_worker(name), [f"={n}" for n in range(lines.count)])

    def run(self) -> None:
        self.streams()
        kills = f"it and a broker are killed {self.kills} times"
        self.results.set(DISTRIBUTED, f"an exactly-once source; {kills}", attempt(self.connect))
