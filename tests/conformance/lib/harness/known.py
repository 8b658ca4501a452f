"""Cells that fail whoever the broker is. To see one fail against Apache Kafka:
`tests/conformance/run --against BOOTSTRAP --clients ...`."""

from typing import NamedTuple

LIMIT = 20  # Seconds for what will not come.


class Known(NamedTuple):
    against_kafka: str  # What the client said of Apache Kafka, at lib/cases/tools.py's version.
    why: str


CELLS: dict[tuple[str, str], Known] = {}
