"""A producer and a group's consumer of librdkafka that keep running while an operator works."""

import logging
import threading
from typing import Any

from harness.load import HEAD, TOPIC, read_back, wait_until

PARTITIONS = 6
PAUSE = 0.05  # Seconds between two records.
QUICK = {"reconnect.backoff.max.ms": 500, "topic.metadata.refresh.interval.ms": 3000}


def require(holds: object, otherwise: str) -> None:
    if not holds:
        raise RuntimeError(otherwise)


class Traffic:
    """The records are numbered, and go to the partitions in turn."""

    def __init__(self, log: str) -> None:
        self.logger = logging.Logger("librdkafka")
        self.logger.addHandler(logging.FileHandler(log))
        self.sent = 0
        self.acknowledged: dict[int, int | None] = {}  # The offsets, by number.
        self.consumed: set[int] = set()
        self.errors: list[str] = []
        self.given_up: set[int] = set()  # A procedure has announced that these may be lost.
        self.may_be_skipped: set[int] = set()
        self.stopping = threading.Event()
        self.thread: threading.Thread | None = None

    def start(self, login: dict[str, str]) -> None:
        """Starts the clients, in place of those that run."""
        from confluent_kafka import Consumer, Producer

        self.stop()
        self.login = login | QUICK | {"logger": self.logger}
        self.producer = Producer(self.login | {"enable.idempotence": True})
        group = {"group.id": "app", "auto.offset.reset": "earliest", "check.crcs": True}
        times = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}
        self.consumer = Consumer(self.login | group | times | {"auto.commit.interval.ms": 500})
        self.consumer.subscribe([TOPIC])
        self.stopping.clear()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def on_delivery(self, error: Any, message: Any) -> None:
        if error is None:
            self.acknowledged[HEAD.unpack(message.value())[0]] = message.offset()
        else:
            self.errors.append(str(error))

    def run(self) -> None:
        from confluent_kafka import KafkaException

        while not self.stopping.wait(PAUSE):
            try:
                for message in self.consumer.consume(1000, 0):
                    if not message.error():
                        self.consumed.add(HEAD.unpack(message.value())[0])
                self.producer.poll(0)
                value, partition = HEAD.pack(self.sent), self.sent % PARTITIONS
                self.producer.produce(
                    TOPIC, value, partition=partition, on_delivery=self.on_delivery
                )
                self.sent += 1
            except (KafkaException, SystemError) as error:
                self.errors.append(str(error))

    def stop(self) -> None:
        from confluent_kafka import KafkaException

        if self.thread is None:
            return
        self.stopping.set()
        self.thread.join()
        self.thread = None
        try:
            if self.producer.flush(5):
                self.errors.append("records were not delivered")
        except (KafkaException, SystemError) as error:
            self.errors.append(str(error))
        closing = threading.Thread(target=self.consumer.close, daemon=True)
        closing.start()
        closing.join(60)
        require(not closing.is_alive(), "the consumer cannot leave its group")
        del self.producer, self.consumer

    def flows(self) -> None:
        """Waits until a new record has passed through each partition."""
        new = range(self.sent, self.sent + PARTITIONS)
        wait_until(lambda: self.errors or all(n in self.acknowledged for n in new), 60, "written")
        require(not self.errors, f"a client has failed: {self.errors[:1]}")
        wait_until(lambda: self.consumed.issuperset(new), 60, "new records are consumed")

    def judge(self) -> str:
        """Stops the clients, and compares what they were told with the topic."""
        due = self.sent
        self.flows()
        self.stop()
        require(not self.errors, f"a client has failed: {self.errors[:1]}")
        stored: dict[int, int] = {}
        for partition, records in read_back("", PARTITIONS, self.login).items():
            numbers = [number for _, number in records]
            require(numbers == sorted(set(numbers)), f"partition {partition} holds {numbers}")
            stored |= {number: offset for offset, number in records}
        lost = (self.acknowledged.keys() | self.consumed) - stored.keys()
        require(lost <= self.given_up, f"records are lost: {sorted(lost - self.given_up)}")
        moved = [n for n in stored if self.acknowledged.get(n) not in (None, stored[n])]
        require(not moved, f"records are not at their acknowledged offsets: {moved}")
        skipped = {n for n in stored if n < due} - self.consumed - self.may_be_skipped
        require(not skipped, f"the consumer has skipped records: {sorted(skipped)}")
        return f"{len(self.acknowledged)} acknowledged, {len(lost)} lost as announced"
