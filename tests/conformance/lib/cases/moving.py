"""The applications that move between clusters, and what must hold for each of them.

orders      an idempotent producer writes it, and a group of each library reads it
payments    transactions, of which every third is aborted
prices      compacted before a mirror begins, so the copy has gaps
count-in    Kafka Streams counts its words into count-out, exactly once
"""

import collections
import contextlib
import itertools
import re
import time
from collections.abc import Callable, Iterable
from typing import Any

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient
from harness import install
from harness.load import wait_until
from harness.programs import attempt
from harness.sites import Site

from cases import groups
from cases.apps import Running
from cases.exactly_once import Repeated, expect_once

PARTITIONS = 3
KEYS = 30
LIMIT = 120
QUIET = {"log_level": 0, "reconnect.backoff.max.ms": 1000}
Place = tuple[int, int]
Stored = collections.namedtuple("Stored", "key value timestamp")


def say(text: str) -> None:
    print(time.strftime("%T"), text, flush=True)


def expect(pattern: str, said: str) -> None:
    if not re.search(pattern, said):
        raise RuntimeError(f"no /{pattern}/ in: {said or 'a success'}")


def dump(site: Site, topic: str, isolation: str = "read_committed") -> dict[Place, Stored]:
    settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}
    settings |= {"isolation.level": isolation, "check.crcs": True, "fetch.wait.max.ms": 50}
    found = {}
    with contextlib.closing(Consumer(site.login() | QUIET | settings)) as consumer:
        left = set(range(PARTITIONS))
        consumer.assign([TopicPartition(topic, partition, -2) for partition in left])
        while left:
            message = consumer.poll(60)
            if message is None:
                raise RuntimeError(f"{topic} of {site.name} cannot be read to its end")
            if not message.error():
                place = message.partition(), message.offset()
                found[place] = Stored(message.key(), message.value(), message.timestamp())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                left.discard(message.partition())
            else:
                raise RuntimeError(f"{topic} of {site.name}: {message.error()}")
    return found


def eventually(check: Callable[[], object]) -> None:
    deadline = time.monotonic() + LIMIT
    while why := attempt(check):
        if time.monotonic() > deadline:
            raise RuntimeError(why)
        time.sleep(1)


def expect_equal_records(source: Site, copy: Site) -> None:
    topics = ("orders", "payments", "prices", "count-in", "count-out")
    for topic, isolation in itertools.product(topics, ("read_committed", "read_uncommitted")):
        found, due = (dump(site, topic, isolation).items() for site in (copy, source))
        expect_once(f"{topic} of {copy.name} with {isolation}", found, due)


def transact(producer: Any, topic: str, pairs: Iterable[tuple[str, str]], commits: bool) -> bool:
    """Returns whether the transaction is committed."""
    producer.begin_transaction()
    try:
        for key, value in pairs:
            producer.produce(topic, value, key)
        producer.flush(LIMIT)
        if commits:
            producer.commit_transaction(LIMIT)
            return True
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
    producer.abort_transaction(LIMIT)
    return False


def read_to_end(member: groups.Member, due: set[Place]) -> list[Place]:
    last = dict(sorted(due)).items()
    groups.until(lambda: all(at in member.seen for at in last), "reading to the end", [member])
    return list(member.seen.elements())


class Applications:
    def __init__(self, clients: list[str], has_new_protocol: bool) -> None:
        self.commands = {name: install.CLIENTS[name]() for name in clients}
        self.groups = {name: (name, "classic") for name in clients}
        if has_new_protocol and "confluent" in clients:
            self.groups["confluent-848"] = ("confluent", "consumer")
        self.apps = install.apps()
        self.members: dict[str, groups.Member] = {}
        self.streams: Running | None = None
        self.written = 0
        self.paid: list[bytes] = []
        self.consumed: set[Place] = set()  # What every group has read and committed.

    def set_up(self, site: Site) -> None:
        site.add_user("app")
        site.grant("app", "all", "topic", "group", "txn")
        shape = ("-p", str(PARTITIONS), "-r", "3")
        for topic in ("orders", "payments", "count-in", "count-out"):
            site.command("topic", "create", topic, *shape)
        compacted = ("cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0.001")
        site.command("topic", "create", "prices", *shape, *(f"--config={c}" for c in compacted))
        self.connect(site)
        # Each pass replaces some keys, so compaction removes whole batches and parts of others.
        for step in (1, 1, 2, 4, 3, 2, 5):
            pairs = ((f"k{key}", str(step)) for key in range(0, KEYS, step))
            transact(self.payer, "prices", pairs, commits=step != 4)
        self.producer.produce("prices", None, "k7")

        def is_compacted() -> bool:
            for partition in range(PARTITIONS):
                self.producer.produce("prices", "", f"roll {time.time_ns()}", partition)
            self.producer.flush(LIMIT)
            keys = [one.key for one in dump(site, "prices", "read_uncommitted").values()]
            return len(keys) == len(set(keys))

        wait_until(is_compacted, LIMIT, "the source has compacted prices", 1.5)

    def connect(self, site: Site) -> None:
        self.site = site
        settings = site.login() | QUIET | {"enable.idempotence": True}
        self.producer = Producer(settings | {"compression.type": "gzip"})
        # With the smallest fetch, kafka-go never gets past a compressed batch whose last record
        # compaction has removed. So the transactions, which also write prices, are not compressed.
        self.payer = Producer(settings | {"transactional.id": "payer"})
        self.payer.init_transactions(LIMIT)

    def write(self) -> None:
        numbers = range(self.written, self.written + 12)
        self.written = numbers.stop
        for n in numbers:
            self.producer.produce("orders", str(n), partition=n % PARTITIONS)
            self.producer.produce("count-in", f"w{n % KEYS}", partition=n % PARTITIONS)
        pairs = ((str(n), str(n)) for n in numbers)
        if transact(self.payer, "payments", pairs, commits=self.written % 36 != 0):
            self.paid += [b"%d" % n for n in numbers]
        if self.producer.flush(LIMIT):
            raise RuntimeError(f"{self.site.name} does not take records")

    def join(self, site: Site, group: str, topic: str) -> groups.Member:
        client, protocol = self.groups[group]
        login = site.login(for_java=client.startswith("java"))
        if client == "kcat":  # Kafka 4 refuses the SCRAM login of Debian 12's librdkafka.
            login["sasl.mechanism"] = "PLAIN"
        if topic == "prices":
            login["max.partition.fetch.bytes"] = 1
        file = site.save(f"{site.name}-{topic}-{group}", login)
        command = ["env", f"CLIENT_SECURITY={file}", f"KCAT_CONFIG={file}", *self.commands[client]]
        return groups.Member(client, command, site.bootstrap, f"{topic}-{group}", topic, protocol)

    def keep_running(self) -> None:
        """Some drivers end at the first error of a broker, and are then started again."""
        for group in self.groups:
            if group not in self.members or self.members[group].child.poll() is not None:
                self.members[group] = self.join(self.site, group, "orders")
        if self.streams is None or self.streams.child.poll() is not None:
            settings = {"session.timeout.ms": 15000, "repartition.purge.interval.ms": 2000}
            settings |= {"transaction.timeout.ms": 30000}
            file = self.site.save("streams", self.site.login(for_java=True) | settings)
            words = ["ExactCount", self.site.bootstrap, "count", f"{self.site.home}/state", file]
            self.streams = Running([*self.apps, *words], f"{self.site.directory}/streams.log")

    def start(self, site: Site) -> None:
        """Each group must read exactly the records that it has not read before."""
        if site is not self.site:
            self.connect(site)
        self.write()
        due = dump(site, "orders").keys() - self.consumed
        # They start in turn, because their sessions are too short for an overloaded machine.
        for group in self.groups:
            self.members[group] = self.join(site, group, "orders")
            expect_once(f"orders for {group}", read_to_end(self.members[group], due), due)
        eventually(self.expect_exact_results)

    def read_through_gaps(self, site: Site) -> None:
        due = set(dump(site, "prices"))
        for group in self.commands:
            member = self.join(site, group, "prices")
            try:
                seen = read_to_end(member, due)
            finally:
                member.kill()
            if group == "segmentio":  # It delivers markers as records.
                seen = [place for place in seen if place in due]
            expect_once(f"prices for {group}", seen, due)

    def under_load(self) -> Repeated:
        def step(_: int) -> None:
            self.keep_running()
            self.write()

        return Repeated(step, 2)

    def expect_exact_results(self) -> None:
        self.keep_running()
        numbers = range(self.written)
        for topic, due in ("orders", [b"%d" % n for n in numbers]), ("payments", self.paid):
            expect_once(topic, (one.value for one in dump(self.site, topic).values()), due)
        counts = ((one.key, int(one.value)) for one in dump(self.site, "count-out").values())
        expect_once("count-out", counts, ((b"w%d" % (n % KEYS), n // KEYS + 1) for n in numbers))

    def expect_commits(self, site: Site) -> None:
        due = {(f"orders-{group}", "orders") for group in self.groups} | {("count", "count-in")}
        admin = AdminClient(site.login() | QUIET)
        for group, topic in sorted(due):
            asked = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group]
            if asked.exception():
                raise RuntimeError(f"the offsets of {group}: {asked.exception()}")
            found = [at.offset for at in asked.result().topic_partitions if at.topic == topic]
            if found != [len(self.consumed) // PARTITIONS] * PARTITIONS:
                raise RuntimeError(f"{group} is at {found} in {site.name}")

    def stop(self) -> None:
        """Further records follow the last commits, so neither end of a log is the right place."""
        self.write()
        eventually(self.expect_exact_results)
        self.consumed = set(dump(self.site, "orders"))

        def have_committed() -> None:
            self.keep_running()
            self.expect_commits(self.site)

        eventually(have_committed)
        self.kill(members_leave=True)
        self.write()

    def kill(self, members_leave: bool = False) -> None:
        if self.streams:
            self.streams.kill()
        for member in self.members.values():
            if members_leave:
                attempt(member.leave)
            member.kill()
        self.members, self.streams = {}, None
