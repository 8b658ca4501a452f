"""Bad input for streams groups: heartbeats, topologies, commits, and groups of other types."""

from typing import Any

from harness.load import wait_until
from wire.messages import ERRORS, Message
from wire.probe import Probe

from cases import bad_groups, bad_shares, share_member

SOURCE, WIDER, ABSENT = "streams-source", "streams-wider", "streams-absent"
NO_TASKS: Message = {"ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": []}
NO_DELAY = {"streams.initial.rebalance.delay.ms": "0"}


def subtopology(*sources: str, name: str = "0", **more: Any) -> Message:
    return {"SubtopologyId": name, "SourceTopics": list(sources), **more}


def joining(group: str, *subtopologies: Message, member: str = "first", epoch: int = 0) -> Message:
    """`epoch` is that of the topology."""
    return NO_TASKS | {
        "GroupId": group,
        "MemberId": member,
        "RebalanceTimeoutMs": 60_000,
        "ProcessId": f"process-of-{member}",
        "ClientTags": [],
        "Topology": {"Epoch": epoch, "Subtopologies": list(subtopologies)},
    }


def beat(p: Probe, request: Message) -> Message:
    return p.coordinator("StreamsGroupHeartbeat", request["GroupId"], **request)


def describe(p: Probe, group: str) -> Message:
    return p.coordinator("StreamsGroupDescribe", group, GroupIds=[group])


def status(answer: Message) -> str:
    found = sorted(each["StatusCode"] for each in answer["Status"] or ())
    return f"{ERRORS[answer['ErrorCode']]}, status {found}"


class Member:
    """It reports as its own whatever it was last given."""

    def __init__(self, p: Probe, request: Message) -> None:
        self.p = p
        self.who: Message = {name: request[name] for name in ("GroupId", "MemberId")}
        self.epoch = 0
        self.tasks = dict(NO_TASKS)
        self.first = self.obey(beat(p, request))

    def obey(self, answer: Message) -> Message:
        if answer["ErrorCode"] == 0:
            self.epoch = answer["MemberEpoch"]
            if answer["ActiveTasks"] is not None:
                self.tasks = {name: answer[name] for name in NO_TASKS}
        return answer

    def send(self, **more: Any) -> Message:
        return beat(self.p, self.who | {"MemberEpoch": self.epoch} | self.tasks | more)

    def count(self, kind: str = "ActiveTasks") -> int:
        return sum(len(each["Partitions"]) for each in self.tasks[kind])

    def until(self, active: int) -> "Member":
        def has_them() -> bool:
            self.obey(self.send())
            return self.count() == active

        wait_until(has_them, 30, f"{self.who} has {active} active tasks")
        return self


def join(p: Probe, group: str, *subtopologies: Message) -> Member:
    share_member.configure(p, group, NO_DELAY)
    return Member(p, joining(group, *subtopologies))


def first_heartbeats(p: Probe) -> None:
    group = "streams-unmade"

    def case(name: str, **more: Any) -> None:
        request = joining(group, subtopology(SOURCE)) | more
        p.case(f"StreamsGroupHeartbeat: {name}", beat(p, request))

    def topology(name: str, *subtopologies: Message) -> None:
        case(name, Topology={"Subtopologies": list(subtopologies)})

    tasks = [{"SubtopologyId": "0", "Partitions": [0]}]
    case("a group without a name", GroupId="")
    case("a member without an id", MemberId="")
    case("a rack without a name", RackId="")
    case("an instance without a name", InstanceId="")
    case("joins without a time to rebalance", RebalanceTimeoutMs=-1)
    case("joins without a topology", Topology=None)
    for kind in NO_TASKS:
        case(f"joins with {kind}", **{kind: tasks})
        case(f"joins with null {kind}", **{kind: None})
    case("an epoch of a group that is not there", MemberEpoch=3, Topology=None)
    case("leaves a group that is not there", MemberEpoch=-1, Topology=None)
    case("leaves for a while without an instance", MemberEpoch=-2, Topology=None)
    case("the epoch -3", MemberEpoch=-3, Topology=None)
    topology("a pattern", subtopology(SourceTopicRegex=["streams-.*"]))
    topology("an internal topic of the broker", subtopology("__consumer_offsets"))
    topology("an invalid topic name", subtopology("a b"))
    changelog = [{"Name": "streams-log", "Partitions": 2}]
    topology("a changelog with a count", subtopology(SOURCE, StateChangelogTopics=changelog))
    unwritten = [{"Name": "streams-unwritten"}]
    topology(
        "a repartition topic that nothing writes", subtopology(RepartitionSourceTopics=unwritten)
    )
    p.case("StreamsGroupHeartbeat: refused requests create no group", describe(p, group))
    p.case("StreamsGroupDescribe: a group without a name", describe(p, ""))
    static = {"GroupId": "streams-static", "InstanceId": "instance", "MemberId": "first"}
    away = {"MemberEpoch": -2, "Topology": None}
    case("a static member", **static)
    case("an instance that is taken", **static | {"MemberId": "second"})
    case("leaves for another instance", **static | away | {"InstanceId": "other"})
    case("leaves for a while", **static | away)
    case("takes over an instance", **static | {"MemberId": "second"})
    case("leaves an instance that was taken over", **static | away)
    twice = [{"SubtopologyId": "0", "Partition": 0, "Offset": 1}] * 2
    case("the offset of a task twice", GroupId="streams-offsets", TaskOffsets=twice)
    case("task offsets", GroupId="streams-offsets", TaskOffsets=[], TaskEndOffsets=[])


def topologies(p: Probe) -> None:
    def case(name: str, group: str, *subtopologies: Message) -> Member:
        m = join(p, group, *subtopologies)
        p.note(f"a topology with {name}", status(m.first))
        return m

    m = case("a source that is not there", "streams-no-source", subtopology(ABSENT))
    p.case(
        "a topology with a source that is not there, described",
        describe(p, m.who["GroupId"]),
        "GroupState",
    )
    together = [{"SourceTopics": [0, 1]}]
    case(
        "unequal sources", "streams-unequal", subtopology(SOURCE, WIDER, CopartitionGroups=together)
    )
    wrong = subtopology(SOURCE, StateChangelogTopics=[{"Name": WIDER}])
    case("a changelog of another size", "streams-wrong-log", wrong)
    delayed = beat(p, joining("streams-delayed", subtopology(SOURCE)))
    p.note("StreamsGroupHeartbeat: the first member of a group", status(delayed))

    compact = [{"Key": "cleanup.policy", "Value": "compact"}]
    m = case(
        "internal topics",
        "streams-internal",
        subtopology(SOURCE, WIDER, RepartitionSinkTopics=["streams-moved"]),
        subtopology(
            name="1",
            RepartitionSourceTopics=[{"Name": "streams-moved"}],
            StateChangelogTopics=[{"Name": "streams-log", "TopicConfigs": compact}],
        ),
    )
    p.note("a topology with internal topics, later", status(m.until(6).send()))
    for name in ("streams-moved", "streams-log"):
        p.led(name)
        asked = [{"ResourceType": 2, "ResourceName": name, "ConfigurationKeys": ["cleanup.policy"]}]
        policy = p.ask("DescribeConfigs", None, Resources=asked)["Results"][0]["Configs"][0][
            "Value"
        ]
        p.note(f"the internal topic {name}", f"{len(p.topic(name)['Partitions'])}, {policy}")


def living(p: Probe) -> None:
    group = "streams-living"
    m = join(p, group, subtopology(SOURCE)).until(2)

    def case(name: str, answer: Message, *wanted: str) -> None:
        p.case(f"a living streams group: {name}", answer, *wanted)

    def with_tasks(name: str, partition: int) -> Message:
        return m.send(ActiveTasks=[{"SubtopologyId": name, "Partitions": [partition]}])

    case("nothing has changed", m.send(), "ActiveTasks", "Status", "HeartbeatIntervalMs")
    case("a member that nobody knows", m.send(MemberId="nobody"))
    case("leaves, being nobody", m.send(MemberId="nobody", MemberEpoch=-1))
    case("an epoch to come", m.send(MemberEpoch=m.epoch + 5))
    case("a topology after joining", m.send(Topology={"Subtopologies": [subtopology(SOURCE)]}))
    case("only some kinds of tasks", m.send(StandbyTasks=None))
    case("a task of an unknown subtopology", with_tasks("9", 0))
    case("a task of an unknown partition", with_tasks("0", 9))
    for name, source, epoch in (
        ("another topology", WIDER, 0),
        ("another topology of a later epoch", WIDER, 1),
        ("the same topology of a later epoch", SOURCE, 1),
    ):
        case(
            f"joined with {name}",
            beat(p, joining(group, subtopology(source), member="new", epoch=epoch)),
        )

    topics = [{"Name": SOURCE, "Partitions": [{"CommittedOffset": 1}]}]
    for name, who, epoch in (
        ("with an epoch to come", "first", m.epoch + 1),
        ("with an epoch that is over", "first", 0),
        ("by a member that nobody knows", "nobody", m.epoch),
    ):
        request: Message = {"GroupId": group, "MemberId": who, "GenerationIdOrMemberEpoch": epoch}
        case(f"a commit {name}", p.coordinator("OffsetCommit", group, Topics=topics, **request))

    second = Member(p, joining(group, subtopology(SOURCE), member="second"))
    m.until(1)
    second.obey(second.send())
    p.note("a living streams group: tasks before the owner has revoked", str(second.count()))
    m.obey(m.send())
    second.until(1)
    case("two members", describe(p, group), "GroupState")
    p.note("a living streams group: a shutdown", status(second.send(ShutdownApplication=True)))
    p.note("a living streams group: after a shutdown", status(m.send()))
    case("leaves", second.send(MemberEpoch=-1), "MemberEpoch")


def types_of_groups(p: Probe) -> None:
    group = "streams-types"
    m = join(p, group, subtopology(SOURCE)).until(2)
    p.note(
        "a streams group, listed by its type", bad_shares.listed(p, group, TypesFilter=["streams"])
    )
    bad_shares.as_another_type(p, group, "a streams group", SOURCE)
    bad_shares.as_consumers(p, group, "a streams group", SOURCE, "first", m.epoch)
    p.case("a streams group, deleted", p.coordinator("DeleteGroups", group, GroupsNames=[group]))
    m.send(MemberEpoch=-1)
    p.case("an empty streams group, described", describe(p, group), "GroupState")
    bad_shares.as_consumers(p, group, "an empty streams group", SOURCE, "first", m.epoch)
    p.note("an empty streams group, listed after all that", bad_shares.listed(p, group))

    def as_streams(what: str, other: str) -> None:
        p.case(f"{what}, described as a streams group", describe(p, other))
        p.case(f"{what}, joined as a streams group", beat(p, joining(other, subtopology(SOURCE))))

    bad_groups.settle(p, "streams-classic")
    as_streams("a classic group", "streams-classic")
    bad_groups.beat(p, "streams-consumer", "member", **bad_groups.JOINS)
    as_streams("a consumer group", "streams-consumer")
    bad_groups.beat(p, "streams-consumer", "member", -1)
    as_streams("an empty consumer group", "streams-consumer")
    share_member.Member(p, "streams-share", SOURCE).beat()
    as_streams("a share group", "streams-share")
    group = "streams-commits"
    topics = [{"Name": SOURCE, "Partitions": [{"CommittedOffset": 1}]}]
    p.coordinator("OffsetCommit", group, GroupId=group, Topics=topics)
    as_streams("a group that has only offsets", group)
    kept = p.coordinator("OffsetFetch", group, Groups=[{"GroupId": group, "Topics": None}])
    p.case("a group that became a streams group, its offsets", kept, "CommittedOffset")


def run(p: Probe) -> None:
    p.coordinator_of("streams-any")
    p.led("__consumer_offsets")  # From here on every group has a coordinator.
    p.create(SOURCE, partitions=2)
    p.create(WIDER, partitions=3)
    for part in (first_heartbeats, topologies, living, types_of_groups):
        part(p)
