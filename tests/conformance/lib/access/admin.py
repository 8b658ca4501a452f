"""The cases for configs, the cluster, rules, users and delegation tokens."""

import hashlib
import uuid
from collections.abc import Iterator
from functools import partial

from wire.messages import Message

from access.brokers import Broker, password, rules_of
from access.data import ABSENT, GROUPS, TOPICS, each_kind
from access.matrix import Case, Cell
from access.rules import Rule

TOPIC, BROKER, LOGGER, METRICS, GROUP = 2, 4, 8, 16, 32
OWNERS = ("in-owner", "out-owner")
HASHES = {1: "sha256", 2: "sha512"}


def principal(name: str) -> Message:
    return {"PrincipalType": "User", "PrincipalName": name}


def token_for(owner: str) -> Message:
    return {"OwnerPrincipalType": "User", "OwnerPrincipalName": owner}


def credential(user: str, mechanism: int = 1) -> Message:
    salt = b"the salt of " + user.encode()
    return {
        "Name": user,
        "Mechanism": mechanism,
        "Iterations": 4096,
        "Salt": salt,
        "SaltedPassword": hashlib.pbkdf2_hmac(
            HASHES[mechanism], password(user).encode(), salt, 4096
        ),
    }


def arrange(broker: Broker) -> None:
    for owner in OWNERS:
        broker.tokens[owner] = broker.arrange("CreateDelegationToken", **token_for(owner))
    for mechanism in HASHES:
        broker.arrange("AlterUserScramCredentials", Upsertions=[credential("scram", mechanism)])
    broker.arrange("CreateAcls", Creations=[Rule("Read", "Topic").creation("listed")])
    broker.settle()


def config_cases() -> Iterator[Case]:
    def described(c: Cell, kind: int) -> Message:
        return {"Resources": c.topics("ResourceName", ResourceType=kind, ConfigurationKeys=None)}

    def altered(c: Cell, kind: int, key: str, value: str) -> Message:
        configs = [{"Name": key, "Value": value}]
        resources = c.topics("ResourceName", ResourceType=kind, Configs=configs)
        return {"Resources": resources, "ValidateOnly": True}

    def retention(c: Cell) -> Message:
        return altered(c, TOPIC, "retention.ms", "987654321") | {"ValidateOnly": False}

    def is_changed(c: Cell) -> list[str]:
        results = c.broker.admin("DescribeConfigs", **described(c, TOPIC))["Results"]
        return sorted(each["ResourceName"] for each in results if "987654321" in str(each))

    yield Case(
        "ListConfigResources",
        "metrics",
        "DescribeConfigs Cluster",
        lambda c: {"ResourceTypes": [METRICS]},
    )
    for kind, word, resource, names, key, value in (
        (TOPIC, "topics", "Topic", (*TOPICS, *ABSENT), "retention.ms", "987654321"),
        (GROUP, "groups", "Group", (*GROUPS, *ABSENT), "consumer.heartbeat.interval.ms", "6000"),
        (BROKER, "a broker", "Cluster", ("1",), "log.retention.ms", "987654321"),
        (BROKER, "all brokers", "Cluster", ("",), "min.insync.replicas", "1"),
        (LOGGER, "loggers", "Cluster", ("1",), "root", "ERROR"),
        (METRICS, "metrics", "Cluster", ("subscription",), "unknown", "1"),
    ):
        request = partial(described, kind=kind)
        # Only Kafka begins with a config for all brokers.
        ignored = "Configs" if names == ("",) else ""
        need = f"DescribeConfigs {resource}"
        yield Case("DescribeConfigs", word, need, request, names, ignored=ignored)
        for api in ("AlterConfigs", "IncrementalAlterConfigs"):
            request = partial(altered, kind=kind, key=key, value=value)
            if (api, kind) != ("AlterConfigs", LOGGER):  # The older request has no such type.
                yield Case(api, word, f"AlterConfigs {resource}", request, names)
    for api in ("AlterConfigs", "IncrementalAlterConfigs"):
        yield Case(
            api,
            "a change",
            "AlterConfigs Topic",
            retention,
            ("in-{}", "out-{}"),
            prepare=lambda c: c.broker.create_topics(c.names),
            effect=is_changed,
            is_main=False,
        )


def quotas_of(user: str) -> Message:
    return {"Components": [{"EntityType": "user", "Match": user}]}


def cluster_cases() -> Iterator[Case]:
    def fixed(api: str, needs: str, **request: object) -> Case:
        return Case(api, "as it is", needs, lambda c: request)

    def quota(c: Cell) -> Message:
        entity = [{"EntityType": "user", "EntityName": c.own}]
        return {"Entries": [{"Entity": entity, "Ops": [{"Key": "producer_byte_rate", "Value": 9}]}]}

    describe, alter = "Describe Cluster", "Alter Cluster"
    yield fixed("ApiVersions", "", ClientSoftwareName="conformance", ClientSoftwareVersion="1")
    yield fixed("DescribeCluster", describe, IncludeClusterAuthorizedOperations=True)
    quorum = [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]
    yield fixed("DescribeQuorum", describe, Topics=quorum)
    yield from each_kind(
        "DescribeLogDirs", describe, lambda c: {"Topics": c.topics("Topic", Partitions=[0])}
    )
    yield from each_kind(
        "AlterReplicaLogDirs",
        alter,
        lambda c: {"Dirs": [{"Path": "/no-such-directory", "Topics": c.topics(Partitions=[0])}]},
    )
    yield fixed("ListPartitionReassignments", describe, Topics=None)
    yield from each_kind(
        "AlterPartitionReassignments",
        alter,
        lambda c: {"Topics": c.topics(Partitions=[{"Replicas": None}])},
    )
    yield from each_kind(
        "ElectLeaders", alter, lambda c: {"TopicPartitions": c.topics("Topic", Partitions=[0])}
    )
    level = {"Feature": "group.version", "MaxVersionLevel": 1}
    yield fixed("UpdateFeatures", alter, FeatureUpdates=[level])
    yield fixed("UnregisterBroker", alter, BrokerId=9)
    yield fixed("UnregisterController", alter, ControllerId=9)
    # Another cluster's id makes an allowed request fail before the broker dials the voter.
    voter = {"ClusterId": "another", "VoterId": 9, "VoterDirectoryId": uuid.UUID(int=9 << 64 | 9)}
    listeners = [{"Name": "CONTROLLER", "Host": "127.0.0.1", "Port": 0}]
    yield fixed("AddRaftVoter", alter, TimeoutMs=1000, Listeners=listeners, **voter)
    yield fixed("RemoveRaftVoter", alter, **voter)
    yield fixed("DescribeClientQuotas", "DescribeConfigs Cluster", **quotas_of("unknown"))
    yield Case(
        "AlterClientQuotas",
        "a user",
        "AlterConfigs Cluster",
        quota,
        effect=lambda c: c.broker.summary(
            c.broker.admin("DescribeClientQuotas", **quotas_of(c.own))
        ),
    )


def security_cases() -> Iterator[Case]:
    def rule(c: Cell) -> Message:
        return {"Creations": [Rule("Read", "Topic").creation(c.tag)]}

    def rules(c: Cell) -> list[str]:
        return c.broker.summary(c.broker.admin("DescribeAcls", **rules_of(c.tag)))

    def credentials(c: Cell) -> list[str]:
        users = [{"Name": c.own}]
        return c.broker.summary(c.broker.admin("DescribeUserScramCredentials", Users=users))

    describe, alter = "Describe Cluster", "Alter Cluster"
    yield Case("DescribeAcls", "a user's rules", describe, lambda c: rules_of("listed"))
    yield Case("CreateAcls", "a rule", alter, rule, effect=rules)
    yield Case(
        "DeleteAcls",
        "a rule",
        alter,
        lambda c: {"Filters": [rules_of(c.tag)]},
        prepare=lambda c: c.broker.arrange("CreateAcls", **rule(c)),
        effect=rules,
    )
    api = "DescribeUserScramCredentials"
    # Kafka never answers if it has to refuse a null list. An empty list means the same.
    yield Case(api, "all users", describe, lambda c: {"Users": []})
    yield Case(api, "named users", describe, lambda c: {"Users": c.topics()}, ("scram", "unknown"))
    yield Case(
        "AlterUserScramCredentials",
        "a new user, and an unknown user's deletion",
        alter,
        lambda c: {
            "Upsertions": [credential(c.own)],
            "Deletions": [{"Name": "unknown", "Mechanism": 1}],
        },
        effect=credentials,
    )


def token_cases() -> Iterator[Case]:
    def owners(c: Cell) -> Message:
        return {"Owners": [principal(name) for name in c.names] or None}

    def of_another_user(c: Cell) -> Message:
        return {"Hmac": c.broker.tokens["in-owner"]["Hmac"]}

    def tokens(c: Cell) -> list[str]:
        return c.broker.summary(c.broker.admin(api, Owners=[principal(c.own)]))

    api = "DescribeDelegationToken"
    yield Case(api, "all tokens", "DescribeTokens User", owners)
    yield Case(api, "named owners", "DescribeTokens User", owners, OWNERS)
    yield Case(api, "by a rule for tokens", "Describe Token", owners)
    yield Case("RenewDelegationToken", "another user's token", "", of_another_user)
    later = {"ExpiryTimePeriodMs": 3_600_000}  # Other cells still need the token.
    yield Case(
        "ExpireDelegationToken", "another user's token", "", lambda c: of_another_user(c) | later
    )
    yield Case("CreateDelegationToken", "the user's own", "", lambda c: {})
    yield Case(
        "CreateDelegationToken",
        "for another user",
        "CreateTokens User",
        lambda c: token_for(c.own),
        versions=range(3, 100),
        effect=tokens,
    )


def cases() -> Iterator[Case]:
    yield from config_cases()
    yield from cluster_cases()
    yield from security_cases()
    yield from token_cases()
