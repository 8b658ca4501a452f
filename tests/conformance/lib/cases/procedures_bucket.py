"""The procedures that need a bucket. Their commands are read from the manual's pages."""

import json
import re
import shutil
import threading
from typing import Any

from harness.load import wait_until
from harness.machines import SEEDS, Machines, host
from harness.store import Store
from harness.traffic import QUICK, require

from cases.procedures import TREE, covers

LEDGERS = ("orders", "payments", "balances")  # Tiered, backed up, and compacted.
SCHEMA = '{"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}]}'


def follow(m: Machines, page: str, section: str, old: str = "", new: str = "") -> str:
    text = (TREE / f"docs/operate/{page}.md").read_text()
    lines = re.findall(r"(?m)^taffrail (.+)$", text.split(f"## {section}\n")[1].split("\n## ")[0])
    require(lines, f"{section} has no commands")
    return "".join(m.run(line.replace(old, new)) for line in lines)


def listed(m: Machines, line: str) -> list[Any]:
    return json.loads(m.attempt(f"{line} -o json").stdout)


def refuses(m: Machines, line: str, status: int, saying: str) -> None:
    done = m.attempt(line)
    require(done.returncode == status and saying in done.stderr, f"{line}: {done}")


def prepare(m: Machines, store: Store, prefix: str) -> None:
    m.run(f"secure init {' '.join(map(host, SEEDS))}")
    for n in SEEDS:
        m.install(n)
        m.configure(n, "mirror.sources_dir", str(m.folder(n)))
        m.config(n).write_text(f"{m.config(n).read_text()}\n{store.table(prefix)}")


def create_orders(m: Machines) -> None:
    m.run("topic create orders --partitions 2 -C segment.ms=500")
    follow(m, "tiered-storage", "Tier a topic", "1h", "1s")


def await_cold_orders(m: Machines) -> None:
    def are_cold() -> bool:
        rows = listed(m, "tier status --partitions")
        return [bool(one["local_start"]) for one in rows if one["topic"] == "orders"] == [True] * 2

    wait_until(are_cold, 120, "orders leave the disks", 2)


class Teller(threading.Thread):
    """Transaction n writes to each partition of the ledgers, and commits the offset n + 1. Every
    fifth is aborted."""

    def __init__(self, name: str, login: dict[str, Any]) -> None:
        super().__init__(name=name, daemon=True)
        self.login = login
        self.committed = -1
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

        producer = Producer(self.login | {"transactional.id": self.name})
        consumer = Consumer(self.login | {"group.id": self.name})
        try:
            producer.init_transactions(30)
            n = 0
            while not self.stopping.wait(0.05):
                producer.begin_transaction()
                for topic in LEDGERS:
                    for p in (0, 1):
                        producer.produce(topic, f"{self.name}:{n}", f"{self.name}:{n}", p)
                producer.send_offsets_to_transaction(
                    [TopicPartition("payments", 0, n + 1)], consumer.consumer_group_metadata(), 15
                )
                if n % 5 == 4:
                    producer.flush(15)
                    producer.abort_transaction(15)
                else:
                    producer.commit_transaction(15)
                    self.committed = n
                n += 1
        except KafkaException:
            if not self.stopping.is_set():
                raise


def judge_ledgers(m: Machines, acknowledged: dict[str, int]) -> None:
    from confluent_kafka import Consumer, TopicPartition

    logs = [m.values(f"{topic} -p {p} --read-committed") for topic in LEDGERS for p in (0, 1)]
    for name, least in acknowledged.items():
        consumer = Consumer(m.login() | {"group.id": name})
        end = consumer.committed([TopicPartition("payments", 0)], 30)[0].offset
        consumer.close()
        require(end > least > 0, f"{name} had committed {least}, but its offset is {end}")
        for log in logs:
            found = [int(value.split(":")[1]) for value in log if value.startswith(name)]
            require(found == [n for n in range(end) if n % 5 != 4], f"{name} at {end}: {found}")


def fill_and_destroy(m: Machines) -> dict[str, int]:
    """Returns each teller's last commit before a whole backup."""
    m.start(*SEEDS)
    m.healthy()
    m.until("tier check")  # SeaweedFS takes seconds for its first object.
    follow(m, "bucket", "Configure the nodes")
    create_orders(m)
    m.run("topic create payments --partitions 2")
    m.run("topic create balances --partitions 2 -C cleanup.policy=compact")
    m.run("topic create users")
    (m.home / "user.avsc").write_text(SCHEMA)
    m.until("schema add users-value user.avsc")
    m.run("produce users --schema users-value", '{"name": "Ada"}\n')
    m.run("user add billing --write-config billing.properties")
    m.run("user add reports")
    m.run("acl grant billing --producer-of users")
    m.run("kafka-configs --alter --user billing --add-config producer_byte_rate=1234567")
    m.run("queue create jobs --partitions 1")
    m.run("produce jobs", "done\nwaiting\n")
    m.run("queue take jobs --count 1")
    login = m.login() | QUICK | {"logger": m.traffic.logger}
    tellers = [Teller(name, login) for name in ("ann", "bob", "eve")]
    follow(m, "backups", "Turn backups on")
    m.run("cluster config -C taffrail.backup.interval.ms=2s")
    await_cold_orders(m)
    acknowledged = {teller.name: teller.committed for teller in tellers}
    m.run("backup create --timeout 1m")
    require(all(teller.is_alive() for teller in tellers), "a transaction has failed")
    m.kill(*SEEDS)
    for teller in tellers:
        teller.stopping.set()
    for folder in (m.authority, *map(m.folder, SEEDS)):
        shutil.rmtree(folder)
    return acknowledged


@covers("bucket", "Configure the nodes")
@covers("backups", "Turn backups on")
@covers("restoring", "Restore a cluster", "After a restore")
def restore_from_bucket(m: Machines) -> None:
    """A cluster under transactions loses all its files, even its certificate authority."""
    store = m.servers.enter_context(Store(m.home))
    prepare(m, store, "prod")
    acknowledged = fill_and_destroy(m)
    prepare(m, store, "next")
    for n in SEEDS:
        (m.folder(n) / "prod.toml").write_text(store.table("prod"))
    m.begin()
    billing = m.home / "billing.properties"
    old_login = re.findall(r"(?m)^sasl\..*\n", billing.read_text())
    billing.write_text(re.sub(r"(?m)^sasl\..*\n", "", m.admin.read_text()) + "".join(old_login))
    refuses(m, "produce users -v x --command-config billing.properties", 5, "billing")
    m.run("user add reports --write-config reports.properties")
    require("balances" in m.run("backup restore --from prod --dry-run"), "nothing was listed")
    said = follow(m, "restoring", "Restore a cluster")
    require("passwords: reports" in said, "it has not warned")
    m.run("topic ls --command-config reports.properties")
    judge_ledgers(m, acknowledged)
    require("Ada" in m.run("consume users --until-end --decode"), "the schema is lost")
    (m.home / "user.avsc").write_text(SCHEMA.replace("User", "Other"))
    m.run("schema add others-value user.avsc")
    m.run("produce users -v x --command-config billing.properties")
    refuses(m, "produce orders -v x --command-config billing.properties", 5, "orders")
    require("1234567" in m.run("kafka-configs --describe --user billing"), "the quota is lost")
    require(m.run("queue take jobs --count 1").startswith("waiting"), "the queue has moved")
    follow(m, "restoring", "After a restore")
    wait_until(
        lambda: {one["borrowing"] for one in listed(m, "tier status")} == {False}, 90, "copied", 1
    )
    for n in SEEDS:
        (m.folder(n) / "prod.toml").unlink()
    m.roll()
    judge_ledgers(m, acknowledged)
    teller = Teller("ann", m.login())
    wait_until(lambda: teller.committed > 0, 60, "an old transactional id commits")
    teller.stopping.set()
    teller.join()
    m.run("backup create --timeout 1m")


@covers("backups", "Verify a backup", "Keep or remove a backup")
@covers("restoring", "Restore a topic")
@covers("tiered-storage", "Tier a topic", "When the bucket fails", "Stop tiering")
def tiered_topic(m: Machines) -> None:
    store = m.servers.enter_context(Store(m.home))
    prepare(m, store, "prod")
    m.begin()
    create_orders(m)
    for p in (0, 1):
        m.run(f"produce orders -p {p} -v old")
    first = listed(m, "backup create --timeout 1m")[0]
    await_cold_orders(m)
    store.kill()
    m.run("produce orders -v new")
    refuses(m, "tier check", 10, "bucket unreachable")
    store.start()
    m.until("tier check")
    follow(m, "tiered-storage", "When the bucket fails")
    second = listed(m, "backup create --timeout 1m")[0]
    require("records of load" in m.run("backup create --timeout 1m"), "a topic is omitted silently")
    require("orders" in follow(m, "backups", "Verify a backup"), "the topic was not verified")
    follow(m, "backups", "Keep or remove a backup", "ID", second["id"])
    refuses(m, f"backup restore --id {second['id']} --yes", 6, "no backup")
    refuses(m, "backup restore --topics orders --yes", 7, "--prefix")
    follow(m, "restoring", "Restore a topic", "-2h", first["time"])
    require(m.values("old.orders") == ["old", "old"], "the first backup has other records")
    said = follow(m, "tiered-storage", "Stop tiering", "orders", "old.orders")
    require("only in the bucket" in said, "the loss was not announced")
    wait_until(lambda: not m.values("old.orders"), 60, "the history is deleted", 2)
    m.run("backup keep " + listed(m, "backup ls")[-1]["id"])
    require("backups" in m.run("topic rm orders --yes"), "the backups were not mentioned")
    wait_until(lambda: "was tiered" in m.attempt("topic undelete orders").stderr, 20, "refused", 1)
    m.run("backup restore --topics orders --yes")
    require(sorted(m.values("orders")) == ["new", "old", "old"], "the deleted topic lacks records")
    refuses(m, "tier purge 1 --yes", 6, "")
    m.run("tier claim --yes")
    m.run("topic alter load -C taffrail.backup=true")
    m.until("backup create --timeout 1m")
    m.run("backup restore --topics load --prefix old. --yes")
    require("old.load" in m.run("group show app"), "a group with members got no offsets")
    restore_lost_partition(m)


def restore_lost_partition(m: Machines) -> None:
    def has_restarted() -> bool:
        m.attempt("topic elect single 0 --unclean")
        return m.succeeds("produce single -v later --timeout 3s")

    m.run("topic create single -p 1 -r 1 -C taffrail.backup=true")
    m.run("produce single -v saved")
    m.until("backup create --timeout 1m")
    node = m.partitions("single")[0]["leader"]
    m.healthy()
    m.kill(node)
    m.start_empty(node)
    wait_until(has_restarted, 60, "the partition restarts empty", 1)
    m.until("backup create --timeout 1m")
    m.finds("line kept")
    said = m.run("backup restore --topics single --prefix late. --dry-run")
    advice = re.findall(r"`taffrail (backup restore .*?)`", said)
    require(advice, f"a backup from after the loss is chosen silently: {said}")
    m.run(advice[0])
    require(m.values("old.single") == ["saved"], "the advice restores other records")
