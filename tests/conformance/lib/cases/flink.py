"""A job of Apache Flink that dies between a checkpoint and its commit, and is restored after that
transaction has timed out."""

import glob
import os

from harness.clients import pinned
from harness.load import wait_until
from harness.programs import attempt

from cases.apps import Apps, Running

NAME, JOB = "Apache Flink", "flink"
TIMEOUT_MS = 20_000
HALTED = 3  # The exit status of clients/flink/Client.java before a commit.


def version() -> str:
    return pinned("flink", "pom.xml", r"<artifactId>flink-clients</artifactId>\s*<version>(.*?)<")


class Flink(Apps):
    def start(self, log: str, *checkpoint: str) -> Running:
        words = [self.cluster.bootstrap, JOB, self.place(JOB), str(TIMEOUT_MS), *checkpoint]
        return Running([*self.command, *words], self.place(log))

    def output(self, *options: str) -> list[str]:
        return self.cluster.command("consume", f"{JOB}-out", "-e", *options).split()

    def copy(self, job: Running, value: str) -> None:
        """The sink commits a record only after a checkpoint that is complete."""
        self.cluster.command("produce", f"{JOB}-in", "-v", value)
        job.until(lambda: value in self.output("--read-committed"), f"'{value}' is committed")

    def halt(self) -> str:
        """Returns a checkpoint whose transaction is still open."""
        with self.start("flink-halted.log") as job:
            self.copy(job, "before")
            self.cluster.command("produce", f"{JOB}-in", "-v", "halt")
            job.until(lambda: job.child.poll() == HALTED, "the job halts before a commit")
        complete = glob.glob(self.place(f"{JOB}/checkpoints/*/chk-*/_metadata"))
        return max(map(os.path.dirname, complete), key=lambda path: int(path.rpartition("-")[2]))

    def restore_late(self) -> None:
        for topic in (f"{JOB}-in", f"{JOB}-out"):
            self.cluster.command("topic", "create", topic, "-p", "1", "-r", "3")
        checkpoint = self.halt()
        wait_until(
            lambda: JOB not in self.cluster.command("txn", "ls", "--open", "--names"),
            TIMEOUT_MS / 1000 + 60,
            "the transaction times out",
        )
        with self.start("flink-restored.log", checkpoint) as job:
            self.copy(job, "after")
            self.copy(job, "later")
        # As on Kafka, the record of the transaction that timed out is lost.
        found = self.output("--read-committed"), self.output()
        if found != (["before", "after", "later"], ["before", "halt", "after", "later"]):
            raise RuntimeError(f"committed: {found[0]}, written: {found[1]}")

    def run(self) -> None:
        what = "an exactly-once job is restored after its transaction has timed out"
        self.results.set(NAME, what, attempt(self.restore_late))
