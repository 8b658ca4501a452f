"""The cases of tests/conformance/pipe_values. Arguments: SEED CASES REGISTRY COMMAND..."""

import itertools
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from decimal import Decimal
from random import Random
from typing import Any

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from value_formats import EPOCH, Avro, Connect, Format, JsonSchema, Protobuf, Type

REGISTERED = (Avro, Protobuf, JsonSchema)
PAIRS = [*itertools.product((*REGISTERED, Connect), REGISTERED), (Connect, Connect)]
PLAIN = ["boolean", "int", "long", "float", "double", "string", "bytes"]
LEAVES = [*PLAIN, "decimal", "instant", "date", "clock"]
RECORD_COUNT = 20
REGISTRY = SchemaRegistryClient({"url": sys.argv[3]})


def draw_type(r: Random, kind: str, name: str, has_unions: bool) -> Type:
    kinds = LEAVES + ["record"] * (2 if len(name) < 4 else 0)
    if kind == "union":
        alike = (Type("long", "cents"),)
        branches = [Type(each, f"{name}_{each}") for each in (*PLAIN, "enum")]
        branches += [
            Type(each, f"{name}_{i}", alike) for i, each in enumerate(("record", "record", "map"))
        ]
        return Type(kind, name, tuple(r.sample(branches, r.randint(2, len(branches)))))
    if kind == "record":
        kinds += ["array", "map", "optional"] * 2 + ["union"] * (8 if has_unions else 0)
    count = r.randint(2, 9) if kind == "record" else 0 if kind in LEAVES else 1
    parts = (draw_type(r, r.choice(kinds), f"{name}{i}", has_unions) for i in range(count))
    return Type(kind, name, tuple(parts), r.choice([0, 2, 3, 6]))


def draw_value(r: Random, t: Type) -> Any:
    if t.kind == "record":
        return {part.name: draw_value(r, part) for part in t.parts}
    if t.kind in ("array", "map"):
        keys = sorted(r.sample(["", "@type", "cents", "long", "map", "é"], r.randrange(3)))
        items = {key: draw_value(r, t.parts[0]) for key in keys}
        return items if t.kind == "map" else list(items.values())
    if t.parts:
        branch = r.choice(t.parts)
        value = draw_value(r, branch)
        return None if r.random() < 0.2 else (branch, value) if t.kind == "union" else value
    fraction = r.randrange(10**t.scale) * 10 ** (6 - t.scale)
    moment = EPOCH + timedelta(seconds=r.randint(-(10**10), 10**11), microseconds=fraction)
    digits = r.choice([2, 9, 17, 37])
    return {
        "boolean": r.random() < 0.5,
        "int": r.choice([0, -(2**31), r.getrandbits(31)]),
        "long": r.choice([0, 5, -(2**63), r.getrandbits(63)]),
        "float": r.randint(-4000, 4000) / 8,
        "double": r.choice([5.0, 0.1, r.uniform(-1, 1) * 10.0 ** r.randint(-300, 300)]),
        "string": r.choice(["", "A", "NaN", "12", "null", "3q2+7w==", 'é"\\\0😀', "2020-01-01"]),
        "bytes": r.choice([b"A", r.randbytes(r.randrange(9))]),
        "enum": r.choice(["A", "NaN"]),
        "decimal": Decimal(r.randint(-(10**digits), 10**digits)).scaleb(-t.scale),
        "instant": moment,
        "date": moment.date(),
        "clock": moment.time(),
    }[t.kind]


def taffrail(*words: str, given: str = "") -> str:
    done = subprocess.run(
        [*sys.argv[4:], *words], input=given, capture_output=True, text=True, timeout=120
    )
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def create(topic: str, its: Format) -> bytes:
    """Returns what precedes the payload of each record."""
    taffrail("topic", "create", topic, "-p", "1")
    if not its.registry_type:
        return b""
    return b"\0" + int(
        REGISTRY.register_schema(topic, Schema(its.text, its.registry_type))
    ).to_bytes(4)


def expression(style: int, root: Type, whole: str) -> str:
    """One of four ways to say that nothing changes."""

    def field(t: Type) -> str:
        arrow = "->>" if style == 3 and not t.parts and t.kind != "boolean" else "->"
        return f"'{t.name}', {whole}{arrow}'{t.name}'"

    if style < 2:
        return whole if style == 0 else f"json_remove(json_set({whole}, '$.x', 1), '$.x')"
    return f"json_object({', '.join(map(field, root.parts))})"


def run_case(seed: int) -> None:
    r = Random(seed)
    first, second = PAIRS[seed % len(PAIRS)]
    root = draw_type(r, "record", "f", first is second is Avro)
    source, target = first(root, r), second(root, r)
    values = [draw_value(r, root) for _ in range(RECORD_COUNT)]
    before, after = create(f"in{seed}", source), create(f"out{seed}", target)
    lines = "".join((before + source.write(value)).hex() + "\n" for value in values)
    taffrail("produce", f"in{seed}", "-Z", "-f", r"%v{hex}\n", given=lines + "\n")

    made = expression(
        seed // len(PAIRS) % 4, root, "value->'payload'" if first is Connect else "value"
    )
    flags = ["--schema", f"out{seed}", *([] if made == "value" else ["--value", made])]
    if second is Connect:
        flags = ["--value", f"json_set(value, '$.payload', {made})"]
    taffrail("pipe", f"in{seed}", f"out{seed}", "-g", f"g{seed}", "-e", *flags)
    reading = ["--read-committed", "-n", str(RECORD_COUNT + 1), "-f", r"%v{hex}\n"]
    *results, tombstone = taffrail("consume", f"out{seed}", *reading).splitlines()
    assert tombstone == "", tombstone
    for value, result in zip(values, map(bytes.fromhex, results), strict=True):
        found, expected = target.read(result[len(after) :]), target.read(target.write(value))
        assert result.startswith(after) and found == expected, (flags, found, expected)


def main() -> int:
    seeds = range(int(sys.argv[1]), int(sys.argv[1]) + int(sys.argv[2]))
    with ThreadPoolExecutor(4) as pool:
        runs = {seed: pool.submit(run_case, seed) for seed in seeds}
    failed = {seed: run.exception() for seed, run in runs.items() if run.exception()}
    for seed, why in failed.items():
        print(f"FAILED --seed {seed}: {' '.join(repr(why).split())}")
    print(f"{len(seeds) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
