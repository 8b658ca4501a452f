"""Ordinary requests of share groups and streams groups in every version: each value."""

from wire.messages import Message
from wire.probe import Probe

from cases import bad_streams
from cases.share_member import ACCEPT, CLOSE, OPEN, Member, append, configure, queue

EPOCHS = ("GroupEpoch", "AssignmentEpoch", "MemberEpoch")
# Kafka sends 0 where it names no leader, and Taffrail -1. One case is enough to show that.
NO_LEADER = r"^(?!.*CurrentLeader)"
# Kafka reports the size of an internal topic only after some later change of the group.
NO_SIZE = r"^(?!.*changelog\.Partitions)"


def another(p: Probe, node: int) -> list[int]:
    """One other broker, if there is one."""
    return sorted(p.nodes.keys() - {node})[:1]


def places(p: Probe, group: str) -> list[tuple[str, int]]:
    here = p.coordinator_of(group)
    wrong = [("of another than the coordinator", node) for node in another(p, here)]
    return [*wrong, ("as it is", here)]


def about_records(p: Probe, m: Member) -> None:
    leader = p.leader_of(m.topic)
    limits = {"MaxWaitMs": 5000, "MinBytes": 1, "MaxRecords": 5, "BatchSize": 5}
    answers: dict[str, dict[int, Message | None]] = {}

    def ask(name: str, api: str, node: int, version: int, request: Message) -> None:
        title = f"{api}, every version: {name}"
        answers.setdefault(title, {})[version] = p.broker(api, node, version, **request)

    for number, version in enumerate(p.versions["ShareFetch"]):
        append(p, m.topic, 5)
        first, who = 5 * number, m.other(f"reader-v{version}")
        ask("as it is", "ShareFetch", leader, version, who.request() | limits)
        request = who.request((first, first, ACCEPT)) | limits | {"MaxWaitMs": 0}
        ask(
            "with acknowledgements",
            "ShareFetch",
            leader,
            version,
            request | {"ShareSessionEpoch": 1},
        )
        request = who.request((first + 1, first + 4, ACCEPT)) | {"ShareSessionEpoch": CLOSE}
        ask("as it is", "ShareAcknowledge", leader, version, request)
        request = who.request() | limits | {"ShareSessionEpoch": OPEN, "MaxWaitMs": 100}
        for node in another(p, leader):
            ask("from another than the leader", "ShareFetch", node, version, request)
    for title, found in answers.items():
        shows_leader = title.startswith("ShareAcknowledge") or "another" in title
        p.note_values(title, found, ("LeaderId",), "" if shows_leader else NO_LEADER)


def about_share_groups(p: Probe) -> None:
    m = queue(p, "every-share")
    about_records(p, m)
    group = m.group
    who: Message = {"GroupId": group, "MemberId": m.id}
    beat = who | {"MemberEpoch": m.epoch, "RackId": "rack", "SubscribedTopicNames": [m.topic]}
    described = {"GroupIds": [group], "IncludeAuthorizedOperations": True}
    starts = [{"TopicName": m.topic, "Partitions": [{"StartOffset": 3}]}]
    for what, node in places(p, group):
        p.every(what, "ShareGroupHeartbeat", node, beat, own=EPOCHS)
        p.every(what, "ShareGroupDescribe", node, described, own=EPOCHS)
        p.every(f"leaves, {what}", "ShareGroupHeartbeat", node, who | {"MemberEpoch": -1})
        p.every(what, "AlterShareGroupOffsets", node, {"GroupId": group, "Topics": starts})
        asked = {"Groups": [{"GroupId": group, "Topics": None}]}
        p.every(what, "DescribeShareGroupOffsets", node, asked)
        named = [{"TopicName": m.topic}]
        p.every(what, "DeleteShareGroupOffsets", node, {"GroupId": group, "Topics": named})


def about_streams_groups(p: Probe) -> None:
    group = topic = "every-streams"
    p.create(topic)
    p.create(f"{group}-changelog")
    logs = [{"Name": f"{group}-changelog", "TopicConfigs": [{"Key": "retention.ms", "Value": "1"}]}]
    joining = bad_streams.joining(group, bad_streams.subtopology(topic, StateChangelogTopics=logs))
    joining |= {"UserEndpoint": {"Host": "host", "Port": 80}, "RackId": "rack"}
    joining |= {"ClientTags": [{"Key": "zone", "Value": "a"}], "EndpointInformationEpoch": -1}
    joining |= {"TaskOffsets": [{"SubtopologyId": "0", "Partition": 0, "Offset": 7}]}
    configure(p, group, bad_streams.NO_DELAY)
    described = {"GroupIds": [group], "IncludeAuthorizedOperations": True}
    described |= {"IncludeTopologyDescription": True}
    leaving = {"GroupId": group, "MemberId": joining["MemberId"], "MemberEpoch": -1}
    own = (*EPOCHS, "EndpointInformationEpoch")
    for what, node in places(p, group):
        p.every(f"joins, {what}", "StreamsGroupHeartbeat", node, joining, own=own)
        p.every(what, "StreamsGroupDescribe", node, described, own=own, only=NO_SIZE)
        p.every(f"leaves, {what}", "StreamsGroupHeartbeat", node, leaving)


def run(p: Probe) -> None:
    p.coordinator_of("every-share")
    p.led("__consumer_offsets")  # From here on every group has a coordinator.
    about_share_groups(p)
    about_streams_groups(p)
