"""Declares one type in each format, and writes and reads its values with the format's library."""

import base64
import io
import json
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal, DefaultContext
from random import Random
from typing import Any

import fastavro
import jsonschema

from client import message_class

DefaultContext.prec = 60
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass(frozen=True)
class Type:
    kind: str
    name: str  # It is unique, and also names the field that has this type.
    parts: tuple["Type", ...] = ()
    scale: int = 0  # The digits after the point of a decimal, or of a time's seconds.


def unscaled(t: Type, value: Decimal) -> bytes:
    number = int(value.scaleb(t.scale))
    return number.to_bytes(max(number, ~number).bit_length() // 8 + 1, signed=True)


def micros(value: datetime | time) -> int:
    moment = value if isinstance(value, datetime) else datetime.combine(EPOCH, value, UTC)
    return (moment - EPOCH) // timedelta(microseconds=1)


def text_of(data: bytes) -> str:
    return base64.b64encode(data).decode()


class Format:
    registry_type = ""
    text = ""

    def __init__(self, root: Type, random: Random) -> None:
        self.root, self.salt = root, random.random()

    def way(self, t: Type, count: int) -> int:
        """Which of several notations this schema uses for the type."""
        return Random(f"{self.salt}{t.name}").randrange(count)

    def leaf(self, t: Type, value: Any) -> Any:
        raise NotImplementedError

    def native(self, t: Type, value: Any) -> Any:
        if value is None:
            return None
        if t.kind == "record":
            return {part.name: self.native(part, value[part.name]) for part in t.parts}
        if t.kind == "array":
            return [self.native(t.parts[0], item) for item in value]
        if t.kind == "map":
            return {key: self.native(t.parts[0], item) for key, item in value.items()}
        return self.native(t.parts[0], value) if t.kind == "optional" else self.leaf(t, value)

    def write(self, value: Any) -> bytes:
        raise NotImplementedError

    def read(self, payload: bytes) -> Any:
        raise NotImplementedError


class Avro(Format):
    registry_type = "AVRO"

    def __init__(self, root: Type, random: Random) -> None:
        super().__init__(root, random)
        self.random, self.defined = random, set[str]()
        self.text = json.dumps(self.declare(root))
        self.parsed = fastavro.parse_schema(json.loads(self.text))

    def declare(self, t: Type) -> Any:
        parts = [self.declare(part) for part in t.parts]
        unit = "millis" if t.scale <= 3 and self.way(t, 2) else "micros"
        if t.kind == "record":
            fields = [{"name": p.name, "type": d} for p, d in zip(t.parts, parts, strict=True)]
            for field, part in zip(fields, t.parts, strict=True):
                field |= {"default": None} if part.kind == "optional" else {}
            return {"type": "record", "name": t.name, "fields": fields}
        if t.kind == "optional":
            return ["null", *parts]
        if t.kind == "union":
            return self.random.sample(["null", *parts], len(parts) + 1)
        if t.kind in ("array", "map"):
            return {"type": t.kind, "items" if t.kind == "array" else "values": parts[0]}
        if t.kind == "decimal" and self.way(t, 3) == 0:
            name = "io.debezium.data.VariableScaleDecimal"
            if name in self.defined:
                return name
            self.defined.add(name)
            fields = [{"name": "scale", "type": "int"}, {"name": "value", "type": "bytes"}]
            return {"type": "record", "name": name, "fields": fields}
        fixed = {"type": "fixed", "name": t.name, "size": 17}
        return {
            "enum": {
                "type": "enum",
                "name": t.name,
                "symbols": self.random.sample(["A", "NaN"], 2),
            },
            "decimal": (fixed if self.way(t, 3) == 1 else {"type": "bytes"})
            | {"logicalType": "decimal", "precision": 38, "scale": t.scale},
            "instant": {"type": "long", "logicalType": f"timestamp-{unit}"},
            "date": {"type": "int", "logicalType": "date"},
            "clock": {"type": "int" if unit == "millis" else "long", "logicalType": f"time-{unit}"},
        }.get(t.kind, t.kind)

    def native(self, t: Type, value: Any) -> Any:
        made = super().native(t, value)
        if t.kind != "optional" or made is None:
            return made
        # fastavro cannot find the branch of a value that names branches inside itself.
        name = {"record": t.parts[0].name, "array": "array", "map": "map"}.get(t.parts[0].kind)
        return (name, made) if name else made

    def leaf(self, t: Type, value: Any) -> Any:
        if t.kind == "union":
            branch, held = value
            is_named = branch.kind in ("record", "enum")
            return (branch.name if is_named else branch.kind, self.native(branch, held))
        if t.kind == "decimal" and self.way(t, 3) == 0:
            return {"scale": t.scale, "value": unscaled(t, value)}
        return value

    def write(self, value: Any) -> bytes:
        out = io.BytesIO()
        fastavro.schemaless_writer(out, self.parsed, self.native(self.root, value))
        return out.getvalue()

    def read(self, payload: bytes) -> Any:
        # Python's values do not tell an int from a long, but the bytes do.
        return fastavro.schemaless_reader(io.BytesIO(payload), self.parsed), payload


class Protobuf(Format):
    registry_type = "PROTOBUF"

    def __init__(self, root: Type, random: Random) -> None:
        super().__init__(root, random)
        self.declare(root)
        files = ("protobuf/timestamp", "type/date", "type/timeofday", "type/decimal")
        used = [file for file in files if file.replace("/", ".") in self.text.lower()]
        imports = "".join(f'import "google/{file}.proto";' for file in used)
        self.text = f'syntax = "proto3"; {imports} {self.text}'
        self.message = message_class(
            {"imports": [], "schema": self.text, "message": f"M{root.name}"}
        )

    def declare(self, t: Type) -> str:
        parts = [self.declare(part) for part in t.parts]
        if t.kind == "record":
            fields = "".join(f"{parts[i]} {p.name} = {i + 1};" for i, p in enumerate(t.parts))
            self.text = f"message M{t.name} {{ {fields} }} {self.text}"
            return f"M{t.name}"
        return {
            "array": "repeated {}",
            "map": "map<string, {}>",
            "optional": "optional {}",
            "boolean": "bool",
            "int": ("int32", "sint32", "int64")[self.way(t, 3)],
            "long": ("int64", "sint64", "sfixed64")[self.way(t, 3)],
            "decimal": "google.type.Decimal",
            "instant": "google.protobuf.Timestamp",
            "date": "google.type.Date",
            "clock": "google.type.TimeOfDay",
        }.get(t.kind, t.kind).format(*parts)

    def leaf(self, t: Type, value: Any) -> Any:
        if t.kind == "instant":
            return {"seconds": micros(value) // 10**6, "nanos": value.microsecond * 1000}
        if t.kind == "date":
            return {"year": value.year, "month": value.month, "day": value.day}
        if t.kind == "clock":
            whole = {"hours": value.hour, "minutes": value.minute, "seconds": value.second}
            return whole | {"nanos": value.microsecond * 1000}
        return {"value": f"{value:f}"} if t.kind == "decimal" else value

    def write(self, value: Any) -> bytes:
        return b"\0" + bytes(self.message(**self.native(self.root, value)).SerializeToString())

    def read(self, payload: bytes) -> Any:
        return payload[0], self.message.FromString(payload[1:])


class JsonSchema(Format):
    registry_type = "JSON"

    def __init__(self, root: Type, random: Random) -> None:
        super().__init__(root, random)
        self.definitions: dict[str, Any] = {}
        self.text = json.dumps({"allOf": [self.declare(root)], "definitions": self.definitions})
        self.validator = jsonschema.Draft7Validator(json.loads(self.text))

    def declare(self, t: Type) -> Any:
        parts = {part.name: self.declare(part) for part in t.parts}
        first = next(iter(parts.values()), None)
        declared = self.definitions[t.name] = {
            "record": {"type": "object", "properties": parts, "additionalProperties": False},
            "array": {"type": "array", "items": first},
            "map": {"type": "object", "additionalProperties": first},
            "optional": {"oneOf": [{"type": "null"}, first]},
            "bytes": {"type": "string", "contentEncoding": "base64"},
            "instant": {"type": "string", "format": "date-time"},
            "date": {"type": "string", "format": "date"},
            "clock": {"type": "string", "format": "time"},
            "decimal": {"type": "number", "title": "org.apache.kafka.connect.data.Decimal"},
        }.get(t.kind, {"type": t.kind if t.kind in ("string", "boolean") else "number"})
        return {"$ref": f"#/definitions/{t.name}"} if self.way(t, 2) else declared

    def leaf(self, t: Type, value: Any) -> Any:
        if t.kind == "instant":
            return value.astimezone(timezone(timedelta(hours=self.way(t, 9) - 4))).isoformat()
        if t.kind in ("date", "clock"):
            return value.isoformat() + ("Z" if t.kind == "clock" else "")
        return text_of(value) if t.kind == "bytes" else value

    def write(self, value: Any) -> bytes:
        text = json.dumps(self.native(self.root, value), default=lambda number: f"<{number:f}>")
        return re.sub(r'"<(.*?)>"', r"\1", text).encode()

    def meaning(self, t: Type, value: Any) -> Any:
        if value is None:
            return None
        if t.kind == "record":
            return [self.meaning(part, value.get(part.name)) for part in t.parts]
        if t.kind in ("array", "map"):
            items = value.items() if t.kind == "map" else enumerate(value)
            return {key: self.meaning(t.parts[0], item) for key, item in items}
        if t.kind in ("instant", "clock"):
            return (datetime if t.kind == "instant" else time).fromisoformat(value)
        if t.kind == "double":
            return float(value)
        return self.meaning(t.parts[0], value) if t.kind == "optional" else value

    def read(self, payload: bytes) -> Any:
        value = json.loads(payload, parse_float=Decimal)
        self.validator.validate(value)
        return self.meaning(self.root, value)


class Connect(Format):
    """As JsonConverter writes it. tests/conformance/captured_types runs the real converter."""

    def declare(self, t: Type) -> Any:
        parts = [self.declare(part) | {"field": part.name} for part in t.parts]
        first = parts[0] if parts else {}
        decimal = {"name": "org.apache.kafka.connect.data.Decimal", "type": "bytes"}
        return {
            "record": {"type": "struct", "fields": parts},
            "array": {"type": "array", "items": first},
            "map": {"type": "map", "keys": {"type": "string"}, "values": first},
            "optional": first | {"optional": True},
            "decimal": decimal | {"parameters": {"scale": str(t.scale)}},
            "instant": {"type": "int64", "name": "io.debezium.time.MicroTimestamp"},
            "clock": {"type": "int64", "name": "io.debezium.time.NanoTime"},
            "date": {"type": "int32", "name": "org.apache.kafka.connect.data.Date"},
            "int": {"type": "int32"},
            "long": {"type": "int64"},
        }.get(t.kind, {"type": t.kind})

    def leaf(self, t: Type, value: Any) -> Any:
        if t.kind in ("instant", "clock"):
            return micros(value) * (1000 if t.kind == "clock" else 1)
        if t.kind in ("decimal", "bytes"):
            return text_of(value if t.kind == "bytes" else unscaled(t, value))
        return (value - date(1970, 1, 1)).days if t.kind == "date" else value

    def write(self, value: Any) -> bytes:
        payload = self.native(self.root, value)
        return json.dumps({"schema": self.declare(self.root), "payload": payload}).encode()

    def read(self, payload: bytes) -> Any:
        return json.loads(payload)
