"""The pipelines of examples/, each while every broker is killed once."""

import os
import subprocess
import sys
import time

from harness.cluster import Cluster, temporary_cluster
from harness.install import EXAMPLES_FOLDER, HERE

NAMES = FLINK, DEBEZIUM = "Flink SQL", "Kafka Connect with Debezium"
MANUAL = "manual"
# Each example, with its application and its test as tests/conformance/clients.md names them.
CELLS = {
    "flink-windows": (FLINK, "a join, a window and an exactly-once sink"),
    "postgres-to-postgres": (DEBEZIUM, "PostgreSQL to PostgreSQL"),
    "topic-to-s3": (FLINK, "a topic to an S3 store"),
    "topic-to-opensearch": (FLINK, "a compacted topic to OpenSearch"),
    MANUAL: (FLINK, "the statements of the manual"),
}
FEEDING = "The first results have arrived."


def kill_each_broker(cluster: Cluster) -> None:
    """Every leader and coordinator is lost at least once. Records flow between the kills."""
    for node in cluster.addresses:
        time.sleep(2)
        cluster.crash([node], 2)
        print(f"  (broker {node} was killed, and is back)", flush=True)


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
