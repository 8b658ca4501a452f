"""A cluster is destroyed, and its bucket loses objects. The cluster that is restored from the rest
then loses its own archive. The commands are read from the manual's pages.

Each record has a unique mark, so the bytes of a deleted object tell which records it held. These
records, the offsets that the commands list, and the records that the restore lacks must agree.
"""

import json
import re
import shutil
from functools import partial
from typing import Any, NamedTuple

from harness.load import TOPIC, wait_until
from harness.machines import SEEDS, Machines
from harness.store import Store
from harness.traffic import PARTITIONS, require

from cases.procedures import TREE, covers
from cases.procedures_bucket import follow, listed, prepare, refuses

TOPICS = {"orders": 2, "payments": 4, "balances": 3}  # Tiered, backed up, and compacted.
OFFSETS_TOPIC = "__consumer_offsets"
GROUPS = tuple(f"readers-{n}" for n in range(4))  # Each has its own partition of that topic.
BATCH = 20  # The records that a partition gets in one round.
KEYS = 5
MARK = re.compile(r"<[a-z]+/\d+/\d+>")
UNHEALTHY = 10


class Place(NamedTuple):
    topic: str
    partition: int
    offset: int

    @property
    def mark(self) -> str:
        return f"<{self.topic}/{self.partition}/{self.offset}>"


Records = dict[Place, str]
Positions = dict[str, dict[int, int]]  # By group and partition.


class Before(NamedTuple):
    """The old cluster at its last backup."""

    backup: str
    bundles: set[str]  # The keys of that backup's bundles.
    records: Records
    positions: list[Positions]  # Before the first commit, and after each commit.
    users: list[Any]
    rules: list[Any]


def commands(page: str, section: str) -> list[str]:
    text = (TREE / f"docs/operate/{page}.md").read_text()
    return re.findall(r"(?m)^taffrail (.+)$", text.split(f"## {section}\n")[1].split("\n## ")[0])


def write_round(m: Machines, turn: int, topic: str, padding_bytes: int = 0) -> None:
    for p in range(TOPICS[topic]):
        places = (Place(topic, p, turn * BATCH + n) for n in range(BATCH))
        lines = (f"k{one.offset % KEYS}:{one.mark}{'.' * padding_bytes}\n" for one in places)
        m.run(f"produce {topic} -p {p} -K : -H round={turn}", "".join(lines))


def read(m: Machines, *topics: str) -> Records:
    """Each record's time, key, headers and value."""
    done = m.attempt(f"consume {' '.join(topics)} --until-end -f '%t %p %o %d %k %h %v\\n'")
    require(done.returncode == 0, done.stderr)
    rows = [line.split(" ", 3) for line in done.stdout.splitlines()]
    records = {Place(topic, int(p), int(offset)): rest for topic, p, offset, rest in rows}
    require(len(records) == len(rows), "an offset was read twice")
    return records


def expect_records(found: Records, expected: Records) -> None:
    require(not (lost := expected.keys() - found.keys()), f"records are lost: {sorted(lost)}")
    require(not (more := found.keys() - expected.keys()), f"records appear: {sorted(more)}")
    changed = [place for place in found if found[place] != expected[place]]
    require(not changed, f"records have changed: {changed}")


def positions(m: Machines) -> Positions:
    """The groups' committed offsets in `payments`."""
    from confluent_kafka import Consumer, TopicPartition

    found = {}
    for group in GROUPS:
        consumer = Consumer(m.login() | {"group.id": group})
        asked = [TopicPartition("payments", p) for p in range(TOPICS["payments"])]
        committed = consumer.committed(asked, 60)
        found[group] = {one.partition: one.offset for one in committed if one.offset >= 0}
        consumer.close()
    return found


def back_up(m: Machines) -> str:
    done = m.attempt("backup create --timeout 2m -o json")
    require(done.returncode == 0, f"the backup has failed, or is partial: {done}")
    (backup,) = json.loads(done.stdout)
    require(backup["whole"], f"the backup is partial: {backup}")
    return backup["id"]


def local_starts(m: Machines) -> list[int]:
    rows = listed(m, "tier status --partitions")
    return [one["local_start"] for one in rows if one["topic"] == "orders"]


def are_cold(m: Machines, end: int) -> bool:
    return local_starts(m) == [end] * TOPICS["orders"]


def start(m: Machines, store: Store, prefix: str) -> None:
    prepare(m, store, prefix)
    for n in SEEDS:
        m.configure(n, "node.shards", 1)  # A broker then writes one bundle for each backup.
        m.configure(n, "topics.retention_check_ms", 1000)
        if prefix != "prod":
            (m.folder(n) / "prod.toml").write_text(store.table("prod"))
    m.start(*SEEDS)
    m.healthy()
    m.until("tier check")


def check_access(m: Machines) -> None:
    login = "--command-config billing.properties"
    m.run(f"consume payments --until-end --count 1 {login}")
    refuses(m, f"consume balances --until-end {login}", 5, "balances")  # A rule denies it.
    refuses(m, f"produce payments -v x {login}", 5, "payments")  # No rule allows it.


def fill(m: Machines, store: Store) -> Before:
    m.run("topic create orders -p 2 -C segment.ms=500")
    follow(m, "tiered-storage", "Tier a topic", "1h", "1s")
    m.run("topic create payments -p 4")
    m.run("topic create balances -p 3 -C cleanup.policy=compact -C max.compaction.lag.ms=1000")
    m.run("user add billing --write-config billing.properties")
    m.run("user add reports")
    m.run("acl grant billing --consumer-of '*' --group billing")
    m.run("acl grant billing --deny --operation all --topic balances")
    check_access(m)
    m.run("cluster config -C taffrail.backup.interval.ms=1h")
    follow(m, "backups", "Turn backups on")
    for turn in range(3):
        write_round(m, turn, "orders")
        write_round(m, turn, "payments", 20_000)  # Three rounds earn an object of their own.
        write_round(m, turn, "balances")
        wait_until(partial(are_cold, m, (turn + 1) * BATCH), 120, "orders leave the disks", 1)
        back_up(m)
    compacted = KEYS * TOPICS["balances"]
    wait_until(lambda: len(read(m, "balances")) == compacted, 120, "balances are compacted", 1)
    back_up(m)
    # Later records stay as they are written, and only in bundles.
    m.run("topic alter orders -C local.retention.ms=1h")
    m.run("topic alter balances --default max.compaction.lag.ms -C min.compaction.lag.ms=1h")
    history: list[Positions] = [{group: {} for group in GROUPS}]
    for turn in (3, 4):
        for topic in TOPICS:
            write_round(m, turn, topic)
        for n, group in enumerate(GROUPS):
            m.run(f"group seek {group} -t payments --to {turn * BATCH + n}")
        history.append(positions(m))
        require(all(history[-1].values()), f"a group has no offsets: {history[-1]}")
        earlier = set(store.keys())
        backup = back_up(m)
    bundles = {key for key in store.keys() if "/bundles/" in key} - earlier
    require(len(bundles) == len(SEEDS), f"not every broker has written a bundle: {bundles}")
    require(are_cold(m, 3 * BATCH), "the history of orders is on the disks")
    records = read(m, *TOPICS)
    require(all(place.mark in text for place, text in records.items()), "a mark is misplaced")
    return Before(backup, bundles, records, history, listed(m, "user ls"), listed(m, "acl ls"))


def damage(store: Store, before: Before) -> str:
    """Deletes a middle object of orders-0, and a bundle. Returns the bytes that they held."""
    texts = {key: store.read(key).decode("latin-1") for key in store.keys()}
    middle = [key for key, text in texts.items() if Place("orders", 0, BATCH).mark in text]
    (own,) = (key for key in middle if "/bundles/" not in key)
    line = sorted(key for key in texts if key.startswith(own.rpartition("/")[0]))
    require(own in line[1:-1], f"{own} is not in the middle of {line}")
    (bundle,) = (
        key for key in before.bundles if Place("payments", 0, 4 * BATCH).mark in texts[key]
    )
    for key in (own, bundle):
        store.bucket.send("DELETE", f"/{key}")
    return texts[own] + texts[bundle]


def announced(m: Machines, line: str) -> set[Place]:
    """Runs a command that must find damage, and returns the offsets that it lists."""
    done = m.attempt(line)
    require(done.returncode == UNHEALTHY, f"{line}: {done}")
    pattern = r"(?m)^problem: records missing: (\S+)-(\d+): offsets (\d+) to (\d+)"
    gaps = re.findall(pattern, done.stderr)
    require(len(gaps) == done.stderr.count("problem: "), f"{line} has other problems: {done}")
    return {Place(t, int(p), n) for t, p, low, high in gaps for n in range(int(low), int(high) + 1)}


def restore(m: Machines, before: Before, deleted: str) -> Records:
    """Returns the records that are left."""
    ls, verify, _waiting_restore, turn_on = commands("restoring", "Restore a cluster")
    (skipping,) = commands("restoring", "Restore what is left of a damaged backup")
    require(before.backup in m.run(ls), "the last backup is not listed")
    missing = announced(m, verify)
    require(announced(m, skipping) == missing, "the restore lists other offsets than `verify`")
    m.run(turn_on)

    gone = {place for place in missing if place.topic != OFFSETS_TOPIC}
    differing = {place.mark for place in gone} ^ set(MARK.findall(deleted))
    require(not differing, f"the list differs from the deleted objects in {sorted(differing)}")
    require(gone <= before.records.keys(), "offsets are listed that the old cluster lacked")
    left = {place: text for place, text in before.records.items() if place not in gone}
    expect_records(read(m, *TOPICS), left)
    for topic, count in TOPICS.items():
        ends = [one["end"] for one in m.partitions(topic)]
        require(ends == [5 * BATCH] * count, f"{topic} would reuse offsets: it ends at {ends}")

    # A commit has a record for each partition of `payments`. A bundle holds the latest commits.
    lost = {group: deleted.count(group) // TOPICS["payments"] for group in GROUPS}
    require(0 in lost.values(), "the deleted bundle held every group")
    count = sum(lost.values()) * TOPICS["payments"]
    require(count == len(missing - gone), f"{lost} commits are lost, but not {missing - gone}")
    expected = {group: before.positions[-1 - lost[group]][group] for group in GROUPS}
    require((found := positions(m)) == expected, f"the groups are at {found}, not at {expected}")

    require(listed(m, "user ls") == before.users, "the users differ")
    require(listed(m, "acl ls") == before.rules, "the rules differ")
    billing = m.home / "billing.properties"
    old_login = re.findall(r"(?m)^sasl\..*\n", billing.read_text())
    billing.write_text(re.sub(r"(?m)^sasl\..*\n", "", m.admin.read_text()) + "".join(old_login))
    check_access(m)
    print(f"disaster: {len(gone)} of {len(before.records)} records are lost as listed", flush=True)
    return left


def lose_archive(m: Machines, store: Store, records: Records) -> None:
    def has_copied() -> bool:
        return {one["borrowing"] for one in listed(m, "tier status")} == {False}

    follow(m, "restoring", "After a restore")
    wait_until(has_copied, 120, "no topic borrows its history", 1)
    forgotten = back_up(m)
    m.healthy()
    for key in store.keys():
        if key.startswith("next/"):
            store.bucket.send("DELETE", f"/{key}")
    refuses(m, "tier check", UNHEALTHY, "not this cluster's bucket")

    (leave,) = commands("bucket", "A lost bucket, or no more backups")
    done = m.attempt(leave)
    require(done.returncode != 0 and "orders" in done.stderr, f"a topic is tiered, but {done}")
    starts = local_starts(m)
    follow(m, "tiered-storage", "Stop tiering")
    m.run(leave)
    follow(m, "tiered-storage", "Tier a topic")
    newest = back_up(m)
    m.healthy()
    m.run("backup verify")
    backups = [one["id"] for one in listed(m, "backup ls")]
    require(newest in backups and forgotten not in backups, f"the backups are {backups}")

    # Only the records that were not on the disks are lost, and the new archive has all others.
    left = {
        place: text
        for place, text in records.items()
        if place.topic != "orders" or place.offset >= starts[place.partition]
    }
    expect_records(read(m, *TOPICS), left)
    m.run(f"backup restore --topics '{'|'.join(TOPICS)}' --prefix again. --yes")
    copies = read(m, *(f"again.{topic}" for topic in TOPICS))
    expect_records(copies, {p._replace(topic=f"again.{p.topic}"): left[p] for p in left})


@covers("restoring", "Restore what is left of a damaged backup")
@covers("bucket", "A lost bucket, or no more backups")
def disaster(m: Machines) -> None:
    store = m.servers.enter_context(Store(m.home))
    start(m, store, "prod")
    before = fill(m, store)
    m.kill(*SEEDS)
    for folder in (m.authority, *map(m.folder, SEEDS)):
        shutil.rmtree(folder)
    deleted = damage(store, before)
    start(m, store, "next")
    left = restore(m, before, deleted)
    m.run(f"topic create {TOPIC} --partitions {PARTITIONS}")
    m.traffic.start(m.login())
    m.traffic.flows()
    lose_archive(m, store, left)
