"""tests/conformance/clients.md, out of the cells of a run of everything."""

import os
import re
from collections.abc import Iterable, Sequence

from cases import flink, queue_extras, queues, registry, tools
from wire import peek

from harness import clients, known
from harness.programs import program
from harness.results import Results

PATH = os.path.join(clients.HERE, "clients.md")

HEAD = """# Clients

These libraries, tools and applications work unchanged with Taffrail. Each was tested against a
cluster of three brokers. A dash means that the library lacks the feature, and "as Kafka" that the
test [also fails against Apache Kafka](#as-kafka). [Differences](differences.md) compares the
responses to invalid requests. This page is a test report; to connect a client, see
[A first application](../../docs/start/first-application.md).

## Libraries

The columns stand for these tests:

- *writes CODEC*: The client writes records of mixed sizes, with and without keys, values and
  headers, idempotently if it can. The stored batches must have that codec.
- *reads*: The client reads what every other client wrote, in every codec. Keys, values, headers,
  timestamps, offsets and order must be unchanged.
- *group*: Two members share a topic. One leaves, and the other takes over its partitions. Every
  record must be read once, and its offset committed.
- *KIP-848*: The same test runs with `group.protocol=consumer`.
- *transactions*: A producer takes over an id that has an open transaction. It then commits and
  aborts in turn, with records for three partitions and a group's offsets. A consumer must see only
  the committed records. kcat only commits, without offsets.
- *administration*: The client creates, describes, configures, grows, trims and deletes a topic, and
  lists, describes and deletes a group, as far as the library supports these operations.
- *secure*: Over TLS with SCRAM-SHA-512, the client writes, reads in a group and runs transactions.
  Each step first runs without one of the rights that it needs, and the client must report Kafka's
  error. Java 4.x and confluent-kafka do the same with SCRAM-SHA-256, PLAIN, OAUTHBEARER and a
  client certificate.
"""

SHARE_CONSUMERS = """
## Share consumers

These libraries have a share consumer. Apache Kafka passes the same tests up to "{last}".
The later rows test what Taffrail's queues add. librdkafka calls its share consumer a preview.

"""

PIPELINES = """
The last three rows are the [example pipelines](../../examples/README.md), whose `pom.xml` files
name their versions. Each of the five runs while every broker is killed once.
"""

SCHEMAS = """
## Clients of the schema registry

`tests/conformance/schemas` tests these libraries against
[the schema registry](../../docs/use/schema-registry.md).

| client | version | formats |
| --- | --- | --- |
| confluent-kafka's serializers (Python) | {python} | Avro, Protobuf, JSON Schema |
| Confluent's Java client, inside Flink's `avro-confluent` | 7.5.3, in Flink {flink} | Avro |
| franz-go's `sr` | {go} | Avro, Protobuf, JSON Schema |

Each registers, evolves, normalizes and deletes schemas, also with references, and reads the records
of the others and of [the HTTP API](../../docs/use/http.md).
Each also works without automatic registration, on a
topic with validation, and over TLS with a password and the rights of a producer or consumer.
"""

TAIL = """
## Repeating the tests

    ./dev conformance --all --write-docs

This command fetches each client at the version above, installs missing Debian packages, runs
all tests and rewrites this page. It takes up to 50 minutes on two cores. A client that cannot be
fetched or built fails the run. `tests/conformance/run --against BOOTSTRAP --clients ...` tests
brokers that are already running, such as Apache Kafka's.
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
    from cases.suite import Suite

    everything = [f"{writer} {codec}" for writer in writers for codec in peek.CODECS]
    rows = []
    for name, client in clients.CLIENTS.items():
        rows.append(
            [
                client.title,
                version(name),
                *(results.of([f"{name} {codec}"], ["write"]) for codec in peek.CODECS),
                results.of(everything, [f"{name} reads"]),
                results.of(["group"], [Suite.group_column(name, name)]),
                results.of(["group"], [Suite.group_column(name, name, "consumer", "consumer")]),
                results.of([name], ["transactions"]),
                results.of(
                    [f"{name} admin"],
                    [column for row_, column in results.cells if row_ == f"{name} admin"],
                ),
                results.of([name], [c for _, c in results.cells if c.startswith("TLS with ")]),
            ]
        )
    text = table(
        [
            "client",
            "version",
            *(f"writes {codec}" for codec in peek.CODECS),
            "reads",
            "group",
            "KIP-848",
            "transactions",
            "administration",
            "secure",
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


def share_consumers(results: Results) -> str:
    versions = {
        name: clients.pinned(f"queues_{language}", *clients.CLIENTS[name].pin)
        for name, language in (("java", "java"), ("franz", "go"), ("confluent", "python"))
    }
    rows = [
        [test, *(results.of([queues.row(name)], [test]) for name in versions)]
        for test in (*queues.SCENARIOS, *queue_extras.SCENARIOS)
    ]
    head = ["test", *(f"{clients.CLIENTS[name].title}, {at}" for name, at in versions.items())]
    text = SHARE_CONSUMERS.format(last=list(queues.SCENARIOS)[-1]) + table(head, rows)
    return f"{text}\n{steps(results, [queues.TOGETHER, queues.EXAMPLES], 'consumers')}"


def steps(results: Results, names: Iterable[str], head: str) -> str:
    """One row for each name and result."""
    asked: dict[tuple[str, str], list[str]] = {}
    for name in names:
        for (row_, column), cell in results.cells.items():
            if row_ == name:
                asked.setdefault((name, cell), []).append(column)
    rows = [[name, " · ".join(columns), cell] for (name, cell), columns in asked.items()]
    return table([head, "tests", "result"], rows)


def as_kafka(results: Results) -> str:
    if not results.known:
        return "No test fails.\n"
    reasons = dict.fromkeys(known.CELLS[cell].why for cell in results.known)
    rows = [
        [*cell, f"`{said}`", f"`{known.CELLS[cell].against_kafka}`"]
        for cell, said in results.known.items()
    ]
    head = ["written by", "test", "against Taffrail", f"against Apache Kafka {tools.version()}"]
    return "".join(f"{why}\n\n" for why in reasons) + table(head, rows)


def write(results: Results, writers: Sequence[str], applications: Sequence[str]) -> None:
    text = HEAD + "\n" + libraries(results, writers) + share_consumers(results)
    text += (
        "\n## Apache Kafka's command-line tools\n\n"
        f"These are the Java tools of Apache Kafka {tools.version()}.\n\n"
    )
    text += steps(results, [*tools.CLASSES, *tools.QUEUE_CLASSES, tools.TOKENS], "tool")
    text += (
        f"\n## Applications\n\nThe versions are Apache Kafka {tools.version()}, Apicurio Registry "
        f"{registry.version()} with its storage in Kafka, and Apache Flink {flink.version()}.\n\n"
    )
    text += steps(results, applications, "application") + PIPELINES
    text += SCHEMAS.format(
        python=clients.pinned("schemas_python", "requirements.txt", r"confluent-kafka.*==(\S+)"),
        flink=clients.pinned(
            "schemas_java", "pom.xml", r"-registry</artifactId>\s*<version>(.*?)<"
        ),
        go=clients.pinned("schemas_go", "go.mod", r"pkg/sr v(\S+)"),
    )
    text += "\n## As Kafka\n\n" + as_kafka(results) + TAIL
    with open(PATH, "w") as file:
        file.write(text)
