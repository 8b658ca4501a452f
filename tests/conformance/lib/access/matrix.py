"""Sends each case in each version with each set of rights. One such combination is a cell."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from wire.messages import Message

from access.brokers import Broker
from access.rules import Rights, further_sets, parse, usual_sets


class Key(NamedTuple):
    case: str
    rights: str
    version: int


Outcomes = dict[Key, list[str]]


@dataclass
class Cell:
    broker: Broker
    key: Key
    user: str
    tag: str  # The text that replaces `{}` in a name, so that cells do not disturb each other.
    patterns: tuple[str, ...]
    prepared: Message = field(default_factory=dict)

    @property
    def names(self) -> list[str]:
        return [pattern.format(self.tag) for pattern in self.patterns]

    @property
    def own(self) -> str:
        """A name that the rules match, and that no other cell uses."""
        return f"in-{self.tag}"

    def topics(self, key: str = "Name", ids: bool = False, **fields: object) -> list[Message]:
        """An entry for each name. The version decides whether the name or the id is sent."""
        return [
            {key: name, **({"TopicId": self.broker.topic_id(name)} if ids else {}), **fields}
            for name in self.names
        ]


class Case(NamedTuple):
    api: str
    name: str
    needs: str
    request: Callable[[Cell], Message]
    names: tuple[str, ...] = ()
    versions: range = range(100)
    # Runs as the super user, before the requests of all cells.
    prepare: Callable[[Cell], object] | None = None
    # Reports what the request changed. Runs as the super user, after the requests of all cells.
    effect: Callable[[Cell], list[str]] | None = None
    ignored: str = ""
    # Each need must change Kafka's response, and the newest version gets the further sets too.
    is_main: bool = True

    @property
    def title(self) -> str:
        return f"{self.api}: {self.name}"

    def sets(self, is_newest: bool) -> dict[str, Rights]:
        """Leaves out a set that equals an earlier set."""
        sets = usual_sets(parse(self.needs))
        if is_newest and self.is_main:
            sets |= further_sets(parse(self.needs))
        first = {rights: name for name, rights in reversed(sets.items())}
        return {name: rights for name, rights in sets.items() if first[rights] == name}


def users_for(cases: Iterable[Case]) -> dict[Rights, str]:
    """One user for each set of rights."""
    sets = dict.fromkeys(rights for case in cases for rights in case.sets(True).values())
    return {rights: f"user{number}" for number, rights in enumerate(sets)}


def grant(broker: Broker, users: dict[Rights, str]) -> None:
    rules = [rule.creation(user) for rights, user in users.items() for rule in sorted(rights)]
    broker.arrange("CreateAcls", Creations=rules)
    broker.settle()


def cells_of(
    broker: Broker, case: Case, number: int, versions: list[int], users: dict[Rights, str]
) -> Iterator[Cell]:
    versions = [version for version in versions if version in case.versions]
    for version in versions:
        for at, (name, rights) in enumerate(case.sets(version == versions[-1]).items()):
            key = Key(case.title, name, version)
            yield Cell(broker, key, users[rights], f"c{number}v{version}s{at}x", case.names)


def run(
    broker: Broker, cases: list[Case], versions: dict[str, list[int]], users: dict[Rights, str]
) -> Outcomes:
    outcomes: Outcomes = {}
    for number, case in enumerate(cases):
        cells = list(cells_of(broker, case, number, versions[case.api], users))
        if case.prepare:
            for cell in cells:
                case.prepare(cell)
            broker.settle()
        for cell in cells:
            outcomes[cell.key] = broker.outcome(
                cell.user, case.api, cell.key.version, case.request(cell), case.ignored
            )
        if case.effect:
            broker.settle()
        for cell in cells:
            effects = [f"afterwards {fact}" for fact in case.effect(cell)] if case.effect else []
            found = outcomes[cell.key] + effects
            outcomes[cell.key] = [fact.replace(cell.tag, "cell") for fact in found]
    return outcomes
