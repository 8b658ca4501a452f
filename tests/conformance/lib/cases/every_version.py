"""Ordinary requests, and some that go wrong, in every version: each value of their answers."""

import time
import uuid
from typing import Any

from wire.messages import LAYOUTS, Message
from wire.probe import Probe, subscription

from cases import bad_data

TOPIC, ABSENT, GROUP = "every-topic", "every-absent", "every-group"
CONSUMER = "consumer"
TOPIC_TYPE, BROKER = 2, 4
# Of a broker: what clients and tools decide by.
TOLD = (
    r"Configs\.(default\.replication\.factor|num\.partitions|auto\.create\.topics\.enable)\.Value"
)
# The original is usually started with this config set.
UNSET = r"^(?!.*min\.insync\.replicas\.(Value|ConfigSource))"


def about_records(p: Probe, topic_id: uuid.UUID) -> None:
    leader, other = 1, 2

    def named(name: str, key: str = "Name") -> Message:
        return {key: name, "TopicId": topic_id if name == TOPIC else uuid.UUID(int=5 << 64 | 5)}

    def produce(name: str) -> Message:
        part = {"Index": 0, "Records": bad_data.batch()}
        return {
            "Acks": -1,
            "TimeoutMs": 5000,
            "TopicData": [{**named(name), "PartitionData": [part]}],
        }

    p.every("as it is", "Produce", leader, produce(TOPIC))
    p.every("to a follower", "Produce", other, produce(TOPIC))
    p.every("a topic that is not there", "Produce", leader, produce(ABSENT))

    def fetch(name: str, offset: int = 0) -> Message:
        part = {"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}
        topics = [{**named(name, "Topic"), "Partitions": [part]}]
        return {"MaxWaitMs": 10, "MinBytes": 1, "Topics": topics}

    p.every("as it is", "Fetch", leader, fetch(TOPIC))
    p.every("beyond the end", "Fetch", leader, fetch(TOPIC, 1000))
    # Kafka's followers serve readers, so every other field follows from the code.
    p.every("from a follower", "Fetch", other, fetch(TOPIC), only="ErrorCode")
    p.every("a topic that is not there", "Fetch", leader, fetch(ABSENT))

    def offsets(name: str, time: int) -> Message:
        part = {"PartitionIndex": 0, "Timestamp": time}
        return {"ReplicaId": -1, "Topics": [{"Name": name, "Partitions": [part]}]}

    for what, moment in (
        ("the latest", -1),
        ("the earliest", -2),
        ("the newest time", -3),
        ("the earliest that is here", -4),
        ("the latest that is tiered", -5),
        ("a time", bad_data.NOW),
        ("a time to come", bad_data.NOW + 10**9),
    ):
        p.every(what, "ListOffsets", leader, offsets(TOPIC, moment))
    p.every("from a follower", "ListOffsets", other, offsets(TOPIC, -1))
    p.every("a topic that is not there", "ListOffsets", leader, offsets(ABSENT, -1))

    epoch = p.topic(TOPIC)["Partitions"][0]["LeaderEpoch"]

    def ends(epoch: int) -> Message:
        return {
            "Topics": [{"Topic": TOPIC, "Partitions": [{"Partition": 0, "LeaderEpoch": epoch}]}]
        }

    p.every("of this epoch", "OffsetForLeaderEpoch", leader, ends(epoch))
    p.every("of an epoch to come", "OffsetForLeaderEpoch", leader, ends(epoch + 9))
    p.every("from a follower", "OffsetForLeaderEpoch", other, ends(epoch))

    p.producer()
    p.every(
        "as it is", "InitProducerId", None, {"TransactionalId": None, "TransactionTimeoutMs": 60000}
    )
    p.every(
        "as it is",
        "DescribeProducers",
        leader,
        {"Topics": [{"Name": TOPIC, "PartitionIndexes": [0]}]},
    )
    trim = {"Topics": [{"Name": TOPIC, "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}]}
    p.every("as it is", "DeleteRecords", leader, {**trim, "TimeoutMs": 10000})
    p.every("from a follower", "DeleteRecords", other, {**trim, "TimeoutMs": 10000})


def about_topics(p: Probe) -> None:
    def created(version: int) -> Message:
        return {
            "Name": f"every-made-v{version}",
            "NumPartitions": 1,
            "ReplicationFactor": 1,
            "Configs": [{"Name": "retention.ms", "Value": "3600000"}],
        }

    told = r"^((?!Configs\.(?!retention\.ms)).)*$"  # The others are what DescribeConfigs says.
    p.every("as it is", "CreateTopics", None, lambda v: {"Topics": [created(v)]}, only=told)
    p.every("once more", "CreateTopics", None, lambda v: {"Topics": [created(v)]})
    counted = {"NumPartitions": -1, "ReplicationFactor": -1}
    p.every(
        "with the broker's counts",
        "CreateTopics",
        None,
        {"Topics": [{"Name": "every-counted", **counted}], "validateOnly": True},
        only=told,
    )
    for version in p.versions["CreateTopics"]:
        p.led(f"every-made-v{version}")
    p.every(
        "as it is",
        "CreatePartitions",
        None,
        lambda v: {
            "Topics": [{"Name": TOPIC, "Count": 4 + v, "Assignments": None}],
            "TimeoutMs": 10000,
        },
    )

    def deleted(name: str) -> Message:
        return {"TopicNames": [name], "Topics": [{"Name": name}], "TimeoutMs": 10000}

    # Each of these was made in the version above.
    p.every("as it is", "DeleteTopics", None, lambda v: deleted(f"every-made-v{v}"), since=2)
    p.every("a topic that is not there", "DeleteTopics", None, deleted(ABSENT))

    asked = {
        "Topics": [{"Name": TOPIC}],
        "IncludeTopicAuthorizedOperations": True,
        "IncludeClusterAuthorizedOperations": True,
    }
    p.every("a topic", "Metadata", None, asked, only=r"^((?!Partitions\.[3-9]).)*$")
    p.every("no topics", "Metadata", None, {"Topics": []}, since=1)
    absent = {"Topics": [{"Name": ABSENT}], "AllowAutoTopicCreation": False}
    p.every("a topic that is not there", "Metadata", None, absent, since=4)
    p.every(
        "as it is",
        "DescribeTopicPartitions",
        None,
        {"Topics": [{"Name": TOPIC}], "ResponsePartitionLimit": 3},
    )
    p.every(
        "a topic",
        "DescribeLogDirs",
        1,
        {"Topics": [{"Topic": TOPIC, "Partitions": [0]}]},
    )
    here = [{"Topic": TOPIC, "Partitions": [0]}]
    p.every("nothing to do", "ElectLeaders", None, {"TopicPartitions": here})
    moved = [{"Name": TOPIC, "Partitions": [{"PartitionIndex": 0, "Replicas": None}]}]
    p.every("nothing to end", "AlterPartitionReassignments", None, {"Topics": moved})
    p.every("nothing", "ListPartitionReassignments", None, {"Topics": None})


def about_configs(p: Probe) -> None:
    def described(kind: int, name: str) -> Message:
        resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}
        return {"Resources": [resource]}

    p.every("a topic", "DescribeConfigs", 1, described(TOPIC_TYPE, TOPIC), only=UNSET)
    p.every("a broker", "DescribeConfigs", 1, described(BROKER, "1"), only=TOLD)

    def changed(value: str) -> Message:
        config = {"Name": "retention.ms", "Value": value}
        resource = {"ResourceType": TOPIC_TYPE, "ResourceName": TOPIC, "Configs": [config]}
        return {"Resources": [resource]}

    p.every("a topic", "AlterConfigs", None, lambda v: changed(f"360000{v}"))
    p.every("a topic", "IncrementalAlterConfigs", None, lambda v: changed(f"720000{v}"))
    p.every("client metrics", "ListConfigResources", None, {"ResourceTypes": [16]})

    entity = [{"EntityType": "user", "EntityName": "every-user"}]
    ops = [{"Key": "producer_byte_rate", "Value": 1000.0}]
    p.every("a user", "AlterClientQuotas", None, {"Entries": [{"Entity": entity, "Ops": ops}]})
    asked = [{"EntityType": "user", "MatchType": 0, "Match": "every-user"}]
    p.every(
        "a user that is not there",
        "DescribeClientQuotas",
        None,
        {"Components": [{**asked[0], "Match": "every-other"}]},
    )


def about_cluster(p: Probe) -> None:
    software = {"ClientSoftwareName": "conformance", "ClientSoftwareVersion": "1"}
    known = "|".join(str(layout.key) for layout in LAYOUTS.values())
    p.every(
        "as it is",
        "ApiVersions",
        None,
        software,
        only=rf"^(ErrorCode|ThrottleTimeMs|ApiKeys\.({known})\.|\w+Features\.(group|metadata|share|streams|transaction)\.)",
    )
    p.every("software without a name", "ApiVersions", None, {}, since=3, only="^ErrorCode$")
    everything = {"IncludeClusterAuthorizedOperations": True}
    p.every("as it is", "DescribeCluster", None, everything)
    quorum = [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]
    p.every(
        "as it is",
        "DescribeQuorum",
        None,
        {"Topics": quorum},
        own=("HighWatermark", "LeaderId"),
        only=r"^((?!Listeners).)*$",
    )
    level = {"Feature": "group.version", "MaxVersionLevel": 1}
    p.every("a level that it has", "UpdateFeatures", None, {"FeatureUpdates": [level]})
    p.every("nobody", "DescribeUserScramCredentials", None, {"Users": [{"Name": "every-user"}]})
    p.every("no SASL", "SaslHandshake", None, {"Mechanism": "PLAIN"})

    acl = {"ResourceType": 2, "ResourceName": TOPIC, "Principal": "User:a", "Host": "*"}
    wanted = {"ResourceTypeFilter": 1, "ResourceNameFilter": None, "PatternTypeFilter": 1}
    wanted |= {"PrincipalFilter": None, "HostFilter": None, "Operation": 1, "PermissionType": 1}
    may = {"Operation": 3, "PermissionType": 3}
    p.every("no authorizer", "DescribeAcls", None, wanted)
    p.every("no authorizer", "CreateAcls", None, {"Creations": [{**acl, **may}]})
    p.every("no authorizer", "DeleteAcls", None, {"Filters": [wanted]})


def about_groups(p: Probe, topic_id: uuid.UUID) -> None:
    here = p.coordinator_of(GROUP)
    elsewhere = next(node for node in sorted(p.nodes) if node != here)
    finding = {"Key": GROUP, "CoordinatorKeys": [GROUP]}
    for _ in range(50):  # Asking for the first one makes their topic, where there are any.
        found = p.ask("FindCoordinator", None, KeyType=1, CoordinatorKeys=[GROUP])
        if found["Coordinators"][0]["ErrorCode"] == 0:
            break
        time.sleep(0.1)
    p.every("a group", "FindCoordinator", None, finding, own=("NodeId",))
    p.every(
        "a transaction",
        "FindCoordinator",
        None,
        {**finding, "KeyType": 1},
        own=("NodeId",),
        since=1,
    )

    part = {"PartitionIndex": 0, "CommittedOffset": 3, "CommittedMetadata": "so far"}
    topics = [{"Name": TOPIC, "TopicId": topic_id, "Partitions": [part]}]
    commit = {"GroupId": GROUP, "Topics": topics}
    asked = {"Name": TOPIC, "PartitionIndexes": [0, 1]}
    by_id = {**asked, "TopicId": topic_id}
    fetch = {
        "GroupId": GROUP,
        "Topics": [asked],
        "Groups": [{"GroupId": GROUP, "Topics": [by_id]}],
    }
    joining = {
        "GroupId": GROUP,
        "SessionTimeoutMs": 45000,
        "RebalanceTimeoutMs": 60000,
        "ProtocolType": CONSUMER,
        "Protocols": [{"Name": "range", "Metadata": subscription(TOPIC)}],
    }
    nobody = {"GroupId": GROUP, "GenerationId": 1, "MemberId": "nobody"}
    leaving = {**nobody, "Members": [{"MemberId": "nobody"}]}
    del leaving["GenerationId"]
    for what, node in (("as it is", here), ("of another than the coordinator", elsewhere)):
        p.every(what, "OffsetCommit", node, commit)
        p.every(what, "OffsetFetch", node, fetch)
        p.every(what, "DescribeGroups", node, {"Groups": [GROUP]})
        p.every(f"nobody, {what}", "SyncGroup", node, nobody)
        p.every(f"nobody, {what}", "Heartbeat", node, nobody)
        p.every(f"nobody, {what}", "LeaveGroup", node, leaving)
    p.every("of another than the coordinator", "JoinGroup", elsewhere, joining)

    p.every("a group", "ListGroups", here, {}, only=rf"Groups\.{GROUP}\.|^ErrorCode")
    forgetting = [{"Name": TOPIC, "Partitions": [{"PartitionIndex": 0}, {"PartitionIndex": 1}]}]
    p.every("as it is", "OffsetDelete", here, {"GroupId": GROUP, "Topics": forgetting})
    p.every("once, and then no more", "DeleteGroups", here, {"GroupsNames": [GROUP]})


def about_members(p: Probe) -> None:
    """One member joins a group and leaves it, in versions that go together."""
    group = "every-member"
    here = p.coordinator_of(group)
    apis = ("JoinGroup", "SyncGroup", "Heartbeat", "DescribeGroups", "ListGroups", "LeaveGroup")
    answers: dict[str, dict[int, Message | None]] = {api: {} for api in apis}

    def life(version: int) -> None:
        def ask(api: str, **request: Any) -> Message:
            at = min(version, p.versions[api][-1])
            answer = answers[api][at] = p.ask(api, here, at, **request)
            return answer

        joining: Message = {
            "GroupId": group,
            "SessionTimeoutMs": 45000,
            "RebalanceTimeoutMs": 60000,
            "ProtocolType": CONSUMER,
            "Protocols": [{"Name": "range", "Metadata": subscription(TOPIC)}],
        }
        joined = ask("JoinGroup", **joining)
        if joined["ErrorCode"] != 0:
            # From v4 on it has to come back with the id that it was given.
            joined = ask("JoinGroup", **joining, MemberId=joined["MemberId"])
        member = p.alias(joined["MemberId"], "the member")
        who: Message = {
            "GroupId": group,
            "GenerationId": joined["GenerationId"],
            "MemberId": member,
        }
        given = [{"MemberId": member, "Assignment": b"some"}]
        ask("SyncGroup", **who, ProtocolType=CONSUMER, ProtocolName="range", Assignments=given)
        ask("Heartbeat", **who)
        ask("DescribeGroups", Groups=[group], IncludeAuthorizedOperations=True)
        ask("ListGroups")
        ask("LeaveGroup", GroupId=group, MemberId=member, Members=[{"MemberId": member}])

    for version in p.versions["JoinGroup"]:
        life(version)
    for api, found in answers.items():
        only = rf"Groups\.{group}\." if api == "ListGroups" else ""
        p.note_values(f"{api}, every version: a member's life", found, ("GenerationId",), only)


def about_newer_members(p: Probe) -> None:
    group, member = "every-newer", str(uuid.UUID(int=21))
    here = p.coordinator_of(group)
    joining = {
        "GroupId": group,
        "MemberId": member,
        "RebalanceTimeoutMs": 60000,
        "SubscribedTopicNames": [TOPIC],
        "TopicPartitions": [],
    }
    p.every("joins", "ConsumerGroupHeartbeat", here, joining, own=("MemberEpoch",))
    asked = {"GroupIds": [group], "IncludeAuthorizedOperations": True}
    epochs = ("GroupEpoch", "AssignmentEpoch", "MemberEpoch")
    p.every("as it is", "ConsumerGroupDescribe", here, asked, own=epochs)
    leaving = {"GroupId": group, "MemberId": member, "MemberEpoch": -1}
    p.every("leaves, and once more", "ConsumerGroupHeartbeat", here, leaving)


def run(p: Probe) -> None:
    p.coordinator_of(GROUP)
    p.led("__consumer_offsets")  # From here on every group has a coordinator.
    topic_id = p.create(TOPIC, assignments=((1, 2, 3), (2, 3, 1), (3, 1, 2)))
    about_records(p, topic_id)
    about_topics(p)
    about_configs(p)
    about_cluster(p)
    about_groups(p, topic_id)
    about_members(p)
    about_newer_members(p)
