"""Transactions of client libraries, and of a producer that sends each request by hand.

A client's program has these verbs:
    transact BOOTSTRAP NAME
        NAME is the transactional id, the group and the topic. Transaction n of six writes n to each
        of three partitions, and the offset (n + 3) / 2 for NAME-source. The even ones are
        committed, the odd ones aborted. The program then prints the first nine committed records as
        `PARTITION VALUE`.
    copy BOOTSTRAP ID FROM TO TIMEOUT_MS    (librdkafka and Java)
        A member of the group TO copies each record of FROM to all three partitions of TO, until it
        is killed. The key is a tag of the transaction. One transaction in five is aborted and made
        again. The program prints `committing TAG`, `committed TAG`, `aborted TAG` or `error WHY`.
"""

import tempfile
import time
from typing import Any

from harness.cluster import Cluster
from harness.load import wait_until
from harness.programs import program
from wire import peek
from wire.messages import Message
from wire.probe import Probe, codes

from cases.bad_data import batch, record

TRANSACTIONAL = 0x10  # In a batch's attributes.
PASSING = {
    "CONCURRENT_TRANSACTIONS",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "COORDINATOR_NOT_AVAILABLE",
    "NOT_COORDINATOR",
    "NOT_ENOUGH_REPLICAS",
    "NOT_LEADER_OR_FOLLOWER",
}


def errors(answer: Message) -> set[str]:
    return {what for _, what in codes(answer)} - {"NONE"}


class Producer:
    """Speaks `version` 1 or 2 of transactions. Keyword arguments replace fields of a request."""

    def __init__(self, probe: Probe, name: str, topic: str, version: int = 2) -> None:
        self.probe = probe
        self.name = name
        self.topic = topic
        self.version = version
        self.id = self.epoch = -1

    def ask(self, api: str, version: int, request: Message) -> Any:
        """The first answer that a client library would not retry."""
        for _ in range(200):
            if api == "Produce":
                node = self.probe.leader_of(self.topic)
            elif api == "TxnOffsetCommit":
                node = self.probe.coordinator_of(request["GroupId"])
            else:
                node = self.probe.coordinator_of(self.name, key_type=1)
            answer = self.probe.broker(api, node, version, **request)
            if answer is None or not errors(answer) & PASSING:
                break
            time.sleep(0.05)
        if answer and answer.get("ProducerId", -1) >= 0 and not errors(answer):
            self.id, self.epoch = answer["ProducerId"], answer["ProducerEpoch"]
        return answer

    def identity(self) -> Message:
        return {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}

    def init(self, **other: Any) -> Any:
        request = {"TransactionalId": self.name, "TransactionTimeoutMs": 600_000}
        return self.ask("InitProducerId", 5, request | other)

    def add_partitions(self, **other: Any) -> Any:
        request = {"Topics": [{"Name": self.topic, "Partitions": [0]}]}
        return self.ask("AddPartitionsToTxn", 3, self.identity() | request | other)

    def add_offsets(self, **other: Any) -> Any:
        return self.ask("AddOffsetsToTxn", 3, self.identity() | {"GroupId": self.name} | other)

    def produce(self, sequence: int = 0, attributes: int = TRANSACTIONAL, **other: Any) -> Any:
        """Writes the value `open` to partition 0."""
        who = self.identity() | other
        records = batch(
            [record(value=b"open")],
            attributes=attributes,
            producer=who["ProducerId"],
            epoch=who["ProducerEpoch"],
            sequence=sequence,
        )
        request = {
            "TransactionalId": who["TransactionalId"],
            "Acks": -1,
            "TimeoutMs": 20_000,
            "TopicData": [{"Name": self.topic, "PartitionData": [{"Records": records}]}],
        }
        return self.ask("Produce", 12 if self.version == 2 else 9, request)

    def commit_offsets(self, **other: Any) -> Any:
        topics = [{"Name": self.topic, "Partitions": [{"CommittedOffset": 1}]}]
        request = self.identity() | {"GroupId": self.name, "Topics": topics} | other
        return self.ask("TxnOffsetCommit", 5 if self.version == 2 else 3, request)

    def end(self, commit: bool = True, **other: Any) -> Any:
        request = self.identity() | {"Committed": commit} | other
        return self.ask("EndTxn", 5 if self.version == 2 else 3, request)

    def describe(self) -> Any:
        return self.ask("DescribeTransactions", 0, {"TransactionalIds": [self.name]})

    def open(self, **init: Any) -> "Producer":
        """Leaves a transaction with one record open."""
        expect("errors of InitProducerId", errors(self.init(**init)), set())
        if self.version == 1:
            self.add_partitions()
        expect("errors of Produce", errors(self.produce()), set())
        return self


def expect(what: str, found: object, due: object) -> None:
    if found != due:
        raise RuntimeError(f"{what}: {found}, expected {due}")


def kcat_transact(kcat: list[str], bootstrap: str, name: str) -> bytes:
    """kcat commits when its input ends. It has no offsets in transactions."""
    command = [*kcat, "-b", bootstrap, "-t", name]
    for partition in "012":
        with tempfile.TemporaryFile() as lines:
            lines.write(b"0\n2\n4\n")
            lines.seek(0)
            program([*command, "-P", "-p", partition, "-X", f"transactional.id={name}"], lines)
    return program([*command, "-C", "-c", "9", "-f", "%p %s\n"])


def check(cluster: Cluster, client: str, command: list[str]) -> None:
    """The client takes over an id whose transaction is open, then commits and aborts in turn."""
    name, probe = f"{client}-transactions", Probe(cluster.bootstrap)
    probe.create(name, 3, cluster.nodes)
    probe.create(f"{name}-source", 1, cluster.nodes)
    cluster.command("produce", f"{name}-source", stdin="a\nb\nc\nd\n")
    earlier = Producer(probe, name, name).open()
    if client == "kcat":
        read = kcat_transact(command, cluster.bootstrap, name)
    else:
        read = program([*command, "transact", cluster.bootstrap, name], timeout=120)

    def stored(*options: str) -> list[str]:
        lines = cluster.command("consume", name, "-e", "-f", "%p %v\n", *options)
        return sorted(lines.splitlines())

    committed = [f"{p} {n}" for p in range(3) for n in (0, 2, 4)]
    expect("the client read", sorted(read.decode().splitlines()), committed)
    expect("the earlier producer's commit", errors(earlier.end()), {"PRODUCER_FENCED"})
    wait_until(lambda: "Complete" in str(earlier.describe()), 30, "the last markers are written")
    expect("committed records", stored("--read-committed"), committed)
    if client != "kcat":
        aborted = ["0 open", *(f"{p} {n}" for p in range(3) for n in (1, 3, 5))]
        expect("all records", stored(), sorted(committed + aborted))
        offsets = peek.committed(list(cluster.addresses.values()), name, f"{name}-source", 1)
        expect("the group's offsets", offsets, {0: 3})
