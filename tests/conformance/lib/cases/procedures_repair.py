"""The procedures for mistakes and failures: restores, disks and unclean elections."""

import contextlib
import re
import shutil
import subprocess
import time
from pathlib import Path

from harness.load import TOPIC, wait_until
from harness.machines import SEEDS, Machines, host
from harness.traffic import PARTITIONS, require

from cases.procedures import covers


def resume_retention(m: Machines) -> None:
    m.finds("retention paused")
    m.until("cluster config --default taffrail.retention.paused")


def back_up(m: Machines) -> set[int]:
    """Returns the records that the backup must hold. More are written afterwards."""
    m.stop(*SEEDS)
    for n in SEEDS:
        m.run(f"backup {n}.tar --config {m.config(n)}")
    saved = set(m.traffic.acknowledged)
    m.start(*SEEDS)
    m.healthy()
    m.traffic.flows()
    return saved


def give_up_all_but(m: Machines, saved: set[int]) -> None:
    """Call while the nodes are stopped. Every record that is sent later is judged in full."""
    m.traffic.given_up |= set(range(m.traffic.sent)) - saved


def restart_clients(m: Machines) -> None:
    """After a loss, the old producer may be refused and the old consumer may skip records."""
    traffic, due = m.traffic, m.traffic.sent + PARTITIONS
    wait_until(lambda: traffic.errors or due in traffic.acknowledged, 60, "stored or refused")
    traffic.stop()
    traffic.errors.clear()
    traffic.may_be_skipped |= set(range(traffic.sent))
    traffic.start(m.login())


def overwrite(file: Path, old: bytes) -> bool:
    """Damages every occurrence of these bytes, and returns whether there was one."""
    contents = file.read_bytes()
    file.write_bytes(contents.replace(old, b"?" * len(old)))
    return old in contents


@covers("offline-backups", "Take a backup", "Restore")
def restore(m: Machines) -> None:
    m.begin()
    saved = back_up(m)
    m.stop(*SEEDS)
    give_up_all_but(m, saved)
    for n in (1, 2):
        m.run(f"restore {n}.tar --config {m.config(n)} --name monday --yes")
    m.start(*SEEDS)
    m.finds("former generation")
    m.kill(3)
    m.run(f"restore 3.tar --config {m.config(3)} --name monday --yes")
    m.start(3)
    restart_clients(m)
    resume_retention(m)


@covers("offline-backups", "Restore on other machines")
def restore_elsewhere(m: Machines) -> None:
    m.begin()
    saved = back_up(m)
    moves = " ".join(f"--move {host(n)}={host(n + 10)}" for n in SEEDS)
    moves += f" --authority {m.authority}"
    for n in SEEDS:
        m.folder(n + 10).mkdir()
        m.run(f"restore {n}.tar --config {m.config(n + 10)} --name monday {moves}")
    m.start(11, 12, 13)
    original, m.admin = m.admin, m.folder(11) / "client.properties"
    resume_retention(m)
    m.healthy()
    # The original cluster has kept running, and has lost nothing.
    m.run(f"cluster health --command-config {original}")
    m.traffic.judge()
    give_up_all_but(m, saved)
    m.point_clients_at(11, 12, 13)
    m.traffic.start(m.login())


@covers("recovery", "Two histories")
def two_histories(m: Machines) -> None:
    """The directories of nodes 1 and 2 are put back by hand, and node 3 misses that."""

    def write(word: str) -> None:
        for i in range(5):
            m.run(f"produce t -v {word}{i}")

    m.prepare()
    m.start(*SEEDS)
    m.healthy()
    m.run("topic create t --partitions 1 --replicas 3")
    write("saved")
    m.kill(*SEEDS)
    for n in (1, 2):
        shutil.copytree(m.data(n), m.home / f"copy-{n}")
    m.start(*SEEDS)
    m.healthy()
    write("old")
    m.healthy()
    m.kill(*SEEDS)
    for n in (1, 2):
        shutil.rmtree(m.data(n))
        (m.home / f"copy-{n}").rename(m.data(n))
    m.start(1, 2)
    write("new")
    m.run(f"topic create {TOPIC} --partitions {PARTITIONS} --replicas 3")
    m.traffic.start(m.login())
    m.traffic.flows()
    for _ in range(2):
        m.log(3).unlink()
        m.start(3)
        m.attempt("produce t -v later --timeout 3s")
        m.finds("two histories")
        m.logs(3, "there are two histories")
        m.attempt("topic elect --all --timeout 3s")
        require(
            "old0" not in m.attempt("consume t --until-end --timeout 3s").stdout,
            "the former history is served",
        )
        m.traffic.flows()
        m.kill(3)
        m.finds("two histories", present=False)
    require(m.values("t")[5] == "new0", "the history of the majority is not served")
    m.start_empty(3)


@covers("trash", "Undelete a topic")
def undelete(m: Machines) -> None:
    m.begin()
    values = [f"order-{i}" for i in range(100)]
    m.run("topic create orders --partitions 1")
    m.run("produce orders", "\n".join(values))
    m.run("topic rm orders --yes")
    wait_until(lambda: "orders" in m.run("trash ls"), 20, "the topic is in the trash", 1)
    m.run("topic undelete orders")
    require(m.values("orders") == values, "the topic has other records")


@covers("troubleshooting", "A disk is full")
def full_disk(m: Machines) -> None:
    m.prepare()
    m.mount(m.data(3), "size=100m")
    m.begin()
    m.run("topic create bulk --partitions 2")
    with contextlib.suppress(OSError):
        (m.data(3) / "ballast").write_bytes(bytes(100 << 20))
    m.run("produce bulk", ("x" * 100_000 + "\n") * 400)
    m.finds("disk full")
    m.traffic.flows()
    m.mount(m.data(3), "remount,size=1g")
    require(len(m.values("bulk")) == 400, "records are missing")


@covers("troubleshooting", "A disk is not mounted")
def unmounted_disk(m: Machines) -> None:
    m.begin()
    m.stop(3)
    disk = m.data(3).rename(m.home / "disk")
    require("without data yet" in m.run(f"serve --check --config {m.config(3)}"), "no warning")
    m.configure(3, "node.new", False)
    m.refuses_start(3, "node.new")
    m.configure(3, "node.new", None)
    m.start(3)
    m.healthy()
    m.stop(3)
    shutil.rmtree(m.data(3))
    disk.rename(m.data(3))
    m.start(3)


@covers("recovery", "A damaged node refuses to start")
def damaged_journal(m: Machines) -> None:
    m.begin()
    m.kill(3)
    shard = m.data(3) / "shard-0"
    for file in shard.glob("promises-*"):
        file.write_bytes(b"?" * file.stat().st_size)
    for file in shard.glob("wal/*.wal"):
        overwrite(file, TOPIC.encode())
    m.refuses_start(3, "both copies of the journal")
    m.start_empty(3)


@covers("guarantees", "Acknowledging from memory")
@covers("recovery", "Unclean elections", "A partition waits for an absent broker")
def absent_replica(m: Machines) -> None:
    m.begin()
    m.run(f"topic alter {TOPIC} -C write.caching=true")
    m.traffic.flows()
    saved = set(m.traffic.acknowledged)
    time.sleep(1)  # Replicas sync within 100 ms.
    m.kill(*SEEDS)
    give_up_all_but(m, saved)
    m.start(1, 2)
    m.finds("replica in doubt")
    m.finds("broker away")
    m.until("topic elect --all --unclean")
    restart_clients(m)
    m.traffic.flows()
    m.start_empty(3)


def begin_with_short_wal(m: Machines) -> None:
    m.prepare()
    for n in SEEDS:
        m.configure(n, "node.shards", 1)
        m.configure(n, "storage.write_once", False)
    m.begin()
    m.run("topic create bulk --partitions 1")


def damage_everywhere(m: Machines, text: str) -> None:
    """Stops the nodes, and damages the text in their segments."""
    # These records push the text out of the write-ahead log, from which a start would repair it.
    m.run("produce bulk", ("x" * 100_000 + "\n") * 150)
    m.healthy()
    m.stop(*SEEDS)
    for n in SEEDS:
        files = m.data(n).glob("*/logs/*/*.log")
        require(sum(overwrite(file, text.encode()) for file in files), f"no segment holds {text}")


@covers("recovery", "No replica can repair the damage")
def damaged_records(m: Machines) -> None:
    begin_with_short_wal(m)
    m.run("topic create orders --partitions 1")
    values = [f"order-{i}-{'x' * 100_000}" for i in range(10)]
    for value in values:
        m.run("produce orders", value)
    damage_everywhere(m, "order-1-")
    m.start(*SEEDS)
    give_up_damage(m, values)


@covers("recovery", "Damage to the only replica")
def damaged_only_replica(m: Machines) -> None:
    """One bit flips in a record that the write-ahead log still holds."""
    m.begin(seeds=(1,))
    m.run("topic create orders --partitions 1")
    values = [f"order-{i}-" for i in range(10)]
    for value in values:
        m.run("produce orders", value)
    m.stop(1)
    files = [file for file in m.data(1).glob("shard-*/**/*") if file.is_file()]
    holders = [file for file in files if b"order-1-" in file.read_bytes()]
    require(holders, "no file holds the record")
    for file in holders:
        file.write_bytes(file.read_bytes().replace(b"order-1-", b"order-0-"))
    m.start(1)
    give_up_damage(m, values)
    require(len(values) == 9, f"intact records are lost: only {values} remain")


def give_up_damage(m: Machines, values: list[str]) -> None:
    """Removes from `values` the records of the topic orders that the election announces as lost."""
    m.traffic.flows()
    # A consumer waits at the damage, which the leader so discovers.
    with contextlib.suppress(subprocess.TimeoutExpired):
        require(m.attempt("consume orders --until-end", seconds=10).returncode, "damage is served")
    m.finds("replica damaged")
    announced = m.run("topic elect orders 0 --unclean")
    for first, last in reversed(re.findall(r"offsets (\d+) to (\d+) are lost", announced)):
        del values[int(first) : int(last) + 1]
    require(m.values("orders") == values, f"the loss is not the announced one: {announced}")


@covers("recovery", "The metadata is damaged on every node", "After a loss of metadata")
@covers("trash", "Strays")
def damaged_metadata(m: Machines) -> None:
    begin_with_short_wal(m)
    # Each user's rules fill a chunk, so the damage spares the earlier metadata.
    for user in ("early", "late", "latest"):
        rules = " ".join(f"--producer-of {user}-{i:0200}" for i in range(1300))
        m.run(f"acl grant {user} {rules}")
    m.run("topic create orders --partitions 1")
    m.run("produce orders -v paid")
    stray = m.partitions("orders")[0]["id"]
    damage_everywhere(m, "late-000")
    m.start(*SEEDS)
    m.logs(1, "waits for a repair")
    m.kill(*SEEDS)
    m.start(*SEEDS, flags="--unclean")
    resume_retention(m)
    require(m.succeeds(f"acl why early write early-{0:0200}"), "a change before the damage is lost")
    m.finds("stray logs")
    m.run(f"topic undelete orders --id={stray} --partial")
    require(m.values("orders") == ["paid"], "the records of the stray are lost")
    m.run(f"trash purge --yes -- {stray}")


def lose_two_disks(m: Machines, restarts: bool) -> None:
    m.begin()
    saved = set(m.traffic.acknowledged)
    m.healthy()  # The survivor now has those records.
    m.kill(2, 3)
    give_up_all_but(m, saved)
    m.start_empty(2, 3)
    if restarts:
        m.stop(1)
        m.start(1, flags="--unclean")
    else:
        m.finds("replica damaged")
        m.until("topic elect __cluster_metadata 0 --unclean")
    resume_retention(m)
    m.finds("broker away", present=False)
    m.until("topic elect --all --unclean")
    restart_clients(m)


@covers("recovery", "The disks of a majority are lost")
def lost_majority(m: Machines) -> None:
    lose_two_disks(m, restarts=False)


@covers("recovery", "The metadata has no leader")
def unclean_start(m: Machines) -> None:
    lose_two_disks(m, restarts=True)


@covers("recovery", "A damaged node refuses to start")
def founder_without_metadata(m: Machines) -> None:
    m.prepare()
    for n in SEEDS:
        m.configure(n, "cluster.seeds", [f"{host(1)}:19092"])
    m.begin()
    m.until("cluster safe-to-restart 1")
    m.stop(1)
    shutil.rmtree(m.data(1) / "shard-0")
    m.refuses_start(1, "--unclean")
    m.configure(1, "cluster.seeds", [f"{host(n)}:19092" for n in SEEDS])
    m.start_empty(1)
