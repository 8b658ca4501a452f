"""The pipelines of examples/, each while every broker is killed once."""

import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from harness.cluster import Cluster, temporary_cluster
from harness.install import EXAMPLES_FOLDER, HERE
from harness.programs import TIMEOUT

NAMES = FLINK, DEBEZIUM, ICEBERG = (
    "Flink SQL",
    "Kafka Connect with Debezium",
    "Kafka Connect with Iceberg's sink",
)
MANUAL = "manual"
# Each example, with its application and its test as tests/conformance/clients.md names them.
CELLS = {
    "flink-windows": (FLINK, "a join, a window and an exactly-once sink"),
    "postgres-to-postgres": (DEBEZIUM, "PostgreSQL to PostgreSQL"),
    "topic-to-s3": (FLINK, "a topic to an S3 store"),
    "topic-to-opensearch": (FLINK, "a compacted topic to OpenSearch"),
    "topic-to-iceberg": (ICEBERG, "a topic with aborted transactions; the worker is killed twice"),
    MANUAL: (FLINK, "the statements of the manual"),
}
FEEDING = "The first results have arrived."


def kill_each_broker(cluster: Cluster) -> None:
    """Every leader and coordinator is lost at least once. Records flow between the kills."""
    for node in cluster.addresses:
        time.sleep(2)
        cluster.crash([node], 2)
        print(f"  (broker {node} was killed, and is back)", flush=True)


def kill_iceberg_worker(cluster: Cluster, example_pid: int) -> None:
    """Kills the worker twice in the middle of a commit. The example starts it again.

    A task reports its files to the control topic, in one transaction with its offsets. The first
    kill follows such a transaction, when the table may still lack the files. The second follows
    the report itself, when the transaction may still be open.
    """
    for flags in (["--read-committed"], []):
        watch = ["consume", "example-iceberg-control", "--from", "end", "-f", r"%v{hex}\n", *flags]
        with subprocess.Popen([*cluster.as_admin, *watch], stdout=subprocess.PIPE) as control:
            assert control.stdout
            deadline = threading.Timer(TIMEOUT, control.kill)
            deadline.start()
            try:
                reports = (line for line in control.stdout if b".parquet".hex() in line.decode())
                if not next(reports, None):
                    raise RuntimeError(f"the sink reported no file within {TIMEOUT} s")
                os.kill(child_of(example_pid, b"ConnectDistributed"), signal.SIGKILL)
            finally:
                deadline.cancel()
                control.kill()
        print("  (the worker was killed)", flush=True)


def child_of(parent: int, word: bytes) -> int:
    """The child process whose command line contains `word`."""
    for pid in Path(f"/proc/{parent}/task/{parent}/children").read_text().split():
        if word in Path(f"/proc/{pid}/cmdline").read_bytes():
            return int(pid)
    raise RuntimeError(f"the example does not run {word.decode()}")


def run_example(name: str, cluster: Cluster) -> None:
    """With --interactive, the example feeds data until its standard input is closed."""
    script = os.path.join(EXAMPLES_FOLDER, name, "run")
    killed = False
    with subprocess.Popen(
        [script, "--bootstrap", cluster.bootstrap, "--interactive"],
        env={**os.environ, "TAFFRAIL": cluster.binary},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as example:
        assert example.stdin and example.stdout
        try:
            for line in example.stdout:
                print(f"  {line}".rstrip(), flush=True)
                if line.startswith(FEEDING):
                    kill_each_broker(cluster)
                    if name == "topic-to-iceberg":
                        kill_iceberg_worker(cluster, example.pid)
                    killed = True
                    example.stdin.close()
        except BaseException:
            example.terminate()
            raise
    if example.returncode != 0:
        raise RuntimeError(f"the example exited with status {example.returncode}, see above")
    if not killed:
        raise RuntimeError(f"no broker was killed, because the example did not print '{FEEDING}'")
    left = [cluster.command(kind, "ls", "--names") for kind in ("topic", "group")]
    if names := [name for name in " ".join(left).split() if not name.startswith("__")]:
        raise RuntimeError(f"the example left these behind: {names}")


def run(name: str) -> None:
    if name != MANUAL:
        with temporary_cluster() as cluster:
            run_example(name, cluster)
    # This program starts its own cluster, in the way of an example that is given no --bootstrap.
    elif subprocess.run([sys.executable, os.path.join(HERE, "manual_flink")]).returncode != 0:
        raise RuntimeError("see above")
