"""Elections in Apache Kafka while a mirror copies it.

All topics but `orders` have two replicas. The follower of their partition 0 is killed, and later
wins an unclean election. The topics differ in what that election loses:

orders      nothing, because all its elections are clean
intact      nothing, because no record was written meanwhile
uncopied    records that the copy never got, whose offsets are then used again
shorter     records that the copy has, so that the source ends before the copy
rewritten   the same, but the source has passed the copy again before the mirror looks
"""

import contextlib
import itertools
import json
import time
from collections.abc import Collection, Iterable

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import install
from harness.programs import attempt, program
from harness.sites import KafkaSite, Site

from cases.exactly_once import Repeated, expect_once
from cases.moving import LIMIT, PARTITIONS, QUIET, Place, Stored, dump, eventually, expect, say

SPARED = ("orders", "intact", "uncopied")
DIVERGED = ("shorter", "rewritten")
TOPICS = SPARED + DIVERGED
COMMITTED = 5
NO_LEADER = -1


class Elections:
    def __init__(self, kafka: KafkaSite, copy: Site, seed: int) -> None:
        self.kafka, self.copy = kafka, copy
        self.leader, self.follower, self.third = ((seed + n) % 3 + 1 for n in range(3))
        self.numbers = itertools.count()
        self.producer = self.new_producer()
        self.before: dict[str, dict[Place, Stored]] = {}  # The copies before the unclean election.

    def new_producer(self) -> Producer:
        return Producer(self.kafka.login() | QUIET | {"enable.idempotence": True})

    def create_topics(self) -> None:
        nodes = [self.leader, self.follower, self.third]
        spread = [nodes[first:] + nodes[:first] for first in range(PARTITIONS)]
        pairs = [replicas[:2] for replicas in spread]
        alone = {"min.insync.replicas": "1"}
        topics = [NewTopic(t, PARTITIONS, replica_assignment=pairs, config=alone) for t in TOPICS]
        topics[0] = NewTopic("orders", PARTITIONS, replica_assignment=spread)
        self.kafka.change("create_topics", topics)
        self.write(TOPICS, 10, range(PARTITIONS))
        with contextlib.closing(self.reader(self.kafka)) as reader:
            reader.commit(offsets=self.partitions(COMMITTED), asynchronous=False)

    def reader(self, site: Site) -> Consumer:
        return Consumer(site.login() | QUIET | {"group.id": "readers"})

    def partitions(self, offset: int = 0) -> list[TopicPartition]:
        return [TopicPartition(t, p, offset) for t in TOPICS for p in range(PARTITIONS)]

    def write(self, topics: Iterable[str], count: int, partitions: Iterable[int] = (0,)) -> None:
        reports: list[KafkaError | None] = []
        for topic, partition, _ in itertools.product(topics, partitions, range(count)):
            value = str(next(self.numbers))
            self.producer.produce(
                topic, value, partition=partition, on_delivery=lambda why, _: reports.append(why)
            )
        if self.producer.flush(LIMIT) or any(reports):
            raise RuntimeError(f"Kafka does not take records: {set(map(str, reports))}")

    def under_load(self) -> Repeated:
        return Repeated(lambda _: self.write(["orders"], 3, range(PARTITIONS)), 0.05)

    def await_leader(self, topics: Collection[str], partition: int, leader: int) -> None:
        def check() -> None:
            listed = program([*install.kcat(), "-b", self.kafka.inner[self.third], "-LJ"])
            found = {
                topic["topic"]: one["leader"]
                for topic in json.loads(listed)["topics"]
                for one in topic["partitions"]
                if topic["topic"] in topics and one["partition"] == partition
            }
            if found != dict.fromkeys(topics, leader):
                raise RuntimeError(f"partition {partition} is led by {found}, and not by {leader}")

        eventually(check)

    def elect(self, kind: str) -> None:
        """In all partitions that need it."""
        tool = [*self.kafka.java, "org.apache.kafka.tools.LeaderElectionCommand"]
        where = ["--bootstrap-server", self.kafka.inner[self.third], "--all-topic-partitions"]
        program([*tool, *where, "--election-type", kind])

    def expect_equal(self, topics: Iterable[str]) -> None:
        for topic in topics:
            found, due = (dump(site, topic).items() for site in (self.copy, self.kafka))
            expect_once(f"{topic} of the copy", found, due)

    def expect_commits(self) -> None:
        with contextlib.closing(self.reader(self.copy)) as reader:
            found = reader.committed(self.partitions(), LIMIT)
        if {at.offset for at in found} != {COMMITTED}:
            raise RuntimeError(f"the copy of the group is at {found}")

    def expect_stopped(self, due: Collection[str]) -> None:
        """Partition 0 of these topics has stopped, and all others follow."""
        rows = self.copy.value("mirror", "show", "kafka", "--partitions")
        found = ((row["topic"], row["partition"], row["state"]) for row in rows)
        states = (
            (topic, p, "stopped" if topic in due and p == 0 else "following")
            for topic, p in itertools.product(TOPICS, range(PARTITIONS))
        )
        expect_once("states", found, states)

    def refusal(self, *words: str) -> str:
        said = attempt(lambda: self.copy.command(*words, "--timeout=50"))
        print(said, flush=True)
        return said

    def kill_follower(self) -> None:
        """It leads partition 1 of each topic, so those get another leader."""
        say(f"killing node {self.follower} of Kafka")
        with self.under_load():
            eventually(lambda: self.expect_stopped([]))
            self.kafka.kill(self.follower)
            self.await_leader(TOPICS, 1, self.third)
            self.write(TOPICS, 10, [1, 2])
        eventually(lambda: self.expect_equal(TOPICS))
        eventually(lambda: self.expect_stopped([]))

    def elect_follower(self) -> None:
        def pause(topic: str) -> None:
            self.copy.command("mirror", "pause", "kafka", "--topics", topic)
            time.sleep(2)  # A fetch may still be on its way.

        pause("uncopied")
        self.write(["uncopied", *DIVERGED], 10)
        eventually(lambda: self.expect_equal(DIVERGED))
        pause("rewritten")
        self.before = {topic: dump(self.copy, topic) for topic in DIVERGED}
        say(f"killing node {self.leader} of Kafka, and electing node {self.follower}")
        self.kafka.kill(self.leader)
        self.kafka.restart(self.follower)
        self.await_leader(TOPICS[1:], 0, NO_LEADER)
        eventually(lambda: self.elect("unclean"))  # It fails until the follower has registered.
        self.await_leader(TOPICS[1:], 0, self.follower)
        self.kafka.restart(self.leader)
        self.producer = self.new_producer()  # Kafka has lost the old one's last sequence numbers.
        self.write(["intact", "uncopied", "rewritten"], 15)
        self.copy.command("mirror", "resume", "kafka")
        self.kafka.crash([], 0)

    def expect_divergence(self) -> None:
        eventually(lambda: self.expect_stopped(DIVERGED))
        eventually(lambda: self.expect_equal(SPARED))
        for topic in DIVERGED:
            found, due = dump(self.copy, topic).items(), self.before[topic].items()
            expect_once(f"the stopped copy of {topic}", found, due)
        health = self.refusal("cluster", "health")
        expect("mirror stopped +rewritten-0 and 1 more in 2 topics .*Delete the copy", health)
        differences = self.refusal("mirror", "diff", "kafka")
        for topic in DIVERGED:
            expect(f"refuses .*Topic {topic} has stopped", differences)
        expect("has stopped", self.refusal("mirror", "promote", "kafka", "--yes"))
        self.expect_stopped(DIVERGED)

    def copy_anew(self) -> None:
        """The remedy of "Stopped partitions" in the reference."""
        self.copy.command("topic", "rm", *DIVERGED, "--yes")
        eventually(lambda: self.expect_stopped([]))

    def elect_preferred(self) -> None:
        """The old leaders stay alive, and refuse the mirror's next fetch."""
        say("electing the preferred leaders")
        with self.under_load():
            self.elect("preferred")
            self.await_leader(TOPICS, 0, self.leader)
            self.await_leader(TOPICS, 1, self.follower)
            self.write(TOPICS, 10, range(PARTITIONS))
        eventually(lambda: self.expect_equal(TOPICS))
        eventually(lambda: self.expect_stopped([]))
