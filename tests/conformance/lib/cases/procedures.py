"""The list of the operator's procedures, and the sections of the manual that each covers.

A section is a heading of a page in docs/operate.
"""

import re
from collections.abc import Callable
from pathlib import Path

from harness.machines import Machines

Procedure = Callable[[Machines], None]

TREE = Path(__file__).resolve().parents[4]
PROCEDURES: dict[str, Procedure] = {}
COVERED: set[str] = set()

NO_STEPS = "it describes what the cluster does, and has no steps for an operator"
OLD_RELEASE = "the procedure upgrades only from the last release"
PAGES_NOT_RUN = {
    "apply": "tests/cli/apply_command runs it",
    "containers": "tests/conformance/kubernetes runs the compose file under load",
    "kubernetes": "tests/conformance/kubernetes runs it",
    "monitoring": "tests/conformance/dashboards runs it",
    "move-from-kafka": "tests/conformance/mirrors runs it",
    "packages": "it comes before a cluster exists; tests/packages/run tests the packages",
    "performance": NO_STEPS,
    "second-site": "tests/cli/mirror_command runs it",
    "single-sign-on": "tests/console/sign_on_test.js runs it",
    "sizing": NO_STEPS,
    "tenants": "tests/access/tenants_sim.cc and simulated runs set those limits",
    "zones": "tests/conformance/zones runs it",
}
NOT_RUN = {
    "backups: Erasure": NO_STEPS,
    "backups: Whole and partial backups": NO_STEPS,
    "bucket: Requests": NO_STEPS,
    "bucket: A copied cluster or a moved bucket": "simulated runs do that",
    "bucket: Temporary credentials": "tests/tier runs them against mocks",
    "guarantees: What survives": NO_STEPS,
    "guarantees: Acknowledged data can be lost": NO_STEPS,
    "guarantees: Delivering from memory": "simulated runs set those configs",
    "install: Install the package": "it comes before a cluster exists",
    "install: The files of a node": NO_STEPS,
    "logins: Client certificates": "tests/conformance/run --secure-only runs it",
    "logins: Client properties": NO_STEPS,
    "logins: OAuth": "tests/conformance/run --secure-only runs it",
    "logins: Kafka's configuration": "tests/conformance/rights runs it",
    "nodes: An old copy of a node": "simulated runs put such copies back",
    "nodes: Running jobs": "tests/conformance/queues once runs it",
    "offline-backups: Back up without downtime": "tests/conformance/run mirrors a topic",
    "security: Required rights": "tests/conformance/rights runs it",
    "security: What rules do not prevent": NO_STEPS,
    "trash: When a log leaves the trash": NO_STEPS,
    "troubleshooting: A disk is slow": NO_STEPS,
    "troubleshooting: Old records are not deleted": NO_STEPS,
    "troubleshooting: A move does not finish": "simulated runs place that damage",
    "troubleshooting: An administrative request times out": NO_STEPS,
    "upgrading: From a version before 0.6": "tests/released/roll and switch upgrade from 0.5",
    "upgrading: From a version before 0.4": OLD_RELEASE,
    "upgrading: From a version before 0.3": OLD_RELEASE,
}


def covers(page: str, *sections: str) -> Callable[[Procedure], Procedure]:
    def add(procedure: Procedure) -> Procedure:
        PROCEDURES[procedure.__name__.replace("_", "-")] = procedure
        COVERED.update(f"{page}: {section}" for section in sections)
        return procedure

    return add


def compare_with_manual() -> list[str]:
    found: set[str] = set()
    for page in (TREE / "docs/operate").glob("*.md"):
        if page.stem not in PAGES_NOT_RUN:
            titles = re.findall(r"(?m)^##+ (.+)$", page.read_text())
            found.update(f"{page.stem}: {title}" for title in titles)
    known = COVERED | NOT_RUN.keys()
    new = [f'no procedure covers "{section}"' for section in sorted(found - known)]
    return new + [f'the manual has no section "{section}"' for section in sorted(known - found)]
