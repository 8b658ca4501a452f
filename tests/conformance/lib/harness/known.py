"""Cells that fail whoever the broker is. To see one fail against Apache Kafka:
`tests/conformance/run --against BOOTSTRAP --clients ...`."""

from typing import NamedTuple

LIMIT = 20  # Seconds for what will not come.


class Known(NamedTuple):
    against_kafka: str  # What the client said of Apache Kafka, at lib/cases/tools.py's version.
    why: str


LZ4 = (
    "The three Go clients cannot read aiokafka's LZ4 batches. Its frames carry checksums of the "
    "compressed blocks, as the format specifies, but github.com/pierrec/lz4 compares them with the "
    "uncompressed bytes."
)
CELLS = {
    ("aiokafka lz4", f"{reader} reads"): Known(f"no end within {LIMIT} s: nothing said", LZ4)
    for reader in ("franz", "sarama", "segmentio")
}
