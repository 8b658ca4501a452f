"""The list of the operator's procedures, and the sections of the manual that each covers.

A section is a heading. In operate.md it is also the bold start of a paragraph.
"""

import re
from collections.abc import Callable
from pathlib import Path

from harness.machines import Machines

Procedure = Callable[[Machines], None]

TREE = Path(__file__).resolve().parents[4]
PAGES = ("operate", "security", "balancing", "controllers", "trash")
PROCEDURES: dict[str, Procedure] = {}
COVERED: set[str] = set()

NO_STEPS = "it describes what the cluster does, and has no steps for an operator"
NOT_RUN = {
    "operate: What survives": NO_STEPS,
    "operate: Acknowledged data can be lost in these cases": NO_STEPS,
    "operate: Lanes": NO_STEPS,
    "operate: A slow disk": NO_STEPS,
    "operate: A damaged snapshot": NO_STEPS,
    "operate: Old records are not deleted": NO_STEPS,
    "operate: Logs": NO_STEPS,
    "operate: When an administrative request times out": NO_STEPS,
    "operate: No move deletes the only intact copy of a record": "simulated runs place that damage",
    "operate: Install": "it comes before a cluster exists",
    "operate: Containers": "tests/conformance/kubernetes runs the compose file under load",
    "operate: Health and metrics": "tests/conformance/dashboards runs it",
    "security: On a laptop": "tests/conformance/run --secure-only runs it",
    "security: Tokens of an identity provider": "tests/conformance/run --secure-only runs it",
    "security: Kafka's configuration": "tests/conformance/rights runs it",
    "security: What rules do not prevent": NO_STEPS,
    "balancing: Safety": NO_STEPS,
    "balancing: The voters of the metadata": NO_STEPS,
    "trash: When a log leaves the trash": NO_STEPS,
    "controllers: Defaults of new topics": NO_STEPS,
}


def covers(page: str, *sections: str) -> Callable[[Procedure], Procedure]:
    def add(procedure: Procedure) -> Procedure:
        PROCEDURES[procedure.__name__.replace("_", "-")] = procedure
        COVERED.update(f"{page}: {section}" for section in sections)
        return procedure

    return add


def compare_with_manual() -> list[str]:
    found: set[str] = set()
    for page in PAGES:
        text = (TREE / "docs" / f"{page}.md").read_text()
        titles = re.findall(r"(?m)^##+ (.+)$", text)
        if page == "operate":
            titles += re.findall(r"\n\n\*\*([^*]+)\*\*", text)
        found.update(f"{page}: {title.rstrip('.:')}" for title in titles)
    known = COVERED | NOT_RUN.keys()
    new = [f'no procedure covers "{section}"' for section in sorted(found - known)]
    return new + [f'the manual has no section "{section}"' for section in sorted(known - found)]
