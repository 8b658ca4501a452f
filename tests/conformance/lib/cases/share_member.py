"""A member of a share group that sends its requests by hand, for `differential`."""

import uuid
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any

from harness.load import wait_until
from wire.messages import ERRORS, Connection, Message
from wire.probe import HUNG_UP, Probe

from cases.bad_data import batch, record

GROUP_RESOURCE = 32
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
OPEN, CLOSE = 0, -1  # The epochs that begin and end a session.
RENEWING: Message = {"IsRenewAck": True, "MaxWaitMs": 0, "MaxBytes": 0, "MaxRecords": 0}
Range = Sequence[int]  # The first offset, the last offset, and the types of acknowledgement.


def configure(p: Probe, group: str, configs: dict[str, str]) -> None:
    """Sets configs of a group, and waits until every broker reports them."""
    resource = {"ResourceType": GROUP_RESOURCE, "ResourceName": group}
    changes = [{"Name": name, "Value": value} for name, value in configs.items()]
    answer = p.ask("IncrementalAlterConfigs", None, Resources=[resource | {"Configs": changes}])
    if answer["Responses"][0]["ErrorCode"] != 0:
        raise RuntimeError(f"{group}: {answer}")

    def knows(node: int) -> bool:
        asked = [resource | {"ConfigurationKeys": list(configs)}]
        found = p.ask("DescribeConfigs", node, Resources=asked)["Results"][0]["Configs"]
        return {each["Name"]: each["Value"] for each in found} == configs

    for node in p.nodes:
        wait_until(partial(knows, node), 10, f"broker {node} knows the configs of {group}")


def append(p: Probe, topic: str, count: int, partition: int = 0) -> None:
    """Writes one batch of so many records."""
    data = [{"Index": partition, "Records": batch([record(at) for at in range(count)])}]
    request: Message = {"Acks": -1, "TopicData": [{"Name": topic, "PartitionData": data}]}

    def is_stored() -> bool:
        answer = p.leader("Produce", topic, partition, version=11, TimeoutMs=10_000, **request)
        return bool(answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == 0)

    wait_until(is_stored, 10, f"{topic} takes records")


def batches(ranges: Iterable[Range]) -> list[Message]:
    return [
        {"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types}
        for first, last, *types in ranges
    ]


def acquired(partition: Message) -> str:
    """`0-4 x2` for a second delivery. A broker may split a range anywhere, so ranges are joined."""
    runs: list[list[int]] = []
    for each in partition.get("AcquiredRecords", ()):
        if runs and runs[-1][1:] == [each["FirstOffset"] - 1, each["DeliveryCount"]]:
            runs[-1][1] = each["LastOffset"]
        else:
            runs.append([each["FirstOffset"], each["LastOffset"], each["DeliveryCount"]])
    return " and ".join(f"{first}-{last} x{count}" for first, last, count in runs)


def told(answer: Message | None, has_acknowledgements: bool = False) -> str:
    """What a client learns from a response to ShareFetch or ShareAcknowledge.

    A broker may leave out a partition that has nothing to report, so such a partition is not shown.
    """
    if answer is None:
        return HUNG_UP
    facts = []
    for topic in answer["Responses"]:
        for each in topic["Partitions"]:
            is_fetch = "AcquiredRecords" in each
            found = [acquired(each)]
            if each["ErrorCode"] or (has_acknowledgements and not is_fetch):
                found.append(ERRORS[each["ErrorCode"]])
            if is_fetch and (has_acknowledgements or each["AcknowledgeErrorCode"]):
                found.append(f"acknowledged {ERRORS[each['AcknowledgeErrorCode']]}")
            if any(found):
                facts.append(" ".join(filter(None, [f"{each['PartitionIndex']}:", *found])))
    return ", ".join([ERRORS[answer["ErrorCode"]], *sorted(facts)])


class Member:
    """It reads partition 0 of a topic, over a connection of its own."""

    def __init__(self, p: Probe, group: str, topic: str, name: str = "first") -> None:
        self.p = p
        self.group = group
        self.topic = topic
        self.topic_id: uuid.UUID = p.topic(topic)["TopicId"]
        self.id = name
        self.epoch = 0
        self.session = OPEN
        self.connection: Connection | None = None

    def beat(self, **more: Any) -> Message:
        request = {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch}
        if self.epoch == 0:
            request["SubscribedTopicNames"] = [self.topic]
        request |= more
        answer = self.p.coordinator("ShareGroupHeartbeat", str(request["GroupId"]), **request)
        if not more and answer["ErrorCode"] == 0:
            self.epoch = answer["MemberEpoch"]
        return answer

    def join(self) -> "Member":
        """Sends heartbeats until the member has partitions."""
        wait_until(
            lambda: (self.beat()["Assignment"] or {}).get("TopicPartitions"),
            30,
            f"a member of {self.group} has partitions",
        )
        return self

    def leave(self) -> Message:
        return self.beat(MemberEpoch=-1)

    def topics(self, *ranges: Range, partition: int = 0) -> list[Message]:
        partitions = [{"PartitionIndex": partition, "AcknowledgementBatches": batches(ranges)}]
        return [{"TopicId": self.topic_id, "Partitions": partitions}]

    def request(self, *ranges: Range) -> Message:
        who = {"GroupId": self.group, "MemberId": self.id, "ShareSessionEpoch": self.session}
        return who | {"Topics": self.topics(*ranges)}

    def send(self, api: str, request: Message) -> Message | None:
        """The session's epoch advances whenever the request as a whole succeeds."""
        if self.connection is None:
            self.connection = Connection(self.p.nodes[self.p.leader_of(self.topic)])
        try:
            answer = self.connection.ask(api, **request)
        except OSError:
            self.hang_up()
            return None
        if answer["ErrorCode"] == 0:
            self.session = request["ShareSessionEpoch"] + 1
        return answer

    def fetch(self, *ranges: Range, **more: Any) -> str:
        limits = {"MaxWaitMs": 300, "MaxBytes": 1 << 20, "MaxRecords": 500, "BatchSize": 500}
        return told(self.send("ShareFetch", self.request(*ranges) | limits | more), bool(ranges))

    def take(self, **more: Any) -> str:
        """Fetches until records arrive. A broker's first responses may be empty."""
        found: list[str] = []

        def has_records() -> bool:
            found[:] = [self.fetch(**more)]
            return " x" in found[0]

        try:
            wait_until(has_records, 5, "records arrive")
        except RuntimeError:
            pass  # The last response shows what came instead.
        return found[0]

    def acknowledge(self, *ranges: Range, **more: Any) -> str:
        return told(self.send("ShareAcknowledge", self.request(*ranges) | more), True)

    def hang_up(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def other(self, name: str) -> "Member":
        return Member(self.p, self.group, self.topic, name)


def queue(p: Probe, name: str, *counts: int, partitions: int = 1, **configs: str) -> Member:
    """A topic with batches of so many records, and a member of a group of the same name.

    Responses name the leader, so both systems have the topic on the same broker.
    """
    p.create(name, assignments=[[min(p.nodes)]] * partitions)
    for count in counts:
        append(p, name, count)
    named = {f"share.{key.replace('_', '.')}": value for key, value in configs.items()}
    configure(p, name, {"share.auto.offset.reset": "earliest"} | named)
    return Member(p, name, name).join()


def remove_members(p: Probe, kind: str, group: str, client: str | None = None) -> None:
    """Leaves a `Share` or `Streams` group in the name of killed members: a client's, or all."""
    for each in p.coordinator(f"{kind}GroupDescribe", group, GroupIds=[group])["Groups"][0][
        "Members"
    ]:
        if client in (None, each["ClientId"]):
            who = {"GroupId": group, "MemberId": each["MemberId"], "MemberEpoch": -1}
            p.coordinator(f"{kind}GroupHeartbeat", group, **who)
