"""The cases for topics, records, groups and transactions, and the state that they begin with."""

import uuid
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from cases.bad_data import batch, record
from cases.transactions import TRANSACTIONAL
from harness.load import wait_until
from wire.messages import Message
from wire.probe import subscription

from access.brokers import Broker
from access.matrix import Case, Cell

TOPICS = ("in-topic", "out-topic")
GROUPS = ("in-group", "out-group")
TRANSACTIONS = ("in-txn", "out-txn")
ABSENT = ("in-absent-{}", "out-absent-{}")
OWN = ("in-{}", "out-{}")
INTERNAL = ("__consumer_offsets", "__transaction_state")
Request = Callable[[Cell], Message]


def each_kind(
    api: str,
    needs: str,
    request: Request,
    existing: tuple[str, str] = TOPICS,
    name: str = "",
    **more: Any,
) -> Iterator[Case]:
    """The request for an item that exists, for one that does not, and for a mix of four."""
    case = partial(Case, api, needs=needs, request=request, **more)
    yield case(name=f"{name}existing", names=existing[:1])
    yield case(name=f"{name}missing", names=ABSENT[:1], is_main=False)
    yield case(name=f"{name}mixed", names=(*existing, *ABSENT), is_main=False)


def committed(c: Cell) -> list[Message]:
    return c.topics(ids=True, Partitions=[{"CommittedOffset": 1}])


def commit(broker: Broker, group: str) -> None:
    topics = [{"Name": name, "Partitions": [{"CommittedOffset": 1}]} for name in TOPICS]
    broker.arrange("OffsetCommit", GroupId=group, Topics=topics)


def classic_member(group: str) -> Message:
    return {
        "GroupId": group,
        "SessionTimeoutMs": 1_800_000,
        "RebalanceTimeoutMs": 60_000,
        "ProtocolType": "consumer",
        "Protocols": [{"Name": "range", "Metadata": subscription(*TOPICS)}],
    }


def member(group: str, topics: list[str]) -> Message:
    return {
        "GroupId": group,
        "MemberId": str(uuid.UUID(int=7)),
        "RebalanceTimeoutMs": 60_000,
        "SubscribedTopicNames": topics,
        "TopicPartitions": [],
    }


def assigned(broker: Broker, user: str, joining: Message) -> list[Message]:
    """Joins a group, and returns the first assignment that is not empty."""
    response = broker.ask(user, "ConsumerGroupHeartbeat", **joining)

    def has_partitions() -> bool:
        nonlocal response
        if response["Assignment"] and response["Assignment"]["TopicPartitions"]:
            return True
        who = {name: joining[name] for name in ("GroupId", "MemberId")}
        who |= {"MemberEpoch": response["MemberEpoch"], "SubscribedTopicNames": None}
        response = broker.ask(user, "ConsumerGroupHeartbeat", None, TopicPartitions=None, **who)
        return False

    wait_until(has_partitions, 30, f"a member of {joining['GroupId']} has partitions")
    return response["Assignment"]["TopicPartitions"]


def new_producer(broker: Broker, name: str) -> Message:
    made = broker.arrange("InitProducerId", TransactionalId=name, TransactionTimeoutMs=900_000)
    return {"TransactionalId": name} | {key: made[key] for key in ("ProducerId", "ProducerEpoch")}


def open_transaction(broker: Broker, name: str) -> Message:
    producer = new_producer(broker, name)
    topics = [{"Name": topic, "Partitions": [0]} for topic in TOPICS]
    broker.arrange("AddPartitionsToTxn", 3, Topics=topics, **producer)
    return producer


def arrange(broker: Broker) -> None:
    broker.create_topics(TOPICS)
    for key_type in (0, 1):
        broker.arrange("FindCoordinator", KeyType=key_type, CoordinatorKeys=["any"])
    for found in broker.arrange("Metadata", Topics=[{"Name": name} for name in INTERNAL])["Topics"]:
        broker.topic_ids[found["Name"]] = found["TopicId"]
    for topic in TOPICS:
        data = [{"Name": topic, "PartitionData": [{"Records": batch()}]}]
        broker.arrange("Produce", Acks=-1, TimeoutMs=10_000, TopicData=data)
    for group in GROUPS:
        commit(broker, group)
        broker.arrange("JoinGroup", 3, **classic_member(group))
    for name in TRANSACTIONS:
        open_transaction(broker, name)
    for group, topics in (("in-new", TOPICS[:1]), ("out-new", TOPICS[:1]), ("in-both", TOPICS)):
        assigned(broker, "admin", member(group, list(topics)))


def existing_topics(c: Cell) -> list[str]:
    response = c.broker.admin("Metadata", Topics=c.topics(), AllowAutoTopicCreation=False)
    return sorted(
        f"{topic['Name']} has {len(topic['Partitions'])} partitions" for topic in response["Topics"]
    )


def create_own(c: Cell) -> None:
    if names := [name for name in c.names if "absent" not in name]:
        c.broker.create_topics(names)


def metadata_cases() -> Iterator[Case]:
    def metadata(topics: list[Message] | None, creates: bool = False) -> Message:
        return {
            "Topics": topics,
            "AllowAutoTopicCreation": creates,
            "IncludeTopicAuthorizedOperations": True,
            "IncludeClusterAuthorizedOperations": True,
        }

    def by_id(c: Cell) -> Message:
        return metadata([each | {"Name": None} for each in c.topics(ids=True)])

    def named(c: Cell) -> Message:
        return metadata(c.topics())

    def described(c: Cell) -> Message:
        return {"Topics": c.topics()}

    need = "Describe Topic"
    yield Case("Metadata", "all topics", need, lambda c: metadata(None if c.key.version else []))
    yield Case("DescribeTopicPartitions", "all topics", need, described)
    yield from each_kind("DescribeTopicPartitions", need, described)
    yield Case("Metadata", "old versions", need, named, TOPICS, range(4))
    yield from each_kind("Metadata", need, named, versions=range(4, 100))
    yield from each_kind("Metadata", need, by_id, name="by id, ", versions=range(12, 100))
    odd = (*INTERNAL, "in-not valid", "out-not valid")
    yield Case("Metadata", "internal and invalid", need, named, odd, is_main=False)
    yield Case(
        "Metadata",
        "creation on first use",
        "Describe Topic, Create Topic",
        lambda c: metadata(c.topics(), creates=True),
        ABSENT,
        effect=existing_topics,
    )


def topic_cases() -> Iterator[Case]:
    def created(c: Cell, **more: object) -> Message:
        return {"Topics": c.topics(NumPartitions=1, ReplicationFactor=1), **more}

    def deleted(c: Cell) -> Message:
        return {"TopicNames": c.names, "Topics": c.topics(), "TimeoutMs": 30_000}

    def deleted_by_id(c: Cell) -> Message:
        topics = [each | {"Name": None} for each in c.topics(ids=True)]
        return {"Topics": topics, "TimeoutMs": 30_000}

    def grown(c: Cell) -> Message:
        return {"Topics": c.topics(Count=2, Assignments=None), "TimeoutMs": 30_000}

    need = "Create Topic, DescribeConfigs Topic"
    yield Case("CreateTopics", "new", need, created, ABSENT, effect=existing_topics, is_main=False)
    checked = partial(created, validateOnly=True)
    # Only Kafka gives an id to a topic that is only validated.
    yield Case("CreateTopics", "validated", need, checked, ABSENT[:1], ignored="TopicId")
    yield Case("CreateTopics", "existing", "Create Topic", created, TOPICS)
    own: dict[str, Any] = {"prepare": create_own, "effect": existing_topics}
    yield from each_kind("DeleteTopics", "Delete Topic", deleted, OWN, **own)
    yield from each_kind(
        "DeleteTopics", "Delete Topic", deleted_by_id, OWN, "by id, ", versions=range(6, 100), **own
    )
    yield from each_kind("CreatePartitions", "Alter Topic", grown, OWN, **own)


def fetch(c: Cell) -> Message:
    return {"Topics": c.topics("Topic", ids=True, Partitions=[{"PartitionMaxBytes": 100}])}


def read_cases() -> Iterator[Case]:
    def offsets(c: Cell, replica: int = -1) -> Message:
        return {"ReplicaId": replica, "Topics": c.topics(Partitions=[{"Timestamp": -1}])}

    def epochs(c: Cell) -> Message:
        return {"Topics": c.topics("Topic", Partitions=[{}])}

    def as_replica(c: Cell) -> Message:
        state = {"ReplicaState": {"ReplicaId": 2}} if c.key.version >= 15 else {}
        return fetch(c) | {"ReplicaId": 2} | state

    yield from each_kind("Fetch", "Read Topic", fetch)
    yield Case("Fetch", "internal", "Read Topic", fetch, INTERNAL, is_main=False, ignored="Records")
    yield Case("Fetch", "with a replica id", "Read Topic", as_replica, TOPICS, is_main=False)
    yield from each_kind("ListOffsets", "Describe Topic", offsets)
    debugging = partial(offsets, replica=-2)
    yield Case("ListOffsets", "with a replica id", "Describe Topic", debugging, TOPICS)
    yield from each_kind("OffsetForLeaderEpoch", "Describe Topic", epochs)
    yield from each_kind(
        "DescribeProducers", "Read Topic", lambda c: {"Topics": c.topics(PartitionIndexes=[0])}
    )
    yield from each_kind(
        "DeleteRecords",
        "Delete Topic",
        lambda c: {"Topics": c.topics(Partitions=[{"Offset": 0}]), "TimeoutMs": 10_000},
    )


def produce(c: Cell, transactional_id: str | None = None, **header: Any) -> Message:
    data = [{"Records": batch([record(value=c.tag.encode())], **header)}]
    topics = c.topics(ids=True, PartitionData=data)
    return {
        "TransactionalId": transactional_id,
        "Acks": -1,
        "TimeoutMs": 10_000,
        "TopicData": topics,
    }


def written(c: Cell) -> list[str]:
    topics = [{"Topic": name, "Partitions": [{"PartitionMaxBytes": 1 << 20}]} for name in TOPICS]
    return sorted(
        f"{topic['Topic']} has the record"
        for topic in c.broker.admin("Fetch", 12, Topics=topics)["Responses"]
        if c.tag.encode() in topic["Partitions"][0]["Records"]
    )


def with_producer(c: Cell) -> None:
    c.prepared = new_producer(c.broker, c.own)


def with_transaction(c: Cell) -> None:
    c.prepared = open_transaction(c.broker, c.own)


def transaction(c: Cell) -> list[str]:
    response = c.broker.admin("DescribeTransactions", TransactionalIds=[c.own])
    found = response["TransactionStates"][0]
    if "Commit" in found["TransactionState"]:  # The markers may not be written yet.
        return ["committed"]
    return [found["TransactionState"] or "no id", *sorted(t["Topic"] for t in found["Topics"])]


def write_cases() -> Iterator[Case]:
    def by_producer(c: Cell, has_id: bool = True, flags: int = TRANSACTIONAL) -> Message:
        who = {"producer": c.prepared["ProducerId"], "epoch": c.prepared["ProducerEpoch"]}
        return produce(c, c.own if has_id else None, attributes=flags, sequence=0, **who)

    def both(c: Cell) -> list[str]:
        return written(c) + transaction(c)

    yield from each_kind("Produce", "Write Topic", produce, effect=written)
    yield Case("Produce", "internal", "Write Topic", produce, INTERNAL, is_main=False)
    need = "Write Topic, Write TransactionalId"
    case = partial(Case, "Produce", needs=need, names=TOPICS, effect=both, is_main=False)
    opened = partial(case, prepare=with_transaction)
    yield opened(name="in a transaction", request=by_producer, is_main=True)
    yield opened(name="a transactional batch, no id", request=partial(by_producer, has_id=False))
    joining = partial(case, prepare=with_producer)
    yield joining(name="joins a transaction", request=by_producer, versions=range(12, 100))
    yield joining(name="an idempotent batch", request=partial(by_producer, has_id=False, flags=0))
    yield case(name="an id, no transactional batch", request=lambda c: produce(c, c.own))


def offsets_of_own_group(c: Cell) -> list[str]:
    groups = [{"GroupId": c.own, "Topics": None}]
    return c.broker.summary(c.broker.admin("OffsetFetch", Groups=groups))


def group_view_cases() -> Iterator[Case]:
    def fetched(c: Cell, groups: tuple[str, ...] = GROUPS[:1]) -> Message:
        asked = c.topics(ids=True, PartitionIndexes=[0]) or None
        return {
            "GroupId": groups[0],
            "Topics": c.topics(PartitionIndexes=[0]) or None,
            "Groups": [{"GroupId": group, "Topics": asked} for group in groups],
        }

    def found(c: Cell, key_type: int = 0) -> Message:
        return {"Key": c.names[0], "CoordinatorKeys": c.names, "KeyType": key_type}

    def described(key: str) -> Request:
        return lambda c: {key: c.names, "IncludeAuthorizedOperations": True}

    yield Case("ListGroups", "all groups", "Describe Group", lambda c: {})
    yield Case("FindCoordinator", "groups", "Describe Group", found, GROUPS)
    need, since = "Describe TransactionalId", range(1, 100)
    yield Case("FindCoordinator", "ids", need, partial(found, key_type=1), TRANSACTIONS, since)
    yield from each_kind("DescribeGroups", "Describe Group", described("Groups"), GROUPS)
    need = "Describe Group, Describe Topic"
    newer = ("in-new", "out-new")
    yield from each_kind("ConsumerGroupDescribe", need, described("GroupIds"), newer)
    yield Case(
        "ConsumerGroupDescribe",
        "a hidden topic",
        need,
        described("GroupIds"),
        ("in-both",),
        is_main=False,
    )
    yield from each_kind("OffsetFetch", need, fetched)
    yield Case("OffsetFetch", "all offsets", need, fetched, versions=range(2, 100))
    several = partial(fetched, groups=(*GROUPS, "in-absent", "out-absent"))
    yield Case("OffsetFetch", "several groups", need, several, TOPICS, range(8, 100))


def group_change_cases() -> Iterator[Case]:
    def with_offsets(c: Cell) -> None:
        for group in OWN:
            commit(c.broker, group.format(c.tag))

    def members(c: Cell) -> list[str]:
        group = c.broker.admin("ConsumerGroupDescribe", GroupIds=[c.own])["Groups"][0]
        return [f"{len(group['Members'])} members"]

    yield Case("JoinGroup", "a new group", "Read Group", lambda c: classic_member(c.own))
    unknown: Message = {"GroupId": "in-group", "MemberId": "unknown"}
    for api in ("SyncGroup", "Heartbeat"):
        yield Case(api, "an unknown member", "Read Group", lambda c: unknown | {"GenerationId": 1})
    leaving = unknown | {"Members": [{"MemberId": "unknown"}]}
    yield Case("LeaveGroup", "an unknown member", "Read Group", lambda c: leaving)
    yield from each_kind(
        "ConsumerGroupHeartbeat",
        "Read Group, Describe Topic",
        lambda c: member(c.own, c.names),
        effect=members,
        ignored="Assignment",  # Either broker may compute it later.
    )
    yield from each_kind(
        "OffsetCommit",
        "Read Group, Read Topic",
        lambda c: {"GroupId": c.own, "Topics": committed(c)},
        effect=offsets_of_own_group,
    )
    own: dict[str, Any] = {"prepare": with_offsets, "effect": offsets_of_own_group}
    yield from each_kind(
        "OffsetDelete",
        "Delete Group, Read Topic",
        lambda c: {"GroupId": c.own, "Topics": c.topics(Partitions=[{}])},
        **own,
    )
    yield from each_kind(
        "DeleteGroups", "Delete Group", lambda c: {"GroupsNames": c.names}, OWN, **own
    )


def transaction_view_cases() -> Iterator[Case]:
    need = "Describe TransactionalId"
    yield Case("ListTransactions", "all ids", need, lambda c: {})
    yield from each_kind(
        "DescribeTransactions",
        f"{need}, Describe Topic",
        lambda c: {"TransactionalIds": c.names},
        TRANSACTIONS,
    )


def transaction_change_cases() -> Iterator[Case]:
    def added(c: Cell) -> Message:
        one = c.prepared | {"Topics": c.topics(Partitions=[0])}
        return one | {"Transactions": [one]}

    def with_group(c: Cell) -> None:
        with_producer(c)
        if c.key.version < 5:  # From version 5 on, the commit itself adds the group.
            c.broker.arrange("AddOffsetsToTxn", 3, GroupId=c.own, **c.prepared)

    def markers(c: Cell) -> Message:
        return {"Markers": [{"ProducerId": 1 << 40, "Topics": c.topics(PartitionIndexes=[0])}]}

    write = "Write TransactionalId"
    idempotent = {"TransactionalId": None}
    yield Case("InitProducerId", "no id", "IdempotentWrite Cluster", lambda c: idempotent)
    yield Case("InitProducerId", "no id, by a writer", "Write Topic", lambda c: idempotent)
    yield Case(
        "InitProducerId",
        "an id",
        write,
        lambda c: {"TransactionalId": c.own, "TransactionTimeoutMs": 60_000},
        effect=transaction,
    )
    own: dict[str, Any] = {"prepare": with_producer, "effect": transaction}
    api = "AddPartitionsToTxn"
    yield from each_kind(api, f"{write}, Write Topic", added, versions=range(4), **own)
    yield Case(api, "as a broker", "ClusterAction Cluster", added, TOPICS, range(4, 100), **own)
    yield Case(
        "AddOffsetsToTxn",
        "a group",
        f"{write}, Read Group",
        lambda c: c.prepared | {"GroupId": c.own},
        **own,
    )
    yield from each_kind(
        "TxnOffsetCommit",
        f"{write}, Read Group, Read Topic",
        lambda c: c.prepared | {"GroupId": c.own, "Topics": committed(c)},
        prepare=with_group,
        effect=transaction,
    )
    yield Case(
        "EndTxn",
        "a commit",
        write,
        lambda c: c.prepared | {"Committed": True},
        prepare=with_transaction,
        effect=transaction,
    )
    yield from each_kind("WriteTxnMarkers", "Alter Cluster", markers)


def cases() -> Iterator[Case]:
    """The cases that list everything come before those that create more of the same kind."""
    yield from group_view_cases()
    yield from transaction_view_cases()
    yield from read_cases()
    yield from metadata_cases()
    yield from write_cases()
    yield from group_change_cases()
    yield from transaction_change_cases()
    yield from topic_cases()
