"""Bad input for transactions, in both versions of their protocol."""

from functools import partial
from typing import Any

from harness.load import wait_until
from wire.messages import Message
from wire.probe import Probe

from cases.transactions import Producer

FAR = 1 << 40  # A producer id that nobody was given.


def producer(p: Probe, name: str, version: int = 2) -> Producer:
    """A producer with a topic of its own, so that no case holds back the readers of another."""
    name = f"txn{version}-{name}"
    p.create(name)
    return Producer(p, name, name, version)


def completed(t: Producer) -> None:
    wait_until(lambda: "Complete" in str(t.describe()), 60, f"{t.name} is ended")


def stored(t: Producer, name: str) -> None:
    """Notes what a reader of committed records is told."""
    partitions = [{"PartitionMaxBytes": 1 << 20}]
    answer = t.probe.leader(
        "Fetch",
        t.topic,
        version=12,
        IsolationLevel=1,
        Topics=[{"Topic": t.topic, "Partitions": partitions}],
    )
    found = answer["Responses"][0]["Partitions"][0]
    aborted = [each["FirstOffset"] for each in found["AbortedTransactions"] or []]
    text = f"end {found['HighWatermark']}, stable {found['LastStableOffset']}, aborted {aborted}"
    t.probe.note(f"Fetch, transactions {t.version}: {name}", text)


def case(t: Producer, api: str, name: str, answer: Message | None, *wanted: str) -> None:
    t.probe.case(f"{api}, transactions {t.version}: {name}", answer, *wanted)


def each_request(t: Producer, name: str, sequence: int, **other: Any) -> None:
    if t.version == 1:
        case(t, "AddPartitionsToTxn", name, t.add_partitions(**other))
        case(t, "AddOffsetsToTxn", name, t.add_offsets(**other))
    case(t, "Produce", name, t.produce(sequence, **other))
    case(t, "TxnOffsetCommit", name, t.commit_offsets(**other))
    case(t, "EndTxn", name, t.end(**other))
    stored(t, name)


def identities(p: Probe, version: int) -> None:
    each_request(producer(p, "none", version), "an unknown id", 0, ProducerId=FAR, ProducerEpoch=0)
    t = producer(p, "wrong", version).open()
    each_request(t, "another producer id", 0, ProducerId=FAR)
    each_request(t, "a future epoch", 0, ProducerEpoch=t.epoch + 5)
    t = producer(p, "fenced", version).open()
    Producer(p, t.name, t.topic).init()
    each_request(t, "a fenced producer", 1)
    case(t, "InitProducerId", "a fenced producer", t.init(**t.identity()))
    t = producer(p, "late", version).open(TransactionTimeoutMs=2000)
    completed(t)
    each_request(t, "after the timeout", 1)
    case(t, "EndTxn", "an abort after the timeout", t.end(False))


def endings(p: Probe, version: int) -> None:
    for commit, word in ((True, "commit"), (False, "abort")):
        t = producer(p, word, version)
        t.init()
        case(t, "EndTxn", f"{word} of nothing", t.end(commit), "ProducerEpoch")
        before = t.open().identity()
        case(t, "EndTxn", word, t.end(commit), "ProducerEpoch")
        completed(t)
        case(t, "EndTxn", f"{word} twice", t.end(commit, **before), "ProducerEpoch")
        case(t, "EndTxn", f"{word}, then the opposite", t.end(not commit, **before))
        case(t, "Produce", f"a batch after the {word}", t.produce(1, **before))
        case(t, "TxnOffsetCommit", f"offsets after the {word}", t.commit_offsets(**before))
        case(t, "DescribeTransactions", word, t.describe(), "TransactionState", "Topics")
        stored(t, word)


def contents(p: Probe, version: int) -> None:
    t = producer(p, "open", version).open()
    note = partial(case, t, "Produce")
    note("a batch twice", t.produce(), "BaseOffset")
    note("a gap in sequences", t.produce(5))
    note("a plain batch in a transaction", t.produce(1, attributes=0))
    note("a marker from a client", t.produce(1, attributes=0x30))
    if version == 1:
        topics = [{"Name": t.topic, "Partitions": [0, 9]}]
        case(t, "AddPartitionsToTxn", "an unknown partition", t.add_partitions(Topics=topics))
        t.add_offsets()
    note = partial(case, t, "TxnOffsetCommit")
    note("a member of a group that is gone", t.commit_offsets(GenerationId=3, MemberId="m"))
    note("an unknown topic", t.commit_offsets(Topics=[{"Name": "txn-absent", "Partitions": [{}]}]))
    long = [{"Name": t.topic, "Partitions": [{"CommittedMetadata": "x" * 5000}]}]
    note("long metadata", t.commit_offsets(Topics=long))
    note("no member", t.commit_offsets())
    note("an unknown member", t.commit_offsets(GenerationId=3, MemberId="m"))
    groups = [{"GroupId": t.name, "Topics": [{"Name": t.topic, "PartitionIndexes": [0]}]}]
    fetch = partial(p.coordinator, "OffsetFetch", t.name, Groups=groups)
    case(t, "OffsetFetch", "staged", fetch(), "CommittedOffset")
    case(t, "OffsetFetch", "staged, stable required", fetch(RequireStable=True), "CommittedOffset")
    case(t, "DescribeTransactions", "open", t.describe(), "TransactionState", "Partitions")
    stored(t, "open")
    t.end()
    completed(t)
    case(t, "OffsetFetch", "committed", fetch(RequireStable=True), "CommittedOffset")


def administration(p: Probe) -> None:
    t = producer(p, "admin")
    case(t, "DescribeTransactions", "an unknown id", t.describe())
    for timeout in (-1, 0, 900_001):
        case(t, "InitProducerId", f"a timeout of {timeout}", t.init(TransactionTimeoutMs=timeout))
    t.init()
    t.open()
    node = p.coordinator_of(t.name, key_type=1)
    case(t, "EndTxn", "at another broker", p.broker("EndTxn", node % 3 + 1, **t.identity()))
    case(t, "EndTxn", "an empty id", t.end(TransactionalId=""))
    filters: dict[str, Message] = {
        "an unknown state": {"StateFilters": ["Asleep"]},
        "one producer": {"ProducerIdFilters": [t.id]},
        "a pattern": {"TransactionalIdPattern": "txn.-adm.*"},
        "a broken pattern": {"TransactionalIdPattern": "("},
    }
    for name, request in filters.items():
        listed = p.broker("ListTransactions", node, **request)
        case(t, "ListTransactions", name, listed, "UnknownStateFilters", "TransactionState")
    markers: dict[str, Message] = {
        "an unknown topic": {"Topics": [{"Name": "txn-absent", "PartitionIndexes": [0]}]},
        "an old epoch": {"ProducerEpoch": t.epoch - 1},
        "a commit": {"TransactionResult": True},
    }
    topics = [{"Name": t.topic, "PartitionIndexes": [0]}]
    for name, other in markers.items():
        marker = {"ProducerId": t.id, "ProducerEpoch": t.epoch, "Topics": topics} | other
        case(t, "WriteTxnMarkers", name, p.leader("WriteTxnMarkers", t.topic, Markers=[marker]))
    stored(t, "after markers from a client")


def run(p: Probe) -> None:
    for version in (1, 2):
        identities(p, version)
        endings(p, version)
        contents(p, version)
    administration(p)
