"""What people report of brokers that speak Kafka's protocol: the smallest requests that show it."""

import gzip
import struct

from harness.load import wait_until
from wire.messages import Message
from wire.probe import Probe

from cases.bad_data import NOW, batch, record

TOPIC_TYPE, BROKER, LOGGERS, CLIENT_METRICS = 2, 4, 8, 16
SET = 0
MINUTE = 60_000
LONG_MOST = float(2**63 - 1)  # Kafka's own word for "no limit".


def produce(p: Probe, topic: str, records: bytes) -> Message | None:
    data = [{"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]
    return p.leader("Produce", topic, Acks=-1, TimeoutMs=5000, TopicData=data)


def offset_at(p: Probe, topic: str, time: int) -> Message | None:
    asked = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": time}]}]
    return p.leader("ListOffsets", topic, ReplicaId=-1, Topics=asked)


def times(p: Probe) -> None:
    """Headers that do not have the newest time of their records, as some clients write them."""
    first = NOW - 10 * MINUTE
    records = record(), record(1, later=9 * MINUTE)
    packed = (gzip.compress(b"".join(records), mtime=0),)
    for name, short, most in (
        ("no newest time", "none", -1),
        ("a newest time that is too low", "low", first),
    ):
        for codec, batches in (
            ("plain", batch(records, time=first, time_max=most)),
            ("gzip", batch(packed, count=2, last=1, attributes=1, time=first, time_max=most)),
        ):
            what, topic = f"a batch with {name}, {codec}", f"reported-{short}-{codec}"
            topic_id = p.create(topic)
            p.case(f"{what}: is written", produce(p, topic, batches))
            for asked, at in (("two minutes ago", NOW - 2 * MINUTE), ("the newest time", -3)):
                answer = offset_at(p, topic, at)
                p.case(f"{what}: the offset of {asked}", answer, "Offset")
            part = {"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1000}
            topics = [{"TopicId": topic_id, "Partitions": [part]}]
            found = p.leader("Fetch", topic, MaxWaitMs=10, MinBytes=1, Topics=topics)
            kept = found and found["Responses"][0]["Partitions"][0]["Records"]
            newest = struct.unpack_from(">q", kept, 35)[0] - first if kept else None
            p.note(f"{what}: the newest time in its header", f"{newest} ms after the oldest")


def topics(p: Probe) -> None:
    p.create("reported-trim")
    produce(p, "reported-trim", batch())

    def trim(topic: str, timeout: int) -> Message | None:
        asked = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}]
        return p.leader("DeleteRecords", topic, Topics=asked, TimeoutMs=timeout)

    p.case("DeleteRecords: no time to wait", trim("reported-trim", 0), "LowWatermark")
    p.create("reported-kept", cleanup_policy="")
    produce(p, "reported-kept", batch())
    p.case("DeleteRecords: a topic that keeps all", trim("reported-kept", 10000), "LowWatermark")

    p.create("reported-copies", min_insync_replicas="2")
    answer = produce(p, "reported-copies", batch())
    p.case("Produce: more replicas in sync are wanted than there are replicas", answer)

    def create(name: str, **configs: str) -> Message | None:
        words = [{"Name": key.replace("_", "."), "Value": each} for key, each in configs.items()]
        topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": 1, "Configs": words}
        return p.broker("CreateTopics", None, Topics=[topic])

    p.case("CreateTopics: tiered, without tiers", create("r-tiered", remote_storage_enable="true"))
    p.case("CreateTopics: the name of the cluster's metadata", create("__cluster_metadata"))

    name = "reported-deleted"
    p.create(name)
    p.ask("DeleteTopics", None, Topics=[{"Name": name}], TimeoutMs=10000)
    wait_until(lambda: p.topic(name)["ErrorCode"] != 0, 10, "a broker hears of a deleted topic")
    p.case(
        "Metadata: a topic that was just deleted, and is made again",
        p.broker("Metadata", None, Topics=[{"Name": name}]),
    )


def configs(p: Probe) -> None:
    for key, value in (
        ("num.io.threads", "16"),
        ("num.replica.fetchers", "2"),
        ("log.cleaner.threads", "2"),
        ("log.cleaner.backoff.ms", "10000"),
        ("background.threads", "12"),
        ("max.connections", "10000"),
        ("max.connections.per.ip", "10000"),
    ):
        words = [{"Name": key, "ConfigOperation": SET, "Value": value}]
        everywhere = [{"ResourceType": BROKER, "ResourceName": "", "Configs": words}]
        answer = p.broker("IncrementalAlterConfigs", None, Resources=everywhere)
        p.case(f"IncrementalAlterConfigs: all brokers, {key}", answer)

    for what, kind, name in (
        ("the loggers of a broker", LOGGERS, "1"),
        ("client metrics", CLIENT_METRICS, "reported"),
    ):
        asked = [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}]
        p.case(f"DescribeConfigs: {what}", p.broker("DescribeConfigs", 1, Resources=asked))
    asked = [{"ResourceType": TOPIC_TYPE, "ResourceName": "reported-trim", "ConfigurationKeys": []}]
    found = p.ask("DescribeConfigs", 1, Resources=asked)["Results"][0]["Configs"]
    p.note("DescribeConfigs: no keys named", "some" if found else "none")

    entry = {
        "Entity": [{"EntityType": "user", "EntityName": "reported-user"}],
        "Ops": [{"Key": "producer_byte_rate", "Value": LONG_MOST}],
    }
    answer = p.broker("AlterClientQuotas", None, Entries=[entry])
    p.note(
        "AlterClientQuotas: no limit",
        str(answer and [each["ErrorCode"] for each in answer["Entries"]]),
    )


def run(p: Probe) -> None:
    times(p)
    topics(p)
    configs(p)
