"""One cluster under question, and what it answered.

An outcome is one line that can be compared with another cluster's.
"""

import re
import struct
import time
import uuid
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

from harness.load import wait_until

from wire import peek
from wire.messages import ERRORS, LAYOUTS, Connection, Message, Versions

# What an element of an answer is called by.
LABELS = (
    "Name",
    "Topic",
    "TopicName",
    "TopicId",
    "ResourceName",
    "GroupId",
    "Key",
    "MemberId",
    "EntityName",
    "User",
    "Feature",
    "PartitionIndex",
    "PartitionId",
    "Partition",
    "Index",
    "BrokerId",
)
# Every cluster has its own; of these only whether they are there is compared.
OWN = (
    "ClientHost",
    "ControllerId",
    "FinalizedFeaturesEpoch",
    "LastCaughtUpTimestamp",
    "LastFetchTimestamp",
    "LastTimestamp",
    "Leader",
    "LeaderEpoch",
    "LogDir",
    "LogEndOffset",
    "MemberId",
    "PartitionSize",
    "Port",
    "ProducerId",
    "ReplicaDirectoryId",
    "TopicId",
    "TotalBytes",
    "UsableBytes",
)
UNORDERED = ("IsrNodes", "OfflineReplicas")
THERE = "there"  # Stands for an element of a list.
MORE_LABELS = ("NodeId", "ReplicaId", "ApiKey")  # Where every value is looked at.
HUNG_UP = "hangs up"
MOVED = (14, 15, 16)  # The coordinator loads, is not there, is another.


def subscription(*topics: str) -> bytes:
    """What a classic member of a consumer group says about itself."""
    return (
        struct.pack(">hi", 0, len(topics))
        + b"".join(peek.string(topic) for topic in topics)
        + struct.pack(">i", -1)
    )


def label(element: Message, more: Iterable[str] = ()) -> str:
    return next(
        (
            str(element[name])
            for name in (*LABELS, *more)
            if element.get(name) not in (None, "", uuid.UUID(int=0))
        ),
        "",
    )


def codes(answer: Message, wanted: Iterable[str] = (), path: str = "") -> list[tuple[str, str]]:
    """(path, what) for each error code and each field of `wanted`, in the order of their labels."""
    found = []
    for name, value in answer.items():
        if name == "ErrorCode":
            found.append((path, ERRORS.get(value, str(value))))
        elif name in wanted:
            found.append((f"{path}.{name}" if path else name, repr(value)))
        elif isinstance(value, dict):
            found += codes(value, wanted, path)
        elif isinstance(value, list):
            parts = [
                codes(each, wanted, "-".join(part for part in (path, label(each)) if part))
                for each in value
                if isinstance(each, dict)
            ]
            found += [pair for part in sorted(parts) for pair in part]
    return found


def batches(data: bytes) -> str:
    """Offset and checksum of each, which covers all but the leader's epoch."""
    found, at = [], 0
    while at + 21 <= len(data):
        base, size, _, _, crc = struct.unpack_from(">qiibI", data, at)
        found.append(f"{base}:{crc:08x}")
        at += 12 + size
    return " ".join(found) or "none"


def shown(name: str, value: Any, own: Iterable[str]) -> str:
    if value is None:
        return "null"
    if name == "ErrorCode":
        return ERRORS.get(value, str(value))
    if name in own:
        none = value in ("", uuid.UUID(int=0)) or (isinstance(value, int) and value < 0)
        return str(value) if none else "some"
    if name in UNORDERED:
        return str(sorted(value))
    if name == "Records":
        return batches(value)
    return value.hex() if isinstance(value, bytes) else str(value)


def values(answer: Message, own: Iterable[str], path: str = "") -> Iterator[tuple[str, str]]:
    """(path, value) for each field, however deep, but for messages: their words are free."""
    for name, value in answer.items():
        if name == "ErrorMessage":
            continue
        here = f"{path}.{name}" if path else name
        if isinstance(value, dict):
            yield from values(value, own, here)
        elif isinstance(value, list) and value and isinstance(value[0], dict):
            for at, each in enumerate(value):
                element = f"{here}.{label(each, MORE_LABELS) or at}"
                yield element, THERE
                yield from values(each, own, element)
        else:
            yield here, shown(name, value, own)


def spans(versions: list[int]) -> str:
    """`v1-3 v5` for versions in their order."""
    found: list[list[int]] = []
    for version in versions:
        if found and found[-1][-1] == version - 1:
            found[-1].append(version)
        else:
            found.append([version])
    return " ".join(f"v{run[0]}" + (f"-{run[-1]}" if run[1:] else "") for run in found)


class Probe:
    def __init__(self, bootstrap: str):
        self.bootstrap = bootstrap.split(",")
        self.connections: dict[str, Connection] = {}
        self.aliases: dict[str, str] = {}
        self.outcomes: dict[str, str] = {}
        # A new cluster answers before all of its brokers have registered.
        wait_until(
            lambda: len(self.brokers()["Brokers"]) >= len(self.bootstrap),
            60,
            f"{bootstrap} know each other",
        )
        about = self.brokers()
        self.nodes = {
            broker["NodeId"]: f"{broker['Host']}:{broker['Port']}" for broker in about["Brokers"]
        }
        self.cluster_id = self.alias(about["ClusterId"], "the cluster's id")
        served = self.ask("ApiVersions", None, 0)["ApiKeys"]
        self.served = {
            each["ApiKey"]: Versions(each["MinVersion"], each["MaxVersion"]) for each in served
        }
        # The versions in which every() asks; who compares two clusters keeps those of both.
        self.versions = {
            api: [
                version
                for version in range(layout.versions.first, layout.versions.last + 1)
                if version in self.served.get(layout.key, Versions(1, 0))
            ]
            for api, layout in LAYOUTS.items()
        }

    def brokers(self) -> Message:
        return self.ask("Metadata", None, Topics=[])

    def broker(self, api: str, node: int | None, version: int | None = None, **request: Any) -> Any:
        """What this broker answers, any if none is named; None if it hangs up."""
        address = self.nodes[node] if node is not None else self.bootstrap[0]
        try:
            if address not in self.connections:
                self.connections[address] = Connection(address)
            return self.connections[address].ask(api, version, **request)
        except OSError:
            if address in self.connections:
                self.connections.pop(address).close()
            return None

    def ask(
        self, api: str, node: int | None, version: int | None = None, **request: Any
    ) -> Message:
        """The same where there has to be an answer."""
        answer = self.broker(api, node, version, **request)
        if answer is None:
            raise RuntimeError(f"{api} has no answer: the broker hangs up")
        return answer

    def coordinator_of(self, group: str, key_type: int = 0) -> int:
        """With `key_type` 1 the name is a transactional id."""
        for _ in range(600):
            answer = self.ask("FindCoordinator", None, KeyType=key_type, CoordinatorKeys=[group])
            found = answer["Coordinators"][0]
            if found["ErrorCode"] == 0:
                return found["NodeId"]
            time.sleep(0.1)
        raise RuntimeError(f"nobody coordinates {group}")

    def coordinator(self, api: str, group: str, **request: Any) -> Any:
        """What the group's coordinator answers."""
        for _ in range(100):
            answer = self.broker(api, self.coordinator_of(group), **request)
            moved = [ERRORS[code] for code in MOVED]
            if answer is None or not any(what in moved for _, what in codes(answer)):
                return answer
            time.sleep(0.1)
        raise RuntimeError(f"nobody coordinates {group}")

    def topic(self, name: str, node: int | None = None) -> Message:
        topics = [{"Name": name}]
        return self.ask("Metadata", node, Topics=topics, AllowAutoTopicCreation=False)["Topics"][0]

    def leader_of(self, topic: str, partition: int = 0) -> int:
        for _ in range(100):
            for each in self.topic(topic)["Partitions"]:
                if each["PartitionIndex"] == partition and each["ErrorCode"] == 0:
                    return each["LeaderId"]
            time.sleep(0.1)
        raise RuntimeError(f"nobody leads {topic}-{partition}")

    def leader(self, api: str, topic: str, partition: int = 0, **request: Any) -> Any:
        """What the partition's leader answers."""
        return self.broker(api, self.leader_of(topic, partition), **request)

    def led(self, name: str) -> None:
        """Waits until every broker knows a leader of each of the topic's partitions."""

        def knows(node: int) -> bool:
            found = self.topic(name, node)
            return found["ErrorCode"] == 0 and all(
                each["ErrorCode"] == 0 and each["LeaderId"] >= 0 for each in found["Partitions"]
            )

        for node in self.nodes:
            wait_until(partial(knows, node), 10, f"broker {node} knows {name}")

    def create(
        self,
        name: str,
        partitions: int = 1,
        replicas: int = 1,
        assignments: Iterable[Iterable[int]] = (),
        **configs: str,
    ) -> uuid.UUID:
        """A topic that all brokers have heard of."""
        places = [
            {"PartitionIndex": i, "BrokerIds": list(each)} for i, each in enumerate(assignments)
        ]
        request = {
            "Name": name,
            "NumPartitions": -1 if places else partitions,
            "ReplicationFactor": -1 if places else replicas,
            "Assignments": places,
            "Configs": [
                {"Name": key.replace("_", "."), "Value": value} for key, value in configs.items()
            ],
        }
        made = self.ask("CreateTopics", None, Topics=[request])["Topics"][0]
        if made["ErrorCode"] != 0:
            raise RuntimeError(f"{name}: {made}")
        self.alias(str(made["TopicId"]), f"id of {name}")
        self.led(name)
        return made["TopicId"]

    def producer(self) -> int:
        """A new producer's id. The first one has to wait until there are any."""
        for _ in range(100):
            made = self.ask("InitProducerId", None, TransactionalId=None, TransactionTimeoutMs=1000)
            if made["ErrorCode"] == 0:
                return made["ProducerId"]
            time.sleep(0.1)
        raise RuntimeError("nobody gives ids to producers")

    def alias(self, real: str, name: str) -> str:
        """`name` stands for what every cluster makes up for itself."""
        self.aliases[real] = name
        return real

    def case(self, name: str, answer: Message | None, *wanted: str) -> None:
        """What became of the case: its error codes, and these fields."""
        if answer is None:
            self.note(name, HUNG_UP)
            return
        pairs = codes(answer, wanted)
        # The one code of all is all there is to say.
        text = ", ".join(f"{path} {what}" if path else what for path, what in pairs)
        self.note(name, text or "an answer without codes")

    def short(self, text: str) -> str:
        for real, short in self.aliases.items():
            text = text.replace(real, short)
        return text

    def note(self, name: str, text: str) -> None:
        if name in self.outcomes:
            raise ValueError(f"two cases are called {name}")
        self.outcomes[name] = self.short(text)

    def every(
        self,
        name: str,
        api: str,
        node: int | None,
        request: Message | Callable[[int], Message],
        own: Iterable[str] = (),
        since: int = 0,
        only: str = "",
    ) -> None:
        """Asks in every version from `since` on, and notes each value of the answers.

        A request may name things after its version, by `-v7`. `own`, `only`: see note_values().
        """
        answers = {
            version: self.broker(
                api, node, version, **(request(version) if callable(request) else request)
            )
            for version in self.versions[api]
            if version >= since
        }
        self.note_values(f"{api}, every version: {name}", answers, own, only)

    def note_values(
        self,
        name: str,
        answers: dict[int, Message | None],
        own: Iterable[str] = (),
        only: str = "",
    ) -> None:
        """One outcome for each path: its value, and in which versions where they differ.

        `own`: further fields of which only what is missing is compared. `only`: an expression that
        paths have to match.
        """
        found: dict[str, dict[str, list[int]]] = {}
        for version, answer in answers.items():
            pairs = [("", HUNG_UP)] if answer is None else values(answer, (*OWN, *own))
            for path, value in pairs:
                path, value = (
                    self.short(text).replace(f"-v{version}", "-v") for text in (path, value)
                )
                if answer is None or re.search(only, path):
                    found.setdefault(path, {}).setdefault(value, []).append(version)
        for path, by_value in found.items():
            text = ", ".join(
                value if versions == list(answers) else f"{spans(versions)} {value}"
                for value, versions in by_value.items()
            )
            self.note(f"{name}: {path}" if path else name, text)
