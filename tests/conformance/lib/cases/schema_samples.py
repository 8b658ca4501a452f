"""Schemas of the three formats, each with a value that all clients show as the same JSON."""

import json
from dataclasses import dataclass, field, replace
from typing import Any


@dataclass(frozen=True)
class Sample:
    type: str
    schema: str
    value: Any
    imports: list[dict[str, str]] = field(default_factory=list)  # Each has a name and a schema.
    message: str = ""  # The full name of the value's Protobuf message.
    tagged: Any = None  # The value in Avro's own JSON, which names the branches of unions.
    is_first_message: bool = True  # The API v2 can write no other Protobuf message.


@dataclass(frozen=True)
class Versions:
    first: Sample
    reordered: Sample  # Equals the first only when both are normalized.
    second: Sample  # Can read the first.
    incompatible: Sample  # Can read neither.
    rule: str  # The rule that the incompatible schema breaks.


NAME = 'Größe ⚓ "quoted"'


def avro(name: str, fields: list[Any], value: Any, **more: Any) -> Sample:
    schema = {"type": "record", "name": name, "namespace": "sea", "fields": fields, **more}
    return Sample("AVRO", json.dumps(schema, indent=2), value, tagged=value)


def protobuf(body: str, message: str, value: Any, **more: Any) -> Sample:
    source = f'syntax = "proto3";\npackage sea;\n{body}'
    return Sample("PROTOBUF", source, value, message=f"sea.{message}", **more)


def json_schema(
    title: str, properties: dict[str, Any], value: Any, more: dict[str, str] | None = None
) -> Sample:
    schema = {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": title,
        "type": "object",
        "properties": properties,
        "additionalProperties": False,
    }
    return Sample("JSON", json.dumps(schema | (more or {}), indent=2), value)


def versions(kind: str, name: str) -> Versions:
    """`name` keeps these schemas apart from those of other tests."""
    old, new = {"name": NAME}, {"name": NAME, "tons": 7}
    if kind == "AVRO":
        text, tons = {"name": "name", "type": "string"}, {"name": "tons", "type": "int"}
        return Versions(
            avro(name, [text], old, a="1", b="2"),
            avro(name, [text], old, b="2", a="1"),
            avro(name, [text, tons | {"default": 0}], new),
            avro(name, [text | {"type": "int"}], {"name": 1}),
            "TYPE_MISMATCH",
        )
    if kind == "PROTOBUF":
        bodies = (
            ("string name = 1; bool armed = 2;", old),
            ("bool armed = 2; string name = 1;", old),
            ("string name = 1; bool armed = 2; int32 tons = 3;", new),
            ("int32 name = 1;", {"name": 1}),
        )
        one, two, three, four = (protobuf(f"message {name} {{ {b} }}", name, v) for b, v in bodies)
        return Versions(one, two, three, four, "FIELD_SCALAR_KIND_CHANGED")
    string, flag, integer = {"type": "string"}, {"type": "boolean"}, {"type": "integer"}
    return Versions(
        json_schema(name, {"armed": flag, "name": string}, old),
        json_schema(name, {"name": string, "armed": flag}, old),
        json_schema(name, {"armed": flag, "name": string, "tons": integer}, new),
        json_schema(name, {"armed": flag, "name": integer, "tons": integer}, {"name": 1}),
        "TYPE_CHANGED",
    )


def avro_of_many_types() -> Sample:
    rig = {"type": "enum", "name": "Rig", "symbols": ["SLOOP", "KETCH"]}
    mast = {"type": "record", "name": "Mast", "fields": [{"name": "feet", "type": "double"}]}
    members = {
        "name": ("string", NAME),
        "miles": ("long", -(2**40)),
        "armed": ("boolean", True),
        "rig": (rig, "KETCH"),
        "masts": ({"type": "array", "items": mast}, [{"feet": 61.5}, {"feet": 0.25}]),
        "stores": ({"type": "map", "values": "int"}, {"rope": 3}),
        "flag": (["null", "string"], "red"),
        "owner": (["null", "string"], None),
    }
    fields = [{"name": name, "type": kind} for name, (kind, _) in members.items()]
    value = {name: value for name, (_, value) in members.items()}
    return replace(avro("Ship", fields, value), tagged=value | {"flag": {"string": "red"}})


SHIP = """
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
option java_package = "org.example.sea";
// A comment is no part of the schema.
message Ship {
  enum Rig { SLOOP = 0; KETCH = 1; }
  message Mast { double feet = 1; }
  string name = 1;
  sint64 miles = 2;
  Rig rig = 3;
  repeated Mast masts = 4;
  map<string, int32> stores = 5;
  message Hold {
    message Crate { bytes seal = 1; }
    int32 depth = 1;
  }
  oneof berth { string quay = 6; int32 buoy = 7; }
  optional bool armed = 8;
  google.protobuf.Timestamp launched = 9;
  google.protobuf.StringValue motto = 10;
  reserved 11, 20 to 29;
}
message Dock { repeated int32 cranes = 1; }
"""
SHIP_VALUE = {
    "name": NAME,
    "miles": str(-(2**60)),
    "rig": "KETCH",
    "masts": [{"feet": 61.5}],
    "stores": {"rope": 3},
    "buoy": 0,
    "armed": False,
    "launched": "2001-02-03T04:05:06.700Z",
    "motto": "onward",
}


def later_message(name: str, value: Any) -> Sample:
    return protobuf(SHIP, name, value, is_first_message=False)


VOYAGE = {"goal": {"town": "Cádiz"}}
AVRO_PORT = avro("Port", [{"name": "town", "type": "string"}], None).schema
PROTOBUF_PORT = protobuf("message Port { string town = 1; }", "Port", None).schema
JSON_PORT = json_schema("Port", {"town": {"type": "string"}}, None, {"$id": "port.json"}).schema
WRITTEN_OUT = avro("Voyage", [{"name": "goal", "type": json.loads(AVRO_PORT)}], VOYAGE)

EXCHANGED = {
    "Avro": avro_of_many_types(),
    "Avro, a reference": replace(
        avro("Voyage", [{"name": "goal", "type": "sea.Port"}], VOYAGE),
        imports=[{"name": "sea.Port", "schema": AVRO_PORT}],
    ),
    "Protobuf, well-known imports": protobuf(SHIP, "Ship", SHIP_VALUE),
    "Protobuf, a second message": later_message("Dock", {"cranes": [1, -2]}),
    "Protobuf, nested": later_message("Ship.Mast", {"feet": 0.25}),
    "Protobuf, nested after a map": later_message("Ship.Hold", {"depth": 4}),
    "Protobuf, nested twice": later_message("Ship.Hold.Crate", {"seal": "AP8="}),
    "Protobuf, a reference": protobuf(
        'import "port.proto"; message Voyage { Port goal = 1; }',
        "Voyage",
        VOYAGE,
        imports=[{"name": "port.proto", "schema": PROTOBUF_PORT}],
    ),
    "JSON Schema": json_schema(
        "Ship",
        {
            "name": {"type": "string", "minLength": 1},
            "masts": {"type": "array", "items": {"type": "number", "maximum": 99.5}},
            "owner": {"oneOf": [{"type": "null"}, {"type": "string"}]},
        },
        {"name": NAME, "masts": [61.5, 3], "owner": None},
    ),
    "JSON Schema, a reference": replace(
        json_schema("Voyage", {"goal": {"$ref": "port.json"}}, VOYAGE),
        imports=[{"name": "port.json", "schema": JSON_PORT}],
    ),
}


def avro_texts() -> list[Sample]:
    """Schemas whose canonical and normalized texts differ from the source in many ways."""
    money = {"scale": 2, "type": "bytes", "precision": 9, "logicalType": "decimal"}
    seal = {"size": 4, "name": "Seal", "namespace": "land", "type": "fixed", "aliases": ["B", "A"]}
    rig = {"type": "enum", "name": "Rig", "doc": NAME, "symbols": ["B", "A"], "default": "A"}
    pair = avro("Pair", [{"name": "b", "type": "int"}, {"name": "a", "type": "int"}], None).schema
    fields: list[Any] = [
        {"z": [1, {"y": 2, "x": None}], "doc": NAME, "type": {"type": "string"}, "name": "text"},
        {"name": "price", "type": money, "order": "descending", "aliases": ["sum", "cost"]},
        {"name": "seal", "type": seal, "default": "\u00ff\u0000ab"},
        {"name": "rig", "type": rig, "order": "ignore"},
        {"name": "ratio", "type": "double", "default": 1},
        {"name": "tiny", "type": "float", "default": 1e-7},
        {"name": "next", "type": ["null", "sea.Text"], "default": None},
        {"name": "tags", "type": {"z": 1, "type": "map", "a": 2, "values": "string"}},
        {"name": "list", "type": {"type": "array", "z": 1, "a": 2, "items": "int"}, "default": []},
        {"name": "pair", "type": json.loads(pair), "default": {"a": 1, "b": 2}},
    ]
    return [
        *(avro("Text", [each], None, z="1", doc="d", aliases=["x.Y", "B"], a=2) for each in fields),
        *(Sample("AVRO", text, None) for text in ('{"type": "long"}', '["string", "null"]')),
        EXCHANGED["Avro"],
        EXCHANGED["Avro, a reference"],
    ]
