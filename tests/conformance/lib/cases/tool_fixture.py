"""The broker on which command lines are tried: what it holds before each, and what it holds after.

Everything here is done by requests of its own, so that neither tool judges its own effect.
"""

import hashlib
import json
import os
import struct
import subprocess
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from harness.load import wait_until
from harness.ports import free_port
from wire import peek
from wire.messages import Message
from wire.probe import Probe

from cases.bad_data import batch, varint
from cases.transactions import Producer, errors

NODE = """
[node]
id = 1
data = "{directory}/data"
shards = 1
[cluster]
seeds = ["127.0.0.1:{internal}"]
[internal]
bind = "127.0.0.1:{internal}"
[listen.PLAINTEXT]
bind = "127.0.0.1:{port}"
[listen.SASL_PLAINTEXT]
bind = "127.0.0.1:{login}"
[security]
super_users = ["User:ANONYMOUS", "User:admin"]
users_file = "users"
[tokens]
key_file = "token.key"
[groups]
partitions = 2
first_wait_ms = 1
# The member of the group "modern" is silent during a case, however slow the machine is.
consumer_session_ms = 1800000
[transactions]
partitions = 1
"""
LOGIN = """
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="admin" password="admin-password";
"""
NEW_YEAR = 1_704_067_200_000  # 2024-01-01T00:00:00Z. The records of a partition are an hour apart.
TOPIC, BROKER, GROUP = 2, 4, 32  # Kinds of things that have configs.
# These outlive every case: groups with members, and the topics that they need.
LASTING = {"still", "live", "modern", "workers", "__consumer_offsets", "__transaction_state"}

Record = tuple[bytes | None, bytes | None, Sequence[tuple[bytes, bytes | None]]]
RECORDS: dict[tuple[str, int], list[Record]] = {
    ("orders", 0): [(b"a", b"order-%d" % n, ()) for n in range(4)],
    ("orders", 1): [(b"b", b"order-%d" % n, ()) for n in range(4, 7)],
    ("events", 0): [
        (b"k1", b"one", ((b"trace", b"abc"), (b"empty", None))),
        (None, b"two", ()),
        (b"", "drei größer".encode(), ()),
        (b"k4", None, ()),
        (b"k5", b'{"n": 5}', ()),
    ],
    ("numbers", 0): [
        (struct.pack(">i", -7), struct.pack(">q", 42), ((b"n", struct.pack(">h", 3)),)),
        (struct.pack(">f", 0.1), struct.pack(">d", 1.5e10), ()),
        (b"four", b"short", ()),
        (b"\0\0\0\1", struct.pack(">d", 75), ()),
    ],
    ("stamped", 0): [(None, b"late", ())],
}
TOPICS: dict[str, tuple[int, dict[str, str]]] = {
    "orders": (3, {"retention.ms": "-1"}),
    "events": (1, {"retention.ms": "-1"}),
    "numbers": (1, {"retention.ms": "-1"}),
    "stamped": (1, {"message.timestamp.type": "LogAppendTime"}),
    "users": (2, {"cleanup.policy": "compact", "min.insync.replicas": "2"}),
    "inbox": (1, {}),
    "wide": (12, {}),
    "txn": (1, {}),
}
OFFSETS = {
    "billing": {("orders", 0): 2, ("orders", 1): 1, ("events", 0): 3},
    "audit": {("events", 0): 5},
    "a, b": {("events", 0): 1},
}
QUOTAS: list[tuple[dict[str, str | None], float]] = [
    ({"client-id": "app"}, 1024),
    ({"user": "alice"}, 2e7),
    ({"user": "alice", "client-id": "app"}, 4096),
    ({"user": None, "client-id": "app"}, 512),
]
ACL_FIELDS = "ResourceType ResourceName ResourcePatternType Principal Host Operation PermissionType"
ACLS = [
    (2, "orders", 3, "User:alice", "*", 3, 3),  # Allows Read on the topic.
    (2, "orders", 3, "User:bob", "10.0.0.1", 4, 2),  # Denies Write.
    (2, "ord", 4, "User:bob", "*", 8, 3),  # Allows Describe on a prefix.
    (3, "billing", 3, "User:alice", "*", 3, 3),  # Allows Read on the group.
]
EVERY_ACL = {
    "ResourceTypeFilter": 1,
    "ResourceNameFilter": None,
    "PatternTypeFilter": 1,
    "PrincipalFilter": None,
    "HostFilter": None,
    "Operation": 1,
    "PermissionType": 1,
}


def encoded(offset: int, record: Record) -> bytes:
    def sized(data: bytes | None) -> bytes:
        return varint(-1) if data is None else varint(len(data)) + data

    key, value, headers = record
    body = b"\0" + varint(offset * 3_600_000) + varint(offset) + sized(key) + sized(value)
    body += varint(len(headers)) + b"".join(sized(name) + sized(text) for name, text in headers)
    return varint(len(body)) + body


class Fixture:
    def __init__(self, binary: str, directory: str, port: int, internal: int) -> None:
        self.binary = binary
        self.address = f"127.0.0.1:{port}"
        config = os.path.join(directory, "node.toml")
        login = free_port()
        with open(config, "w") as file:
            file.write(NODE.format(directory=directory, port=port, internal=internal, login=login))
        Path(directory, "users").write_text("admin=admin-password\n")
        Path(directory, "token.key").write_text("the key of this broker's delegation tokens\n")
        Path(directory, "login").write_text(LOGIN)
        # The options of a tool that logs in.
        self.login = ["--bootstrap-server", f"127.0.0.1:{login}"]
        self.login += ["--command-config", os.path.join(directory, "login")]
        with open(os.path.join(directory, "log"), "wb") as log:
            self.broker = subprocess.Popen(
                [binary, "serve", "--config", config, "--stop-with-input"],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
            )
        self.epoch = 0  # The epoch of the member of the group "modern".

    def stop(self) -> None:
        self.broker.communicate(timeout=30)

    def start(self) -> None:
        self.taffrail("cluster", "health", "--exit-when-healthy")
        self.probe = Probe(self.address)
        self.still = self.probe.create("still", 2)
        self.join("live", "consumer", "host-1")
        self.join("workers", "connect", None)
        self.beat(RebalanceTimeoutMs=60_000, TopicPartitions=[])
        self.reset()
        create = "--create --max-life-time-period -1 --renewer-principal User:carol".split()
        command = [self.binary, "kafka-delegation-tokens", *self.login, *create]
        self.hmac = subprocess.check_output(command, text=True).splitlines()[-1].split()[1]

    def taffrail(self, *words: str) -> str:
        command = [self.binary, "-b", self.address, *words]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def ask(self, api: str, **request: Any) -> Message:
        group = request.get("GroupId")
        answer = (
            self.probe.coordinator(api, group, **request)
            if group
            else self.probe.ask(api, None, **request)
        )
        if errors(answer):
            raise RuntimeError(f"{api} {request}: {answer}")
        return answer

    def join(self, group: str, protocol: str, instance: str | None) -> None:
        topics = struct.pack(">hi", 0, 1) + peek.string("still")
        who = {"GroupId": group, "GroupInstanceId": instance, "ProtocolType": protocol}
        request = who | {
            "SessionTimeoutMs": 1_800_000,
            "RebalanceTimeoutMs": 60_000,
            "Protocols": [{"Name": "range", "Metadata": topics + struct.pack(">i", -1)}],
        }
        joined = self.probe.coordinator("JoinGroup", group, **request)
        if errors(joined):
            joined = self.ask("JoinGroup", MemberId=joined["MemberId"], **request)
        share = topics + struct.pack(">iiii", 2, 0, 1, -1)
        self.ask(
            "SyncGroup",
            GenerationId=joined["GenerationId"],
            MemberId=joined["MemberId"],
            ProtocolName="range",
            Assignments=[{"MemberId": joined["MemberId"], "Assignment": share}],
            **who,
        )

    def beat(self, **more: Any) -> None:
        """Keeps the member of the newer protocol alive."""
        owned = [{"TopicId": self.still, "Partitions": [0, 1]}]
        request = {"TopicPartitions": owned, "RebalanceTimeoutMs": -1} | more
        self.epoch = self.ask(
            "ConsumerGroupHeartbeat",
            GroupId="modern",
            MemberId="modern-member",
            MemberEpoch=self.epoch,
            SubscribedTopicNames=["still"],
            **request,
        )["MemberEpoch"]

    def topics(self) -> list[Message]:
        return self.probe.ask("Metadata", None, Topics=None)["Topics"]

    def groups(self) -> list[str]:
        return sorted(each["GroupId"] for each in self.ask("ListGroups")["Groups"])

    def configs(self) -> dict[tuple[int, str], dict[str, str]]:
        listed = self.ask("ListConfigResources", ResourceTypes=[TOPIC, BROKER, GROUP])
        named = [*listed["ConfigResources"], {"ResourceType": BROKER, "ResourceName": ""}]
        asked = [each | {"ConfigurationKeys": None} for each in named]
        found = {}
        for result in self.ask("DescribeConfigs", Resources=asked)["Results"]:
            kind, name = result["ResourceType"], result["ResourceName"]
            own = {TOPIC: 1, BROKER: 2 if name else 3, GROUP: 8}[kind]
            configs = result["Configs"]
            found[kind, name] = {c["Name"]: c["Value"] for c in configs if c["ConfigSource"] == own}
        return found

    def set_configs(self, kind: int, name: str, configs: dict[str, str | None]) -> None:
        changes = [
            {"Name": key, "ConfigOperation": int(value is None), "Value": value}
            for key, value in configs.items()
        ]
        resource = {"ResourceType": kind, "ResourceName": name, "Configs": changes}
        self.ask("IncrementalAlterConfigs", Resources=[resource])

    def quotas(self) -> list[Message]:
        return self.ask("DescribeClientQuotas", Components=[], Strict=False)["Entries"]

    def acls(self) -> list[str]:
        return sorted(
            str((each["ResourceType"], each["ResourceName"], each["PatternType"], acl))
            for each in self.ask("DescribeAcls", **EVERY_ACL)["Resources"]
            for acl in each["Acls"]
        )

    def credentials(self) -> list[tuple[str, int, int]]:
        return sorted(
            (user["User"], each["Mechanism"], each["Iterations"])
            for user in self.ask("DescribeUserScramCredentials", Users=None)["Results"]
            for each in user["CredentialInfos"]
        )

    def clear(self) -> None:
        self.ask("DeleteAcls", Filters=[EVERY_ACL])
        for name, mechanism, _ in self.credentials():
            self.ask(
                "AlterUserScramCredentials", Deletions=[{"Name": name, "Mechanism": mechanism}]
            )
        if groups := [name for name in self.groups() if name not in LASTING]:
            # A static member outlives its process.
            for group in self.probe.ask("DescribeGroups", None, Groups=groups)["Groups"]:
                for member in group["Members"]:
                    who = {key: member[key] for key in ("MemberId", "GroupInstanceId")}
                    self.ask("LeaveGroup", GroupId=group["GroupId"], Members=[who])
            self.ask("DeleteGroups", GroupsNames=groups)
        for (kind, name), configs in self.configs().items():
            if kind != TOPIC and configs:
                self.set_configs(kind, name, dict.fromkeys(configs))
        for entry in self.quotas():
            removals = [{"Key": each["Key"], "Remove": True} for each in entry["Values"]]
            self.ask("AlterClientQuotas", Entries=[{"Entity": entry["Entity"], "Ops": removals}])
        if topics := [{"Name": t["Name"]} for t in self.topics() if t["Name"] not in LASTING]:
            self.ask("DeleteTopics", Topics=topics, TimeoutMs=30_000)
        wait_until(lambda: {t["Name"] for t in self.topics()} <= LASTING, 30, "topics are deleted")

    def reset(self) -> None:
        """Brings the broker to the state in which every case begins."""
        self.clear()
        new = [
            {
                "Name": name,
                "NumPartitions": partitions,
                "ReplicationFactor": 1,
                "Configs": [{"Name": key, "Value": value} for key, value in configs.items()],
            }
            for name, (partitions, configs) in TOPICS.items()
        ]
        self.ask("CreateTopics", Topics=new)
        for name, (partitions, _) in TOPICS.items():
            for partition in range(partitions):
                self.end(name, partition)
        for (topic, partition), records in RECORDS.items():
            last = NEW_YEAR + (len(records) - 1) * 3_600_000
            data = batch(
                [encoded(*each) for each in enumerate(records)], time=NEW_YEAR, time_max=last
            )
            written = {"Name": topic, "PartitionData": [{"Index": partition, "Records": data}]}
            self.ask("Produce", Acks=-1, TimeoutMs=30_000, TopicData=[written])
        for commit in (False, True):
            producer = Producer(self.probe, "writer", "txn")
            producer.init()
            producer.produce()
            producer.end(commit)
        wait_until(lambda: self.end("txn") == 4, 30, "marks")
        for group, offsets in OFFSETS.items():
            for (topic, partition), offset in offsets.items():
                at = {"PartitionIndex": partition, "CommittedOffset": offset}
                topics = [{"Name": topic, "Partitions": [at | {"CommittedLeaderEpoch": 1}]}]
                self.ask("OffsetCommit", GroupId=group, Topics=topics)
        for entity, rate in QUOTAS:
            parts = [{"EntityType": kind, "EntityName": name} for kind, name in entity.items()]
            change = {"Entity": parts, "Ops": [{"Key": "producer_byte_rate", "Value": rate}]}
            self.ask("AlterClientQuotas", Entries=[change])
        acls = [dict(zip(ACL_FIELDS.split(), acl, strict=True)) for acl in ACLS]
        self.ask("CreateAcls", Creations=acls)
        salted = hashlib.pbkdf2_hmac("sha256", b"secret", b"salt", 4096)
        alice = {"Name": "alice", "Mechanism": 1, "Iterations": 4096, "Salt": b"salt"}
        self.ask("AlterUserScramCredentials", Upsertions=[alice | {"SaltedPassword": salted}])
        self.set_configs(BROKER, "1", {"log.cleaner.backoff.ms": "20000"})
        self.set_configs(GROUP, "billing", {"consumer.session.timeout.ms": "50000"})
        self.fresh: dict[str, object] = {}
        self.fresh = self.state()

    def end(self, topic: str, partition: int = 0) -> int:
        asked = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": -1}]}]
        ask = partial(self.probe.ask, "ListOffsets", None, ReplicaId=-1, Topics=asked)
        wait_until(lambda: not errors(ask()), 30, f"{topic}-{partition} has a leader")
        return ask()["Topics"][0]["Partitions"][0]["Offset"]

    def written(self, topic: str, partitions: int) -> object:
        """The records without their times, and how they are compressed."""
        lines = self.taffrail("consume", topic, "-e", "-o", "json").splitlines()
        records = [json.loads(line) for line in lines]
        records.sort(key=lambda each: (each["partition"], each["offset"]))
        kept = [{k: v for k, v in each.items() if "time" not in k} for each in records]
        return kept, sorted(peek.codecs_of([self.address], topic, partitions))

    def state(self) -> dict[str, object]:
        """All that a tool may have changed."""
        # Kafka's console consumer makes up a group if it is given none.
        if made_up := [name for name in self.groups() if name.startswith("console-consumer-")]:
            self.probe.ask("DeleteGroups", None, GroupsNames=made_up)
        found: dict[str, object] = {}
        for topic in self.topics():
            name, partitions = topic["Name"], topic["Partitions"]
            found[f"replicas of {name}"] = [each["ReplicaNodes"] for each in partitions]
            if topic["IsInternal"]:
                continue
            ends = found[f"ends of {name}"] = [self.end(name, n) for n in range(len(partitions))]
            if self.fresh and any(ends) and ends != self.fresh.get(f"ends of {name}"):
                found[f"records of {name}"] = self.written(name, len(partitions))
        for group in self.groups():
            answer = self.ask("OffsetFetch", Groups=[{"GroupId": group, "Topics": None}])
            found[f"offsets of {group}"] = sorted(
                (topic["Name"], each["PartitionIndex"], each["CommittedOffset"])
                for topic in answer["Groups"][0]["Topics"]
                for each in topic["Partitions"]
            )
        found |= {f"configs of {of}": configs for of, configs in self.configs().items() if configs}
        found["quotas"] = sorted(map(str, self.quotas()))
        found["acls"] = self.acls()
        found["credentials"] = self.credentials()
        return found

    def effect(self) -> dict[str, object]:
        """What has changed since the reset. The broker is then as it was after the reset."""
        self.beat()
        state = self.state()
        keys = sorted({*state, *self.fresh})
        changed = {key: state.get(key) for key in keys if state.get(key) != self.fresh.get(key)}
        if changed:
            self.reset()
        return changed
