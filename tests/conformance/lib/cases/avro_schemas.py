"""Random Avro schemas, each with a relative that differs by a few steps of evolution.

Two records share the name of a field only if one evolved from the other, or if the field has a
primitive type. Without that rule, Avro's checker would now and then accept a recursive pair that
cannot be read; tests/avro/compatibility_test.cc has an example."""

import copy
import json
import random
from dataclasses import dataclass, field
from typing import Any

PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
PROMOTIONS = {
    "int": ("long", "float", "double"),
    "long": ("float", "double"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}
NAMED = ("record", "enum", "fixed")
NAMESPACES = ("", "shop", "shop", "com.example")
LOGICAL: dict[str, dict[str, Any]] = {
    "int": {"logicalType": "date"},
    "long": {"logicalType": "timestamp-millis"},
    "bytes": {"scale": 2, "logicalType": "decimal", "precision": 300},
    "string": {"avro.java.string": "String", "logicalType": "unknown"},
}
EXTRAS: tuple[Any, ...] = (1, -2.5, 1e-5, 12345678.0, 2**60, None, 'é"\n\x01', {"b": [1], "a": {}})


@dataclass(eq=False)
class Type:
    kind: str
    name: str = ""  # The full name.
    aliases: list[str] = field(default_factory=list)
    fields: list["Field"] = field(default_factory=list)
    inner: list["Type"] = field(default_factory=list)  # The branches, or the type of the elements.
    symbols: list[str] = field(default_factory=list)
    attributes: dict[str, Any] = field(default_factory=dict)


@dataclass(eq=False)
class Field:
    name: str
    type: Type
    has_default: bool
    aliases: list[str] = field(default_factory=list)
    attributes: dict[str, Any] = field(default_factory=dict)


def reachable(root: Type) -> list[Type]:
    found = [root]
    for each in found:
        for child in each.inner + [member.type for member in each.fields]:
            if child not in found:
                found.append(child)
    return found


def branches_are_distinct(root: Type) -> bool:
    return all(
        len({branch.name or branch.kind for branch in each.inner}) == len(each.inner)
        for each in reachable(root)
    )


def can_name_outer_records(root: Type) -> bool:
    """The specification has no way to refer from within a namespace to a type that has none.

    Avro's library finds such a type all the same, but since 1.12.1 only after its definition ends.
    """
    defined: set[str] = set()

    def visit(of: Type, outer: tuple[str, ...]) -> bool:
        if of.name in defined:
            return of.name not in outer or "." in of.name or "." not in outer[-1]
        if of.name:
            defined.add(of.name)
            outer = (*outer, of.name)
        return all(visit(child, outer) for child in of.inner + [each.type for each in of.fields])

    return visit(root, ())


def default_of(of: Type, within: tuple[Type, ...] = ()) -> Any:
    """A value of the type. A type that holds itself has none, and gets a wrong one."""
    if of.kind == "union":
        return default_of(of.inner[0], within)
    if of.kind == "record" and of not in within:
        return {member.name: default_of(member.type, (*within, of)) for member in of.fields}
    if of.kind == "enum":
        return of.symbols[0]
    if of.kind == "fixed":
        return "ÿ" * of.attributes["size"]
    values = {"boolean": True, "int": -1, "long": 2**40, "float": 1, "double": 2.5e-7}
    return {**values, "bytes": "\0", "string": "x", "array": [], "map": {}}.get(of.kind)


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.count = 0
        self.complete: list[Type] = []
        self.open: list[Type] = []

    def pair(self) -> tuple[str, str]:
        """A schema that has finite values, and its relative."""
        self.count, self.complete = 0, []
        first = self.named("record", 0) if self.chance(0.8) else self.type(0)
        # Confluent's serializers have a format of their own for a schema that is only "bytes".
        if first.kind == "bytes" or not can_name_outer_records(first):
            return self.pair()
        while True:
            second = copy.deepcopy(first)
            self.complete = [each for each in reachable(second) if each.name]
            for _ in range(self.random.choice((1, 1, 1, 2, 2, 3))):
                self.evolve(self.random.choice(reachable(second)))
            if branches_are_distinct(second) and can_name_outer_records(second):
                return self.text(first), self.text(second)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def fresh(self, prefix: str) -> str:
        self.count += 1
        return f"{prefix}{self.count}"

    def full_name(self, simple: str) -> str:
        return f"{self.random.choice(NAMESPACES)}.{simple}".lstrip(".")

    def extras(self, *also: tuple[str, Any]) -> dict[str, Any]:
        offered = [*also, ("x-extra", self.random.choice(EXTRAS)), ("connect.version", 1)]
        return {name: value for name, value in offered if self.chance(0.1)}

    def type(self, depth: int, in_union: bool = False) -> Type:
        draw = self.random.random()
        if draw < 0.1 and self.complete:
            return self.random.choice(self.complete)
        if draw < 0.2 and self.open:
            outer = self.random.choice(self.open)
            if in_union or self.chance(0.3):
                return Type("array", inner=[outer])
            return Type("union", inner=[Type("null"), outer])
        if draw < 0.5 or depth > 3:
            kind = self.random.choice(PRIMITIVES)
            logical = LOGICAL.get(kind, {}) if self.chance(0.2) else {}
            return Type(kind, attributes={**logical, **self.extras()})
        if draw < 0.62:
            kind = self.random.choice(("array", "map"))
            return Type(kind, inner=[self.type(depth + 1)], attributes=self.extras())
        if draw < 0.78 and not in_union:
            branches = [self.type(depth + 1, True) for _ in range(self.random.randint(1, 4))]
            return Type("union", inner=list({b.name or b.kind: b for b in branches}.values()))
        return self.named(self.random.choice(NAMED), depth)

    def named(self, kind: str, depth: int) -> Type:
        simple = self.fresh("T")
        name = self.full_name(simple)
        # A type without a namespace would be hidden by another type with its simple name.
        taken = [each.name.rpartition(".")[2] for each in self.complete if "." in each.name]
        if taken and self.chance(0.2):
            name = f"{self.fresh('space')}.{self.random.choice(taken)}"
        made = Type(kind, name, attributes=self.extras(("doc", "Text.\t")))
        if kind == "fixed":
            made.attributes["size"] = self.random.randint(0, 4)
        elif kind == "enum":
            made.symbols = self.random.sample("ABCDE", self.random.randint(1, 4))
            if self.chance(0.3):
                made.attributes["default"] = made.symbols[0]
        else:
            self.open.append(made)
            # The library's JSON encoder can lose a record without fields.
            made.fields = [self.field(depth) for _ in range(self.random.randint(1, 3))]
            self.open.pop()
            if self.chance(0.3):
                made.fields.append(Field("id", Type(self.random.choice(PRIMITIVES)), False))
        self.complete.append(made)
        return made

    def field(self, depth: int) -> Field:
        order = self.random.choice(("ascending", "descending", "ignore"))
        attributes = self.extras(("doc", ""), ("order", order))
        return Field(self.fresh("f"), self.type(depth + 1), self.chance(0.4), [], attributes)

    def evolve(self, target: Type) -> None:
        if target.name and self.chance(0.25):
            self.rename(target)
        elif target.kind == "record":
            self.evolve_record(target)
        elif target.kind == "fixed":
            target.attributes["size"] = self.random.randint(0, 4)
        elif target.kind == "enum":
            target.symbols = self.random.sample("ABCDE", self.random.randint(1, 5))
            target.attributes.pop("default", None)
            if self.chance(0.4):
                target.attributes["default"] = target.symbols[-1]
        elif target.kind == "union":
            self.random.shuffle(target.inner)
            if len(target.inner) > 1 and self.chance(0.5):
                target.inner.pop()
            else:
                target.inner.append(self.type(2, True))
        elif target.inner:
            target.inner = [self.replacement(target.inner[0])]
        elif self.chance(0.3):
            target.kind = self.random.choice(PRIMITIVES)
        else:
            target.kind = self.random.choice(PROMOTIONS.get(target.kind, (target.kind,)))

    def rename(self, target: Type) -> None:
        old = target.name
        simple = old.split(".")[-1]
        target.aliases = []
        if self.chance(0.3):
            target.name = f"{self.fresh('space')}.{simple}"
            return
        # Avro 1.12 mishandles an alias without a namespace on a type that has one.
        target.name = self.full_name(self.fresh("T")) if "." in old else self.fresh("T")
        if self.chance(0.7):
            target.aliases = [f"other.{simple}", old if self.chance(0.8) else f"wrong.{simple}"]

    def evolve_record(self, record: Type) -> None:
        draw = self.random.random()
        if draw < 0.3 or not record.fields:
            record.fields.insert(self.random.randint(0, len(record.fields)), self.field(1))
            return
        member = self.random.choice(record.fields)
        if draw < 0.45:
            record.fields.remove(member)
        elif draw < 0.65:
            member.aliases = [member.name] if self.chance(0.7) else []
            member.name = self.fresh("f")
        elif draw < 0.67:
            member.aliases = [other.name for other in record.fields if other is not member][:1]
        elif draw < 0.75:
            self.random.shuffle(record.fields)
            member.has_default = not member.has_default
        else:
            member.type = self.replacement(member.type)

    def replacement(self, old: Type) -> Type:
        if self.chance(0.2):
            return self.type(2)
        if old.kind == "union":
            return self.random.choice(old.inner)
        return Type("union", inner=[Type("null"), old])

    def text(self, root: Type) -> str:
        return json.dumps(self.render(root, "", set()), ensure_ascii=self.chance(0.5))

    def shuffled(self, attributes: dict[str, Any]) -> dict[str, Any]:
        return dict(self.random.sample(list(attributes.items()), len(attributes)))

    def render(self, of: Type, space: str, defined: set[str]) -> Any:
        """One of the many ways to write the type within the namespace `space`."""
        if of.kind == "union":
            return [self.render(branch, space, defined) for branch in of.inner]
        if of.kind in PRIMITIVES and not of.attributes and self.chance(0.9):
            return of.kind
        own, _, simple = of.name.rpartition(".")
        if of.name in defined:
            return simple if own == space and self.chance(0.5) else of.name
        out = {"type": of.kind, **of.attributes}
        if of.inner:
            key = "items" if of.kind == "array" else "values"
            out[key] = self.render(of.inner[0], space, defined)
        if of.name:
            defined.add(of.name)
            out["name"] = of.name if self.chance(0.3) else simple
            if "." not in out["name"] and (own != space or self.chance(0.3)):
                out["namespace"] = own
        if of.aliases:
            out["aliases"] = of.aliases
        if of.kind == "enum":
            out["symbols"] = of.symbols
        if of.kind == "record":
            out["fields"] = [self.render_field(member, own, defined) for member in of.fields]
        return self.shuffled(out)

    def render_field(self, of: Field, space: str, defined: set[str]) -> dict[str, Any]:
        out = {"name": of.name, "type": self.render(of.type, space, defined), **of.attributes}
        if of.has_default:
            out["default"] = default_of(of.type)
        if of.aliases:
            out["aliases"] = of.aliases
        return self.shuffled(out)
