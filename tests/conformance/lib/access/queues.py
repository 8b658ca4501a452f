"""The cases for share groups and streams groups. A cell that opens a queue has its own topics."""

import time
from collections.abc import Iterator
from functools import partial
from typing import Any

from cases.bad_data import batch
from cases.bad_streams import joining, subtopology
from cases.share_member import ACCEPT, batches
from harness.load import wait_until
from wire.messages import Message

from access.data import ABSENT, OWN, TOPICS, create_own, each_kind, existing_topics
from access.matrix import Case, Cell

# The groups that are described, with the topics that each reads.
READS = {"in-{}": TOPICS[:1], "out-{}": TOPICS[:1], "in-both-{}": TOPICS}


def share_joining(group: str, topics: list[str]) -> Message:
    return {"GroupId": group, "MemberId": "first", "SubscribedTopicNames": topics}


def with_share_groups(c: Cell) -> None:
    """Each cell joins again, so that no session ends."""
    for pattern, topics in READS.items():
        ask = partial(c.broker.arrange, "ShareGroupHeartbeat")
        join = partial(ask, **share_joining(pattern.format("share"), list(topics)))

        def has_all(join: partial[Message] = join, count: int = len(topics)) -> bool:
            return len(join()["Assignment"]["TopicPartitions"]) == count

        wait_until(has_all, 30, "a member of a share group has partitions")


def with_streams_groups(c: Cell) -> None:
    for pattern, topics in READS.items():
        request = joining(pattern.format("streams"), subtopology(*topics))
        c.broker.arrange("StreamsGroupHeartbeat", **request)


def members(api: str, c: Cell) -> list[str]:
    return [f"{len(c.broker.admin(api, GroupIds=[c.own])['Groups'][0]['Members'])} members"]


def group_cases() -> Iterator[Case]:
    def described(c: Cell) -> Message:
        return {"GroupIds": c.names, "IncludeAuthorizedOperations": True}

    need = "Describe Group, Describe Topic"
    for api, kind, prepare in (
        ("ShareGroupDescribe", "share", with_share_groups),
        ("StreamsGroupDescribe", "streams", with_streams_groups),
    ):
        yield from each_kind(api, need, described, (f"in-{kind}", f"out-{kind}"), prepare=prepare)
        both = (f"in-both-{kind}",)
        yield Case(api, "a hidden topic", need, described, both, prepare=prepare, is_main=False)

    need = "Read Group, Describe Topic"
    yield from each_kind(
        "ShareGroupHeartbeat",
        need,
        lambda c: share_joining(c.own, c.names),
        OWN,
        prepare=create_own,
        effect=partial(members, "ShareGroupDescribe"),
        ignored="Assignment",  # Either broker may compute it later.
    )
    # Kafka delays the first assignment, and reports that in a status.
    later = "Status ActiveTasks"
    yield from each_kind(
        "StreamsGroupHeartbeat",
        need,
        lambda c: joining(c.own, subtopology(*c.names)),
        effect=partial(members, "StreamsGroupDescribe"),
        ignored=later,
    )

    def with_changelog(c: Cell) -> Message:
        c.prepared["sent"] = time.monotonic()
        logs = [{"Name": name} for name in c.names]
        return joining(c.own, subtopology(TOPICS[0], StateChangelogTopics=logs))

    def created(c: Cell) -> list[str]:
        # A broker creates the topics after its response, and does not say when it has finished.
        time.sleep(max(0, c.prepared["sent"] + 3 - time.monotonic()))
        return existing_topics(c)

    yield Case(
        "StreamsGroupHeartbeat",
        "an internal topic",
        f"{need}, Create Topic",
        with_changelog,
        ABSENT[:1],
        effect=created,
        ignored=later,
    )


def with_queues(c: Cell) -> None:
    """Each existing topic gets one record, and the cell's group begins before it."""
    create_own(c)
    names = [name for name in c.names if "absent" not in name]
    for name in names:
        data = [{"Name": name, "PartitionData": [{"Records": batch()}]}]
        c.broker.arrange("Produce", Acks=-1, TimeoutMs=10_000, TopicData=data)
    starts = [{"TopicName": name, "Partitions": [{"StartOffset": 0}]} for name in names]
    c.broker.arrange("AlterShareGroupOffsets", GroupId=c.own, Topics=starts)


def lags(c: Cell) -> list[str]:
    groups = [{"GroupId": c.own, "Topics": None}]
    return sorted(
        f"{topic['TopicName']} has the lag {topic['Partitions'][0]['Lag']}"
        for topic in c.broker.admin("DescribeShareGroupOffsets", Groups=groups)["Groups"][0][
            "Topics"
        ]
    )


def in_session(c: Cell, epoch: int, **partition: Any) -> Message:
    topics = [{"TopicId": c.broker.topic_id(name), "Partitions": [partition]} for name in c.names]
    return {"GroupId": c.own, "MemberId": c.tag, "ShareSessionEpoch": epoch, "Topics": topics}


def fetch(c: Cell) -> Message:
    # Kafka opens queues one by one, and would answer as soon as the first of them has a record.
    wait = {"MaxWaitMs": 700, "MinBytes": 1 << 20} if c.names[1:] else {"MaxWaitMs": 10_000}
    return in_session(c, 0) | {"MinBytes": 1, "MaxRecords": 9, "BatchSize": 9} | wait


def record_cases() -> Iterator[Case]:
    def with_session(c: Cell) -> None:
        with_queues(c)
        c.broker.ask(c.user, "ShareFetch", **fetch(c))  # The user may lack the rights for this.

    def accepted(c: Cell) -> Message:
        return in_session(c, 1, AcknowledgementBatches=batches([(0, 0, ACCEPT)]))

    case = partial(Case, needs="Read Group, Read Topic")
    for name, names in (("existing", OWN[:1]), ("mixed", OWN)):
        some = partial(case, names=names, is_main=name == "existing")
        yield some("ShareFetch", name, request=fetch, prepare=with_queues)
        holding = partial(some, request=accepted, prepare=with_session, effect=lags)
        yield holding("ShareAcknowledge", name)
        yield holding("ShareFetch", f"acknowledgements, {name}", is_main=False)


def offset_cases() -> Iterator[Case]:
    def described(c: Cell) -> Message:
        return {"Groups": [{"GroupId": c.own, "Topics": c.topics("TopicName", Partitions=[0])}]}

    def altered(c: Cell) -> Message:
        return {"GroupId": c.own, "Topics": c.topics("TopicName", Partitions=[{"StartOffset": 1}])}

    def deleted(c: Cell) -> Message:
        return {"GroupId": c.own, "Topics": c.topics("TopicName")}

    def everything(c: Cell) -> Message:
        return {"Groups": [{"GroupId": name, "Topics": None} for name in (c.own, "out-absent")]}

    api, need = "DescribeShareGroupOffsets", "Describe Group, Describe Topic"
    yield from each_kind(api, need, described, OWN, prepare=with_queues)
    yield Case(api, "all offsets", need, everything, OWN, prepare=with_queues, is_main=False)
    own: dict[str, Any] = {"prepare": with_queues, "effect": lags}
    yield from each_kind("AlterShareGroupOffsets", "Read Group, Read Topic", altered, OWN, **own)
    yield from each_kind("DeleteShareGroupOffsets", "Delete Group, Read Topic", deleted, OWN, **own)


def cases() -> Iterator[Case]:
    yield from group_cases()
    yield from record_cases()
    yield from offset_cases()
