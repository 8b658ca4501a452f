"""Requests as Python's dictionaries, over the layouts of lib/wire/layouts.py.

What a case does not say is zero, empty, or the layout's default; what the version does not have is
not sent.
"""

import re
import socket
import struct
import uuid
from typing import Any, NamedTuple

from wire import layouts, peek

ERRORS = {int(code): name for name, code in (word.split("=") for word in layouts.ERRORS.split())}
NUMBERS = {"i1": ">b", "i2": ">h", "i4": ">i", "i8": ">q", "u2": ">H", "f8": ">d", "bool": ">?"}
EMPTY = {"string": "", "bytes": b"", "uuid": uuid.UUID(int=0), "array": []}

Message = dict[str, Any]


class Versions(NamedTuple):
    first: int
    last: int

    def __contains__(self, version: object) -> bool:
        return isinstance(version, int) and self.first <= version <= self.last


class Field(NamedTuple):
    name: str
    kind: str  # A number, string, bytes, uuid, array or struct.
    nullable: bool
    default: str
    of: "str | list[Field]"  # Of an array: a kind, or fields; of a struct: fields.
    versions: Versions
    tag: int | None


class Layout(NamedTuple):
    key: int
    versions: Versions
    flexible: Versions
    usual: int
    request: list[Field]
    response: list[Field]


def versions(text: str) -> Versions:
    """Of `3`, `3-7`, `3+`, `none`, or of nothing: all."""
    if text == "none":
        return Versions(1, 0)
    first, to, last = re.fullmatch(r"(\d*)([-+]?)(\d*)", text or "0+").groups()  # type: ignore[union-attr]
    return Versions(int(first), 1 << 15 if to == "+" else int(last or first))


def fields(words: list[str]) -> list[Field]:
    """The fields up to the bracket that closes them, which is left."""
    found = []
    while words and words[0][0] not in "]}":
        name, _, rest = words.pop(0).partition(":")
        nullable, rest = rest.startswith("?"), rest.lstrip("?")
        of: str | list[Field] = ""
        if rest in ("[", "{"):
            kind = "array" if rest == "[" else "struct"
            of = words.pop(0) if kind == "array" and ":" not in words[0] else fields(words)
            rest = kind + words.pop(0)[1:]
        parts = re.fullmatch(r"(\w+)(?:=([^#/]*))?(?:#(\d+))?(?:/(.*))?", rest)
        if not parts:
            raise ValueError(f"no field: {name}:{rest}")
        kind, default, tag, since = parts.groups()
        number = None if tag is None else int(tag)
        found.append(Field(name, kind, nullable, default or "", of, versions(since), number))
    return found


def read_layouts() -> dict[str, Layout]:
    found = {}
    pattern = re.compile(
        r"^(\w+) (\d+) v(\S+) flexible (\S+) usual (\d+)\n  >(.*?)\n  <(.*?)(?=\n\w|\Z)",
        re.MULTILINE | re.DOTALL,
    )
    for name, key, valid, flexible, usual, *both in pattern.findall(layouts.REQUESTS.strip()):
        split = [
            re.sub(r"([\[{])", r"\1 ", re.sub(r"([\]}])", r" \1", text)).split() for text in both
        ]
        found[name] = Layout(
            int(key),
            versions(valid),
            versions(flexible),
            int(usual),
            fields(split[0]),
            fields(split[1]),
        )
    return found


LAYOUTS = read_layouts()


def unsigned(n: int) -> bytes:
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    out.append(n)
    return bytes(out)


class Writer:
    def __init__(self, version: int, flexible: bool):
        self.version = version
        self.flexible = flexible
        self.out = bytearray()

    def size(self, n: int | None, rigid: str) -> None:
        """Of something of n bytes or elements; None: of nothing."""
        self.out += (
            unsigned(0 if n is None else n + 1)
            if self.flexible
            else struct.pack(rigid, -1 if n is None else n)
        )

    def struct(self, of: list[Field], value: Message) -> None:
        if unknown := set(value) - {field.name for field in of}:
            raise ValueError(f"no such fields: {sorted(unknown)}")
        tagged = {}
        for field in of:
            if self.version not in field.versions:
                continue
            if field.tag is None:
                self.field(field, value.get(field.name, self.default(field)))
            elif field.name in value:
                inner = Writer(self.version, self.flexible)
                inner.field(field, value[field.name])
                tagged[field.tag] = inner.out
        if self.flexible:
            self.out += unsigned(len(tagged))
            for tag, data in sorted(tagged.items()):
                self.out += unsigned(tag) + unsigned(len(data)) + data

    @staticmethod
    def default(field: Field) -> Any:
        if field.kind in NUMBERS:
            return field.default == "true" if field.kind == "bool" else int(field.default or "0", 0)
        if field.nullable and (field.default == "null" or field.kind == "struct"):
            return None
        return EMPTY.get(field.kind, {})

    def field(self, field: Field, value: Any) -> None:
        if field.kind == "array":
            self.size(None if value is None else len(value), ">i")
            for each in value or ():
                if isinstance(field.of, str):
                    self.plain(field.of, each)
                else:
                    self.struct(field.of, each)
        elif field.kind == "struct":
            if field.nullable:
                self.out += struct.pack(">b", -1 if value is None else 1)
            if value is not None and not isinstance(field.of, str):
                self.struct(field.of, value)
        else:
            self.plain(field.kind, value)

    def plain(self, kind: str, value: Any) -> None:
        if kind in NUMBERS:
            self.out += struct.pack(NUMBERS[kind], value)
        elif kind == "uuid":
            self.out += value.bytes
        else:
            raw = value.encode() if isinstance(value, str) else value
            self.size(None if raw is None else len(raw), ">h" if kind == "string" else ">i")
            self.out += raw or b""


class Reader:
    def __init__(self, data: bytes, version: int, flexible: bool):
        self.data = data
        self.version = version
        self.flexible = flexible
        self.at = 0

    def take(self, n: int) -> bytes:
        if n < 0 or self.at + n > len(self.data):
            raise ValueError(f"an answer ends {self.at + n - len(self.data)} bytes too early")
        self.at += n
        return self.data[self.at - n : self.at]

    def number(self, form: str) -> Any:
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def unsigned(self) -> int:
        found = shift = 0
        while True:
            byte = self.take(1)[0]
            found |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return found

    def tags(self) -> dict[int, bytes]:
        found = {}
        for _ in range(self.unsigned()):
            tag = self.unsigned()
            found[tag] = self.take(self.unsigned())
        return found

    def size(self, rigid: str) -> int:
        return self.unsigned() - 1 if self.flexible else self.number(rigid)

    def struct(self, of: list[Field]) -> Message:
        """The fields that the version has; of those with tags, what was sent."""
        here = [field for field in of if self.version in field.versions]
        found = {field.name: self.field(field) for field in here if field.tag is None}
        sent = self.tags() if self.flexible else {}
        for field in here:
            if field.tag in sent:
                inner = Reader(sent[field.tag], self.version, True)
                found[field.name] = inner.field(field)
        return found

    def field(self, field: Field) -> Any:
        if field.kind == "array":
            n = self.size(">i")
            return None if n < 0 else [self.element(field.of) for _ in range(n)]
        if field.kind == "struct":
            return None if field.nullable and self.number(">b") < 0 else self.element(field.of)
        return self.plain(field.kind)

    def element(self, of: str | list[Field]) -> Any:
        return self.plain(of) if isinstance(of, str) else self.struct(of)

    def plain(self, kind: str) -> Any:
        if kind in NUMBERS:
            return self.number(NUMBERS[kind])
        if kind == "uuid":
            return uuid.UUID(bytes=bytes(self.take(16)))
        n = self.size(">h" if kind == "string" else ">i")
        return None if n < 0 else self.take(n).decode() if kind == "string" else bytes(self.take(n))


class Connection:
    """To one broker. A request that it answers by hanging up raises ConnectionError."""

    def __init__(self, address: str):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), 30)

    def send(self, api: str, version: int, **request: Any) -> None:
        """Sends a request, and does not read a response."""
        layout = LAYOUTS[api]
        flexible = version in layout.flexible
        writer = Writer(version, flexible)
        writer.out += (
            struct.pack(">hhi", layout.key, version, 1)
            + peek.string("conformance")
            + (b"\0" if flexible else b"")
        )
        writer.struct(layout.request, request)
        self.socket.sendall(struct.pack(">i", len(writer.out)) + writer.out)

    def ask(self, api: str, version: int | None = None, **request: Any) -> Message:
        """In the version that the layout calls usual, if none is given."""
        layout = LAYOUTS[api]
        version = layout.usual if version is None else version
        flexible = version in layout.flexible
        self.send(api, version, **request)
        try:
            answer = peek.answer(self.socket)
        except RuntimeError as hung_up:
            raise ConnectionError(str(hung_up)) from None
        reader = Reader(answer, version, flexible)
        reader.take(4)
        # Who asks for versions may not know yet how a header with tags is read.
        if flexible and api != "ApiVersions":
            reader.tags()
        found = reader.struct(layout.response)
        if reader.at != len(answer):
            raise ValueError(f"{len(answer) - reader.at} bytes are left of an answer to {api}")
        return found

    def close(self) -> None:
        self.socket.close()
