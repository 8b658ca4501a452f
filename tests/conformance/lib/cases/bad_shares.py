"""Bad input for share groups: heartbeats, sessions, acknowledgements and offsets."""

import uuid
from typing import Any

from harness.load import wait_until
from wire.messages import ERRORS, Message
from wire.probe import Probe

from cases import bad_groups
from cases.share_member import (
    ACCEPT,
    CLOSE,
    GAP,
    GROUP_RESOURCE,
    OPEN,
    REJECT,
    RELEASE,
    RENEW,
    RENEWING,
    Member,
    Range,
    append,
    queue,
)

ABSENT, ABSENT_ID = "share-absent", uuid.UUID(int=5 << 64 | 5)
MEMBERS_MAX, SESSIONS_MAX = 200, 2000  # The defaults of both systems.
EXACTLY: Message = {"ShareAcquireMode": 1}


def offsets(p: Probe, group: str, topics: dict[str, list[int]] | None = None) -> Message:
    asked = topics and [{"TopicName": name, "Partitions": at} for name, at in topics.items()]
    groups = [{"GroupId": group, "Topics": None if topics is None else asked or []}]
    return p.coordinator("DescribeShareGroupOffsets", group, Groups=groups)


def progress(m: Member, name: str) -> None:
    """Kafka's start offset trails the acknowledgements, so only the lag is compared."""
    m.p.case(name, offsets(m.p, m.group, {m.topic: [0]}), "Lag")


def alter(p: Probe, group: str, topic: str, *starts: tuple[int, int]) -> Message:
    partitions = [{"PartitionIndex": at, "StartOffset": start} for at, start in starts]
    topics = [{"TopicName": topic, "Partitions": partitions}]
    return p.coordinator("AlterShareGroupOffsets", group, GroupId=group, Topics=topics)


def forget(p: Probe, group: str, *topics: str) -> Message:
    named = [{"TopicName": topic} for topic in topics]
    return p.coordinator("DeleteShareGroupOffsets", group, GroupId=group, Topics=named)


def describe(p: Probe, group: str) -> Message:
    return p.coordinator("ShareGroupDescribe", group, GroupIds=[group])


def listed(p: Probe, group: str, **filters: Any) -> str:
    found = p.coordinator("ListGroups", group, **filters)["Groups"]
    fields = ("GroupType", "ProtocolType", "GroupState")
    rows = [" ".join(each[name] for name in fields) for each in found if each["GroupId"] == group]
    return ", ".join(rows) or "not listed"


def heartbeats(p: Probe) -> None:
    m = queue(p, "share-beats")
    new = Member(p, "share-unmade", m.topic)

    def case(name: str, who: Member, *wanted: str, **request: Any) -> None:
        p.case(f"ShareGroupHeartbeat: {name}", who.beat(**request), *wanted)

    case("a group without a name", new, GroupId="")
    case("a group whose name is a space", new, GroupId=" ")
    case("a member without an id", new, MemberId="")
    case("a member id of 37 characters", new, MemberId="m" * 37)
    case("a rack without a name", new, RackId="")
    case("joins without topics", new, SubscribedTopicNames=None)
    case("joins with no topics named", new, SubscribedTopicNames=[])
    case("an epoch of a group that is not there", new, MemberEpoch=3)
    case("leaves a group that is not there", new, MemberEpoch=-1)
    case("the epoch -2", new, MemberEpoch=-2)
    p.case("ShareGroupHeartbeat: refused requests create no group", describe(p, new.group))
    case("joins a topic that is not there", new, "Assignment", SubscribedTopicNames=[ABSENT])
    case("joins a topic whose name is invalid", new, "Assignment", SubscribedTopicNames=["a b"])

    case("nothing has changed", m, "Assignment", "HeartbeatIntervalMs", RackId=None)
    case("repeats its subscription", m, "Partitions", SubscribedTopicNames=[m.topic])
    case("a member that nobody knows", m, MemberId="nobody")
    case("leaves, being nobody", m, MemberId="nobody", MemberEpoch=-1)
    case("an epoch to come", m, MemberEpoch=m.epoch + 5)
    case("goes on after a wrong epoch", m, RackId=None)
    case("joins again", m, "Partitions", MemberEpoch=0, SubscribedTopicNames=[m.topic])
    earlier = [m.epoch]
    for topic in ("share-other-1", "share-other-2"):

        def has_next_epoch(topic: str = topic) -> bool:
            m.epoch = m.beat(SubscribedTopicNames=[m.topic, topic])["MemberEpoch"]
            return m.epoch > earlier[-1]

        wait_until(has_next_epoch, 10, "the member has a new epoch")
        earlier.append(m.epoch)
    case("the previous epoch", m, MemberEpoch=earlier[1])
    case("an epoch before the previous one", m, MemberEpoch=earlier[0])
    case("subscribes to nothing", m, SubscribedTopicNames=[])
    case("leaves", m, "MemberEpoch", "MemberId", "Assignment", MemberEpoch=-1)
    case("leaves again", m, MemberEpoch=-1)

    crowd = [m.other(f"member-{number}") for number in range(MEMBERS_MAX + 1)]
    codes = [ERRORS[each.beat()["ErrorCode"]] for each in crowd]
    p.note("ShareGroupHeartbeat: too many members", f"{codes.count('NONE')}, then {codes[-1]}")
    case("a member of a full group", crowd[0], RackId=None)


def sessions(p: Probe) -> None:
    m = queue(p, "share-sessions", 5)

    def case(name: str, outcome: str) -> None:
        p.note(f"a share session: {name}", outcome)

    for api, send in (("ShareFetch", m.fetch), ("ShareAcknowledge", m.acknowledge)):
        case(f"{api} without a session", send(ShareSessionEpoch=1))
        case(f"{api} closes no session", send(ShareSessionEpoch=CLOSE))
        case(f"{api} with acknowledgements at epoch 0", send((0, 4, ACCEPT)))
        case(f"{api} with a null group", send(GroupId=None))
        case(f"{api} with a null member", send(MemberId=None))
        case(f"{api} with an empty member", send(MemberId=""))
        case(f"{api} with a member id of 37 characters", send(MemberId="m" * 37))
    case("opened", m.take())
    m.fetch()
    for api, send in (("ShareFetch", m.fetch), ("ShareAcknowledge", m.acknowledge)):
        for name, epoch in (("to come", m.session + 1), ("that is over", m.session - 1)):
            case(f"{api} with an epoch {name}", send((0, 4, REJECT), ShareSessionEpoch=epoch))
        case(f"{api} with the epoch -2", send((0, 4, REJECT), ShareSessionEpoch=-2))
    case("acknowledgements at epoch 0 of an open one", m.fetch((0, 4, REJECT), ShareSessionEpoch=0))
    case("refused requests leave it and its locks", m.acknowledge((0, 0, ACCEPT)))
    case("opened again", m.fetch(ShareSessionEpoch=OPEN))
    case("opening again keeps the locks", m.acknowledge((1, 1, ACCEPT)))
    first, m.connection = m.connection, None
    case("acknowledgements on another connection", m.acknowledge((2, 2, ACCEPT)))
    m.hang_up()
    m.connection = first
    append(p, m.topic, 2)
    case("a fetch that names no partition", m.take(Topics=[]))
    append(p, m.topic, 1)
    forgotten = [{"TopicId": m.topic_id, "Partitions": [0]}]
    case("a fetch that forgets its partition", m.fetch(Topics=[], ForgottenTopicsData=forgotten))
    case("a fetch that names it again", m.take())
    case("closed with acknowledgements", m.acknowledge((3, 3, ACCEPT), ShareSessionEpoch=CLOSE))
    case("used after its end", m.fetch(ShareSessionEpoch=9))
    case("its end releases its records", m.take())
    case("closed by ShareFetch", m.fetch((4, 4, ACCEPT), ShareSessionEpoch=CLOSE))
    case("that end releases its records too", m.take())

    m = queue(p, "share-connection", 5)
    m.take()
    m.hang_up()
    case("the end of its connection releases its records", m.other("second").take())
    case("used after the end of its connection", m.fetch())


def too_many_sessions(p: Probe) -> None:
    m = queue(p, "share-crowd")
    empty: Message = {"Topics": [], "MaxWaitMs": 0, "ShareSessionEpoch": OPEN}
    opened: list[str] = []
    outcome = "NONE"
    while outcome == "NONE" and len(opened) <= SESSIONS_MAX:
        opened.append(f"member-{len(opened)}")
        outcome = m.fetch(MemberId=opened[-1], **empty)
    p.note("a share session: too many", outcome)
    p.note("a share session: opened again at the limit", m.fetch(MemberId=opened[0], **empty))
    for name in opened:
        m.acknowledge(MemberId=name, Topics=[], ShareSessionEpoch=CLOSE)
    p.note("a share session: after the others have ended", m.fetch(MemberId=opened[-1], **empty))


def fetches(p: Probe) -> None:
    m = queue(p, "share-fetches", 5, 5, 5, 5, 5, 5)

    def case(name: str, outcome: str) -> None:
        p.note(f"ShareFetch: {name}", outcome)

    case("MaxRecords inside a batch", m.take(MaxRecords=2))
    case("MaxRecords inside a batch, as a limit", m.take(MaxRecords=2, **EXACTLY))
    case("the rest of that batch", m.take(MaxRecords=2))
    case("MaxBytes below the size of a batch", m.take(MaxBytes=1))
    case("MaxRecords 0", m.fetch(MaxRecords=0))
    case("an unknown mode", m.other("e").fetch(MaxRecords=0, ShareAcquireMode=9))
    unknown = [{"TopicId": ABSENT_ID, "Partitions": [{"PartitionIndex": 0}]}]
    case("a topic that is not there", m.other("a").fetch(Topics=unknown))
    case("a partition that is not there", m.other("b").fetch(Topics=m.topics(partition=9)))
    case("a negative partition", m.other("c").fetch(Topics=m.topics(partition=-1)))
    case("a group that is not there", Member(p, "share-nobodys", m.topic).fetch())
    case("a group without a name", Member(p, "", m.topic).fetch())
    case("a member that has not joined", m.other("d").take(MaxRecords=1))
    for name in ("MaxWaitMs", "MinBytes", "MaxBytes", "MaxRecords"):
        case(f"a renewal with {name}", m.fetch((0, 4, RENEW), **RENEWING | {name: 1}))
    case("a renewal", m.fetch((0, 4, RENEW), **RENEWING))

    m = queue(p, "share-locks", 50, 50, 50, partition_max_record_locks="100")
    case("up to the limit of locks", m.take(**EXACTLY))
    case("at the limit of locks", m.other("second").fetch(**EXACTLY))
    m.acknowledge((0, 49, ACCEPT))
    case("below the limit of locks again", m.take(**EXACTLY))


BAD_RANGES: dict[str, list[Range]] = {
    "a range that ends before it begins": [(3, 2, REJECT)],
    "overlapping ranges": [(2, 4, REJECT), (3, 5, REJECT)],
    "ranges that share one offset": [(2, 3, REJECT), (3, 4, REJECT)],
    "descending ranges": [(4, 5, REJECT), (2, 3, REJECT)],
    "no types": [(2, 3)],
    "too few types": [(2, 4, REJECT, REJECT)],
    "too many types": [(2, 3, REJECT, REJECT, REJECT)],
    "an unknown type": [(2, 3, 5)],
    "a negative type": [(2, 3, -1)],
    "a renewal without IsRenewAck": [(2, 3, RENEW)],
    "negative offsets": [(-5, -3, REJECT)],
    "records of another member": [(10, 14, REJECT)],
    "own records and those of another member": [(2, 3, REJECT), (10, 11, REJECT)],
    "a range that reaches into those of another member": [(8, 11, REJECT)],
    "records that were never delivered": [(15, 16, REJECT)],
    "offsets beyond the end": [(100, 101, REJECT)],
    "a range up to the highest offset": [(2, (1 << 63) - 1, REJECT)],
    "a record that was accepted": [(1, 1, ACCEPT)],
}


def bad_acknowledgements(p: Probe) -> None:
    m = queue(p, "share-acks", 10, 5)
    second = m.other("second")
    m.take(MaxRecords=10)
    second.take(MaxRecords=5)
    m.acknowledge((1, 1, ACCEPT))
    for name, ranges in BAD_RANGES.items():
        p.note(f"ShareFetch: {name}", m.fetch(*ranges, MaxWaitMs=0))
    append(p, m.topic, 5)  # No member acquires these.
    for name, ranges in BAD_RANGES.items():
        p.note(f"ShareAcknowledge: {name}", m.acknowledge(*ranges))
    p.note("ShareAcknowledge: a renewal in version 1", m.acknowledge((2, 3, RENEW), version=1))
    unknown = [m.topics((2, 3, REJECT))[0] | {"TopicId": ABSENT_ID}]
    for name, topics in (
        ("a topic that is not there", unknown),
        ("a partition that is not there", m.topics((2, 3, REJECT), partition=9)),
        ("no topics", []),
    ):
        p.note(f"ShareAcknowledge: {name}", m.acknowledge(Topics=topics))
    progress(m, "ShareAcknowledge: refused requests finish nothing")
    p.note(
        "ShareAcknowledge: refused requests leave the locks",
        f"{m.acknowledge((0, 0, ACCEPT), (2, 9, ACCEPT))}; {second.acknowledge((10, 14, ACCEPT))}",
    )
    p.note("ShareAcknowledge: records below the start offset", m.acknowledge((0, 4, RELEASE)))
    progress(m, "ShareAcknowledge: the lag after all that")


def outcomes(p: Probe) -> None:
    m = queue(p, "share-outcomes", 5, delivery_count_limit="3")

    def case(name: str, outcome: str) -> None:
        p.note(f"acknowledgements: {name}", outcome)

    m.take()
    each = (0, 4, RELEASE, ACCEPT, REJECT, GAP, RENEW)
    case("one of each type", m.acknowledge(each, IsRenewAck=True))
    progress(m, "acknowledgements: the lag after one of each type")
    case("a record that was released", m.acknowledge((0, 0, ACCEPT)))
    case("IsRenewAck without a renewal", m.acknowledge((4, 4, ACCEPT), IsRenewAck=True))
    case("the second delivery", m.take())
    m.acknowledge((0, 0, RELEASE))
    case("the last delivery", m.take())
    case("the last delivery is released", m.fetch((0, 0, RELEASE)))
    progress(m, "acknowledgements: the lag after the last delivery")

    m = queue(p, "share-no-renewal", 5, renew_acknowledge_enable="false")
    m.take()
    case("a renewal that the group forbids", m.acknowledge((0, 4, RENEW), IsRenewAck=True))
    trim = [{"Name": m.topic, "Partitions": [{"PartitionIndex": 0, "Offset": 3}]}]
    p.leader("DeleteRecords", m.topic, Topics=trim, TimeoutMs=10_000)
    case("records that were deleted", m.acknowledge((0, 4, ACCEPT)))
    progress(m, "acknowledgements: the lag after a deletion")


def as_another_type(p: Probe, group: str, what: str, topic: str) -> None:
    """Sends the requests of share groups to a group of another type."""
    p.case(f"{what}, joined as a share group", Member(p, group, topic).beat())
    p.case(f"{what}, left as a share group", Member(p, group, topic).leave())
    p.case(f"{what}, described as a share group", describe(p, group))
    p.case(f"{what}, all share offsets described", offsets(p, group), "StartOffset")
    p.case(f"{what}, share offsets described", offsets(p, group, {topic: [0]}), "StartOffset")
    p.case(f"{what}, share offsets altered", alter(p, group, topic, (0, 0)))
    p.case(f"{what}, share offsets deleted", forget(p, group, topic))


def as_consumers(p: Probe, group: str, what: str, topic: str, member: str, epoch: int) -> None:
    """Sends the requests of consumer groups to a group of another type."""

    def case(name: str, api: str, *wanted: str, **request: Any) -> None:
        p.case(f"{what}, {name}", p.coordinator(api, group, **request), *wanted)

    p.note(f"{what}, listed", listed(p, group))
    case("DescribeGroups", "DescribeGroups", "GroupState", Groups=[group])
    case("DescribeGroups v5", "DescribeGroups", "GroupState", version=5, Groups=[group])
    case("ConsumerGroupDescribe", "ConsumerGroupDescribe", GroupIds=[group])
    named: Message = {"GroupId": group}
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}]
    who = named | {"MemberId": member}
    case("a commit by nobody", "OffsetCommit", Topics=topics, **named)
    case(
        "a commit by a member",
        "OffsetCommit",
        Topics=topics,
        GenerationIdOrMemberEpoch=epoch,
        **who,
    )
    asked = [named | {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]}]
    case("OffsetFetch", "OffsetFetch", "CommittedOffset", Groups=asked)
    case("OffsetDelete", "OffsetDelete", Topics=[{"Name": topic, "Partitions": [{}]}], **named)
    case("a classic heartbeat", "Heartbeat", GenerationId=epoch, **who)
    case("SyncGroup", "SyncGroup", GenerationId=epoch, **who)
    case("LeaveGroup", "LeaveGroup", Members=[{"MemberId": member}], **named)
    p.case(f"{what}, JoinGroup", bad_groups.join(p, group))
    p.case(f"{what}, ConsumerGroupHeartbeat", bad_groups.beat(p, group, "new", **bad_groups.JOINS))


def types_of_groups(p: Probe) -> None:
    m = queue(p, "share-types", 5)
    for name, filters in (
        ("by its type", {"TypesFilter": ["Share"]}),
        ("by other types", {"TypesFilter": ["classic", "consumer", "streams"]}),
        ("by its state", {"StatesFilter": ["stable"]}),
        ("by another state", {"StatesFilter": ["Empty"]}),
    ):
        p.note(f"a share group, listed {name}", listed(p, m.group, **filters))
    for what in ("a share group", "an empty share group"):
        as_consumers(p, m.group, what, m.topic, m.id, m.epoch)
        p.case(f"{what}, described", describe(p, m.group), "GroupState", "AssignorName")
        p.case(f"{what}, deleted", p.coordinator("DeleteGroups", m.group, GroupsNames=[m.group]))
        m.leave()
    p.note("a deleted share group, listed", listed(p, m.group))
    p.case("a deleted share group, described", describe(p, m.group))
    p.case("a deleted share group, all offsets", offsets(p, m.group), "StartOffset")
    progress(m, "a deleted share group, offsets")
    p.case("a deleted share group, JoinGroup", bad_groups.join(p, m.group))

    bad_groups.settle(p, "share-classic")
    as_another_type(p, "share-classic", "a classic group", m.topic)
    bad_groups.beat(p, "share-consumer", "member", **bad_groups.JOINS)
    as_another_type(p, "share-consumer", "a consumer group", m.topic)
    bad_groups.beat(p, "share-consumer", "member", -1)
    as_another_type(p, "share-consumer", "an empty consumer group", m.topic)
    topics = [{"Name": m.topic, "Partitions": [{"CommittedOffset": 1}]}]
    p.coordinator("OffsetCommit", "share-commits", GroupId="share-commits", Topics=topics)
    as_another_type(p, "share-commits", "a group that has only offsets", m.topic)


def administration(p: Probe) -> None:
    m = queue(p, "share-admin", 5, partitions=2)
    group, topic, other = m.group, m.topic, "share-unread"
    p.create(other)

    def described(name: str, of: str = group, topics: dict[str, list[int]] | None = None) -> None:
        p.case(f"DescribeShareGroupOffsets: {name}", offsets(p, of, topics), "StartOffset", "Lag")

    def altered(name: str, *starts: tuple[int, int], of: str = group, where: str = topic) -> None:
        p.case(f"AlterShareGroupOffsets: {name}", alter(p, of, where, *starts))

    def deleted(name: str, *topics: str, of: str = group) -> None:
        p.case(f"DeleteShareGroupOffsets: {name}", forget(p, of, *topics))

    described("before the first fetch")
    m.take()
    m.acknowledge((0, 1, ACCEPT), (3, 3, REJECT))
    progress(m, "DescribeShareGroupOffsets: after acknowledgements")
    described("no topics", topics={})
    described("a topic that is not there", topics={ABSENT: [0]})
    described("a topic that the group does not read", topics={other: [0]})
    described("a group that is not there", "share-nobodys")
    described("a partition of a group that is not there", "share-nobodys", {topic: [0]})
    described("a group without a name", "")
    p.case("ShareGroupDescribe: a group without a name", describe(p, ""))
    altered("a group with a member", (0, 0))
    deleted("a group with a member", topic)
    m.hang_up()  # Kafka forgets its cached queues only when their sessions end in this way.
    m.leave()

    altered("a group without a name", (0, 0), of="")
    altered("a topic that is not there", (0, 0), where=ABSENT)
    altered("a partition that is not there", (9, 0))
    altered("beyond the end", (0, 100))
    described("a start beyond the end", topics={topic: [0]})
    altered("back to finished records", (0, 1), (1, 0))
    described("after a change")
    again = m.other("again").join()
    p.note("ShareFetch: after a change of the start offset", again.take())
    again.hang_up()
    again.leave()
    altered("a group that is not there", (0, 2), of="share-made")
    p.note("AlterShareGroupOffsets: the group that it made", listed(p, "share-made"))
    described("a group that a change made", "share-made")

    deleted("a group without a name", topic, of="")
    deleted("a group that is not there", topic, of="share-nobodys")
    deleted("a topic that is not there", ABSENT)
    deleted("a topic that the group does not read", other)
    deleted("no topics")
    deleted("as it is", topic)
    deleted("once more", topic)
    described("after a deletion")
    described("a partition after a deletion", topics={topic: [0]})
    p.note("ShareFetch: after a deletion of the offsets", m.other("anew").join().take())


CONFIGS = {
    "share.auto.offset.reset": ("none", "EARLIEST", "by_duration:PT1H", "by_duration:1h"),
    "share.isolation.level": ("serializable", "READ_COMMITTED", "read_committed"),
    "share.record.lock.duration.ms": ("14999", "15000", "60000", "60001"),
    "share.delivery.count.limit": ("1", "2", "10", "11"),
    "share.partition.max.record.locks": ("99", "100", "4000", "4001"),
    "share.renew.acknowledge.enable": ("maybe", "FALSE"),
    "share.heartbeat.interval.ms": ("4999", "5000", "15000", "15001"),
    "share.session.timeout.ms": ("44999", "45000", "60000", "60001"),
    "streams.heartbeat.interval.ms": ("4999", "5000", "15000", "15001"),
    "streams.session.timeout.ms": ("44999", "45000", "60000", "60001"),
    "streams.num.standby.replicas": ("-1", "0", "2", "3"),
    "streams.initial.rebalance.delay.ms": ("-1", "0"),
}


def configs(p: Probe) -> None:
    resource = {"ResourceType": GROUP_RESOURCE, "ResourceName": "share-configs"}
    for name, values in CONFIGS.items():
        for value in values:
            change = resource | {"Configs": [{"Name": name, "Value": value}]}
            answer = p.broker(
                "IncrementalAlterConfigs", None, Resources=[change], ValidateOnly=True
            )
            p.case(f"IncrementalAlterConfigs: {name}={value}", answer)
    asked = [resource | {"ConfigurationKeys": list(CONFIGS)}]
    p.every("a group", "DescribeConfigs", None, {"Resources": asked})


def run(p: Probe) -> None:
    p.coordinator_of("share-any")
    p.led("__consumer_offsets")  # From here on every group has a coordinator.
    for part in (
        heartbeats,
        sessions,
        fetches,
        bad_acknowledgements,
        outcomes,
        types_of_groups,
        administration,
        configs,
        too_many_sessions,
    ):
        part(p)
