"""Each job runs once when nothing fails. The workers of examples/queue print every job that they
have run, and these tests count the lines."""

import contextlib
import os
import re
import signal
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from harness import install
from harness.cluster import Cluster
from harness.load import wait_until
from harness.ports import free_port
from harness.programs import attempt
from harness.results import Results
from wire.probe import Probe

from cases.apps import Running
from cases.queue_drivers import lag_of
from cases.queues import EXAMPLES
from cases.transactions import expect

JOBS = 300
LOCK = 6  # Seconds, in the test of long jobs.
# worker.sh gives this script a job on its standard input.
SHELL_JOB = 'read -r verb seconds name; sleep "$seconds"; echo "accept $verb $seconds $name"'


class Crew:
    """The workers of one language, with a queue of their own on `topic`."""

    def __init__(self, cluster: Cluster, language: str, topic: str) -> None:
        self.cluster, self.language, self.topic = cluster, language, topic
        self.queue = f"{topic}-{language}"
        self.workers: list[Running] = []

    def hire(self, gateway: str) -> Running:
        if self.language == "curl":
            script = os.path.join(install.EXAMPLES_FOLDER, "queue", "worker.sh")
            url = f"http://{gateway}/api/v1/queues/{self.queue}"
            command = [script, url, "sh", "-c", SHELL_JOB]
        else:
            program = install.queue_workers()[self.language]
            command = [*program, self.cluster.bootstrap, self.queue, self.topic]
        log = os.path.join(self.cluster.directory, f"{self.queue}-{len(self.workers)}.log")
        self.workers.append(Running(command, log))
        return self.workers[-1]

    def runs(self) -> Counter[str]:
        # An error that curl has printed does not end its line.
        text = "".join(Path(worker.log).read_text() for worker in self.workers)
        return Counter(re.findall(r"accept (sleep .*)\n", text))

    def await_jobs(self, count: int) -> None:
        self.workers[0].until(lambda: len(self.runs()) >= count, f"{self.queue} runs {count} jobs")

    def expect_each_once(self, jobs: list[str]) -> None:
        self.await_jobs(len(jobs))
        probe = Probe(self.cluster.bootstrap)
        self.workers[0].until(lambda: lag_of(probe, self.queue) == 0, "the lag reaches 0")
        for worker in self.workers:
            worker.stop()  # It finishes a repeat that it has begun.
        runs = self.runs()
        expect("jobs that did not run once", {j: runs[j] for j in jobs if runs[j] != 1}, {})


def send(cluster: Cluster, topic: str, jobs: list[str]) -> None:
    """The keys spread the jobs over the partitions, in one batch for each."""
    cluster.command("produce", topic, "-K", "|", stdin="".join(f"{j}|{j}\n" for j in jobs))


def first_partition(cluster: Cluster, topic: str) -> dict[str, Any]:
    return Probe(cluster.bootstrap).topic(topic)["Partitions"][0]


def leader_changes(cluster: Cluster, topic: str) -> list[Callable[[int], None]]:
    """Each function takes partition 0 from the leader that it is given."""

    def place(leader: int, *last: int) -> None:
        brokers = [*(node for node in cluster.addresses if node != leader), *last]
        cluster.command("topic", "move", topic, "0", *map(str, brokers), "--yes")

    def elect(leader: int) -> None:
        place(leader, leader)
        wait_until(lambda: len(first_partition(cluster, topic)["IsrNodes"]) == 3, 60, "all in sync")
        cluster.command("topic", "elect", topic, "0")

    def drain(leader: int) -> None:
        cluster.command("cluster", "drain", str(leader))
        cluster.command("cluster", "drain", str(leader), "--undo")

    def restart(leader: int) -> None:
        os.kill(cluster.pids[leader], signal.SIGTERM)
        cluster.wait_gone(cluster.pids[leader], 60)
        cluster.restart(leader)
        cluster.command("cluster", "health", "--exit-when-healthy")

    return [place, elect, restart, drain, elect, restart]


def moving_leaders(cluster: Cluster, topic: str, crews: list[Crew]) -> list[str]:
    """Each change begins when all crews are in the middle of a share of the jobs."""
    jobs = [f"sleep 0.3 job-{number}" for number in range(JOBS)]
    changes = leader_changes(cluster, topic)
    share = JOBS // len(changes)
    for sent, change in zip(range(0, JOBS, share), changes, strict=True):
        send(cluster, topic, jobs[sent : sent + share])
        for crew in crews:
            crew.await_jobs(sent + 2)
        before = first_partition(cluster, topic)
        change(before["LeaderId"])
        await_later_epoch(cluster, topic, before["LeaderEpoch"])
        for crew in crews:
            crew.await_jobs(sent + share)
    return jobs


def await_later_epoch(cluster: Cluster, topic: str, epoch: int) -> None:
    wait_until(
        lambda: first_partition(cluster, topic)["LeaderEpoch"] > epoch, 60, "the leader changes"
    )


def long_jobs(cluster: Cluster, topic: str, _: list[Crew]) -> list[str]:
    """Both workers of a crew renew a job, while short jobs wait that they might fetch too early."""
    jobs = [f"sleep {4 * LOCK} long-{number}" for number in range(2)]
    jobs += [f"sleep 0 short-{number}" for number in range(20)]
    send(cluster, topic, jobs)
    return jobs


# Each has its languages, and the seconds of its locks. Python's library cannot renew.
SCENARIOS = {
    "300 jobs while leaders move": (moving_leaders, ("Java", "Go", "Python", "curl"), 60),
    "long jobs": (long_jobs, ("Java", "Go", "curl"), LOCK),
}


@contextlib.contextmanager
def own_cluster(beside: Cluster, name: str) -> Iterator[tuple[Cluster, str]]:
    """Gives brokers that may be restarted, and the address of a gateway that outlives them."""
    cluster = Cluster(beside.binary, os.path.join(beside.directory, name))
    os.mkdir(cluster.directory)
    try:
        cluster.start()
        address = f"127.0.0.1:{free_port()}"
        log = os.path.join(cluster.directory, "gateway.log")
        with Running([*cluster.as_admin, "gateway", "--bind", address], log):
            yield cluster, address
    finally:
        cluster.stop()


def run(beside: Cluster, results: Results, only: str) -> None:
    for name, (body, languages, lock) in SCENARIOS.items():
        chosen = [each for each in languages if re.search(only, f"{EXAMPLES}: {each}, {name}")]
        if not chosen:
            continue
        with (
            own_cluster(beside, body.__name__) as (cluster, gateway),
            contextlib.ExitStack() as stack,
        ):
            Probe(cluster.bootstrap).create("jobs", 2, cluster.nodes)
            crews = [Crew(cluster, language, "jobs") for language in chosen]
            for crew in crews:
                cluster.command(
                    "queue", "create", crew.queue, "--topic", "jobs", "--lock", f"{lock}s"
                )
                for _ in range(2):
                    stack.enter_context(crew.hire(gateway))
            jobs = body(cluster, "jobs", crews)
            for crew in crews:
                why = attempt(partial(crew.expect_each_once, jobs))
                results.set(EXAMPLES, f"{crew.language}, {name}", why)
