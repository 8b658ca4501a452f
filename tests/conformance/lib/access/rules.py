"""Access rules, and the sets of rights with which a request is tried.

Rules name the resources that begin with `in-`. No rule but a wildcard matches those that begin
with `out-`, so one request can hold allowed and refused items.
"""

from collections.abc import Iterable
from typing import NamedTuple

from wire.messages import Message

RESOURCES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5, "Token": 6, "User": 7}
OPERATIONS = {
    name: code
    for code, name in enumerate(
        "All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs AlterConfigs "
        "IdempotentWrite CreateTokens DescribeTokens TwoPhaseCommit".split(),
        2,
    )
}
LITERAL, PREFIXED = 3, 4
DENY, ALLOW = 2, 3


class Rule(NamedTuple):
    operation: str
    resource: str
    permission: int = ALLOW
    wildcard: bool = False
    host: str = "*"

    def __str__(self) -> str:
        return f"{self.operation} {self.resource}"

    def creation(self, user: str) -> Message:
        """The rule as an entry of CreateAcls."""
        if self.resource == "Cluster":
            name, pattern = "kafka-cluster", LITERAL
        elif self.wildcard or self.resource == "Token":  # A broker chooses the ids of tokens.
            name, pattern = "*", LITERAL
        else:
            name, pattern = "User:in-" if self.resource == "User" else "in-", PREFIXED
        return {
            "ResourceType": RESOURCES[self.resource],
            "ResourceName": name,
            "ResourcePatternType": pattern,
            "Principal": f"User:{user}",
            "Host": self.host,
            "Operation": OPERATIONS[self.operation],
            "PermissionType": self.permission,
        }


Rights = frozenset[Rule]
NEEDED = "the needed rights"
EVERYTHING = frozenset(Rule("All", resource, wildcard=True) for resource in RESOURCES)


def parse(text: str) -> Rights:
    """Reads `Read Group, Describe Topic`."""
    return frozenset(Rule(each[0], each[1]) for each in map(str.split, text.split(",")) if each)


def only_describe(rules: Iterable[Rule]) -> Rights:
    return frozenset(Rule("Describe", rule.resource) for rule in rules)


def usual_sets(needs: Rights) -> dict[str, Rights]:
    """The sets that are tried in every version of a request."""
    sets = {NEEDED: needs, "no rights": Rights(), "all rights": EVERYTHING}
    sets["only Describe"] = only_describe(needs)
    for need in sorted(needs):
        sets[f"without {need}"] = needs - {need}
        sets[f"Describe in place of {need}"] = needs - {need} | only_describe([need])
        sets[f"all rights, but {need} denied"] = EVERYTHING | {need._replace(permission=DENY)}
    return sets


def further_sets(needs: Rights) -> dict[str, Rights]:
    """The sets that show which other rights are enough for a request, and which rules match."""
    sets = {f"only {each} Cluster": Rights([Rule(each, "Cluster")]) for each in OPERATIONS}
    for need in sorted(needs):
        for other in OPERATIONS:
            sets[f"{other} in place of {need}"] = needs - {need} | {Rule(other, need.resource)}
        for other in ("Describe", "All"):
            sets[f"{other} {need.resource} denied"] = needs | {Rule(other, need.resource, DENY)}
    sets["wildcards"] = Rights(need._replace(wildcard=True) for need in needs)
    sets["rules for this host"] = Rights(need._replace(host="127.0.0.1") for need in needs)
    sets["rules for another host"] = Rights(need._replace(host="192.0.2.1") for need in needs)
    return sets
