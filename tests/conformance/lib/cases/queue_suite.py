"""The parts of `queues`, which `run --all` runs too."""

import re
from collections.abc import Collection

from harness import install
from harness.cluster import Cluster
from harness.results import Results

from cases import queue_extras, queue_once, queues
from cases.queue_drivers import run_together
from cases.queue_tools import QueueTools

TESTS = {"clients": queues.of_clients, "examples": queues.of_examples, "extras": queue_extras.tests}
PARTS = (*TESTS, "once", "tools")


def run(cluster: Cluster, results: Results, parts: Collection[str], only: str = "") -> None:
    """`only` is a pattern for the names of tests. The steps of the tools build on each other."""
    for part, tests in TESTS.items():
        if part in parts:
            chosen = [test for test in tests() if re.search(only, f"{test.row}: {test.column}")]
            run_together(cluster, chosen, results)
    if "once" in parts:
        queue_once.run(cluster, results, only)
    if "tools" in parts and not only:
        QueueTools(install.tools(), cluster, cluster.directory, results).run()
