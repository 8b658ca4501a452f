"""The same rows as topics in each format, and as tables of PostgreSQL.

A clean topic has one type for each field. A mixed one writes some numbers as text, and a dirty one
also has text that is no number. In PostgreSQL that text is a number which equals no other.
"""

import json
import random
from dataclasses import dataclass
from enum import Enum
from pathlib import Path

from harness.cluster import Cluster

Cell = int | float | str | bool | None
Row = dict[str, Cell]

ROW_COUNT = 24
EPOCH_MS = 1_700_000_000_000  # On 2023-11-14.
NO_NUMBER, NO_NUMBER_IN_POSTGRES = "n/a", 777777
WORDS = ("ada", "Bob", "cy", "", "o'neil", "été", "a b", "zed")
DAYS = ("2023-11-14", "2023-11-15", "2023-11-16", "2022-12-31")


class Kind(Enum):
    WHOLE = "bigint"
    FRACTION = "float8"
    TEXT = "text"
    TRUTH = "boolean"
    DAY = "date"


FIELDS = {
    "id": Kind.WHOLE,
    "n": Kind.WHOLE,
    "m": Kind.WHOLE,
    "f": Kind.FRACTION,
    "s": Kind.TEXT,
    "b": Kind.TRUTH,
    "d": Kind.DAY,
}
NUMBERS = ("n", "m", "f")


@dataclass(frozen=True)
class Topic:
    name: str
    formats: tuple[str, ...]  # The records take them in turn.
    dirt: int  # 0 for clean, 1 for mixed, and 2 for dirty.


TOPICS = [
    Topic(f"{'_'.join(formats)}_{dirt}", formats, dirt)
    for formats in (("json",), ("avro",), ("proto",), ("json", "avro", "proto"))
    for dirt in range(3)
]


def draw_rows(draws: random.Random) -> list[Row]:
    def sometimes(cell: Cell) -> Cell:
        return None if draws.random() < 0.12 else cell

    return [
        {
            "id": number,
            "n": sometimes(draws.choice((-12, -3, 0, 1, 2, 7, 9, 10, 24, 100, 200))),
            "m": sometimes(draws.randrange(5)),
            "f": sometimes(draws.choice((-2.5, 0, 0.25, 2, 7, 9.5, 10, 12.75, 90))),
            "s": sometimes(draws.choice(WORDS)),
            "b": sometimes(draws.random() < 0.5),
            "d": sometimes(draws.choice(DAYS)),
        }
        for number in range(ROW_COUNT)
    ]


def schema_file(directory: Path, form: str, texts: tuple[str, ...]) -> Path:
    """The fields in `texts` are strings."""
    column = ("avro", "proto").index(form)
    names = {Kind.WHOLE: ("long", "int64"), Kind.FRACTION: ("double",) * 2}
    names[Kind.TRUTH] = ("boolean", "bool")
    types = {
        name: "string" if name in texts or kind not in names else names[kind][column]
        for name, kind in FIELDS.items()
    }
    if form == "avro":
        fields = [{"name": name, "type": ["null", kind]} for name, kind in types.items()]
        text = json.dumps({"type": "record", "name": "R", "fields": fields})
    else:
        lines = [f"optional {types[name]} {name} = {i};" for i, name in enumerate(types, 1)]
        text = 'syntax = "proto3"; message R { ' + " ".join(lines) + " }"
    path = directory / ("row.avsc" if form == "avro" else "row.proto")
    path.write_text(text)
    return path


def literal(cell: Cell) -> str:
    return "null" if cell is None else "'" + str(cell).replace("'", "''") + "'"


def fill(cluster: Cluster, directory: Path, draws: random.Random) -> str:
    """Writes the topics, and returns the statements that make PostgreSQL's tables."""
    statements = []
    subjects: set[str] = set()
    for topic in TOPICS:
        cluster.command("topic", "create", topic.name, "-p", "1", "-C", "retention.ms=-1")
        columns = ", ".join(f"{name} {kind.value}" for name, kind in FIELDS.items())
        statements.append(f"create table {topic.name} ({columns}, key text, stamp bigint);")
        for number, row in enumerate(draw_rows(draws)):
            texts = tuple(name for name in NUMBERS if topic.dirt and draws.random() < 0.3)
            spoilt = [name for name in texts if topic.dirt == 2 and draws.random() < 0.25]
            ours = row | {name: str(row[name]) for name in texts if row[name] is not None}
            ours |= dict.fromkeys(spoilt, NO_NUMBER)
            key, stamp = str(draws.randrange(11)), EPOCH_MS + (number - 12) * 10_000_000
            form = topic.formats[number % len(topic.formats)]
            subject = "-".join((form, *texts))
            if form != "json" and subject not in subjects:
                subjects.add(subject)
                path = schema_file(directory, form, texts)
                cluster.command("schema", "add", subject, str(path))
            cluster.command(
                *("produce", topic.name, "-f", r"%k %d %v\n"),
                *(() if form == "json" else ("--schema", subject)),
                stdin=f"{key} {stamp} {json.dumps(ours)}\n",
            )
            theirs = row | dict.fromkeys(spoilt, NO_NUMBER_IN_POSTGRES)
            cells = ", ".join(map(literal, (*theirs.values(), key, stamp)))
            statements.append(f"insert into {topic.name} values ({cells});")
    return "\n".join(statements)
