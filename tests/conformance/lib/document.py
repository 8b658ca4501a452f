"""docs/clients.md, out of the cells of a run of everything."""

import os
import re
from collections.abc import Iterable, Sequence

import clients
import flink
import known
import registry
import tools
import wire
from programs import program
from results import Results

PATH = os.path.join(clients.HERE, "..", "..", "docs", "clients.md")

HEAD = """# Clients

What works against a cluster of three brokers, by clients and tools that were not written here,
unchanged. This page is written by

    ./dev conformance --all --write-docs

which fetches each of them at the version below from its own registry (Rust, Go, Node, Python and
Java are installed where they are missing), starts the cluster and drives them; it takes up to 45
minutes on two cores. Without `--write-docs` the page stays as it is. `passed` and `failed` are of
that run; `as Kafka` stands for what fails against Apache Kafka, too, with what both said [at the
end](#as-kafka); `-` for what the library has no call for. A client that could not be fetched or
built fails the run. How answers to bad input compare with Kafka's stands in
[differences.md](differences.md).

## Libraries

- *writes CODEC*: records of mixed sizes, with and without keys, values, headers, at times of their
  own, under that codec, idempotent where the library can; the batches that the broker keeps carry
  that codec.
- *reads*: what each of the others wrote, under every codec: keys, values, headers, times, offsets
  and order are as written.
- *group*: two members share a topic, one leaves, the other takes over; everything is read once, and
  committed as far as it was read.
- *KIP-848*: the same with `group.protocol=consumer`.
- *transactions*: a producer takes over an id whose transaction is open, then commits and aborts in
  turn, with records for three partitions and a group's offsets. Its reader sees what was committed
  and nothing else. kcat only commits, without offsets.
- *administration*: a topic is created (and refused the second time), described, configured, grown,
  trimmed and deleted, and a group is listed, described and deleted, as far as the library has calls
  for it.
"""


def version(name: str) -> str:
    if name == "kcat":
        found = re.search(r"Version (\S+).*librdkafka (\S+?)[ )]", program(["kcat", "-V"]).decode())
        return f"{found[1]}, librdkafka {found[2]}" if found else "unknown"
    return clients.version(name)


def row(cells: Iterable[str]) -> str:
    return "| " + " | ".join(cells) + " |"


def table(head: Sequence[str], rows: Iterable[Iterable[str]]) -> str:
    return "\n".join([row(head), row("---" for _ in head), *(row(each) for each in rows)]) + "\n"


def libraries(results: Results, writers: Sequence[str]) -> str:
    from suite import Suite

    everything = [f"{writer} {codec}" for writer in writers for codec in wire.CODECS]
    rows = []
    for name, client in clients.CLIENTS.items():
        rows.append(
            [
                client.title,
                version(name),
                *(results.of([f"{name} {codec}"], ["write"]) for codec in wire.CODECS),
                results.of(everything, [f"{name} reads"]),
                results.of(["group"], [Suite.group_column(name, name)]),
                results.of(["group"], [Suite.group_column(name, name, "consumer", "consumer")]),
                results.of([name], ["transactions"]),
                results.of(
                    [f"{name} admin"],
                    [column for row_, column in results.cells if row_ == f"{name} admin"],
                ),
            ]
        )
    text = table(
        [
            "client",
            "version",
            *(f"writes {codec}" for codec in wire.CODECS),
            "reads",
            "group",
            "KIP-848",
            "transactions",
            "administration",
        ],
        rows,
    )
    text += "\nMembers of two libraries in one group:\n\n"
    pairs = [(pair, ()) for pair in clients.PAIRS] + [
        (pair, ("consumer", "consumer")) for pair in clients.CONSUMER_PAIRS
    ]
    return text + table(
        ["members", "protocol", "group"],
        [
            [
                " and ".join(clients.CLIENTS[name].title for name in pair),
                protocols[0] if protocols else "classic",
                results.of(["group"], [Suite.group_column(*pair, *protocols)]),
            ]
            for pair, protocols in pairs
        ],
    )


def steps(results: Results, names: Iterable[str], head: str) -> str:
    return table(
        [head, "what was asked", "result"],
        [
            [name, column, cell]
            for name in names
            for (row_, column), cell in results.cells.items()
            if row_ == name
        ],
    )


def as_kafka(results: Results) -> str:
    rows = [
        [
            cell[0],
            cell[1],
            f"`{said}`",
            f"`{known.CELLS[cell].against_kafka}`",
            known.CELLS[cell].why,
        ]
        for cell, said in results.known.items()
    ]
    text = (
        "`tests/conformance/run --against BOOTSTRAP --clients ...` drives the same clients against "
        "brokers that are there already.\n\n"
    )
    return text + table(
        ["row", "cell", "against this tree", f"against Apache Kafka {tools.version()}", "why"], rows
    )


def write(results: Results, writers: Sequence[str], applications: Sequence[str]) -> None:
    text = HEAD + "\n" + libraries(results, writers)
    text += (
        "\n## Apache Kafka's command-line tools\n\n"
        f"Version {tools.version()}, each started by the class that its script names.\n\n"
    )
    text += steps(results, tools.CLASSES, "tool")
    text += (
        f"\n## Applications\n\nOf Apache Kafka {tools.version()}, Apicurio Registry "
        f"{registry.version()} with its storage in Kafka, and Apache Flink {flink.version()}.\n\n"
    )
    text += steps(results, applications, "application")
    text += "\n## As Kafka\n\n" + as_kafka(results)
    with open(PATH, "w") as file:
        file.write(text)
