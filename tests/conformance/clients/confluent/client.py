"""confluent-kafka for Python: the verbs of lib/harness/clients.py."""

import os
import random
import sys
import threading
import time
import uuid

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

from cases import (
    client_security,  # noqa: E402
    records,  # noqa: E402
    walk,  # noqa: E402
)
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,  # noqa: E402
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
)  # noqa: E402


def reaching(bootstrap):
    settings = {"bootstrap.servers": bootstrap, **client_security.properties()}
    if token := settings.pop("token", None):
        settings["oauth_cb"] = lambda _: (token, time.time() + 600)
    return settings


def write(bootstrap, topic, codec, path):
    failed = []

    def on_delivery(error, _):
        if error is not None:
            failed.append(error)

    producer = Producer(
        {
            **reaching(bootstrap),
            "compression.type": codec,
            "enable.idempotence": True,
            "linger.ms": 20,
        }
    )
    with open(path, "rb") as file:
        for timestamp, key, value, headers in records.Source(file).written():
            while True:
                try:
                    producer.produce(
                        topic,
                        value,
                        key,
                        timestamp=timestamp,
                        headers=[(name.decode(), value) for name, value in headers],
                        on_delivery=on_delivery,
                    )
                    break
                except BufferError:
                    producer.poll(0.1)
            producer.poll(0)
    left = producer.flush(60)
    if failed or left:
        sys.exit(f"{len(failed)} refused, {left} never answered: {failed[:1]}")


def read(bootstrap, partitions, *topics):
    # A group is named because the library wants one; partitions are assigned and nothing is
    # committed.
    consumer = Consumer(
        {
            **reaching(bootstrap),
            "group.id": "unused",
            "enable.auto.commit": False,
            "enable.auto.offset.store": False,
            "enable.partition.eof": True,
            "check.crcs": True,
        }
    )
    left = {(t, p) for t in topics for p in range(int(partitions))}
    consumer.assign([TopicPartition(t, p, OFFSET_BEGINNING) for t, p in sorted(left)])
    out = sys.stdout.buffer
    index = {topic: i for i, topic in enumerate(topics)}
    while left:
        for message in consumer.consume(500, 1.0):
            if message.error():
                if message.error().code() != KafkaError._PARTITION_EOF:
                    raise KafkaException(message.error())
                left.discard((message.topic(), message.partition()))
                continue
            headers = [(name.encode(), value) for name, value in message.headers() or []]
            record = records.Record(message.timestamp()[1], message.key(), message.value(), headers)
            out.write(
                records.encode_read(
                    index[message.topic()], message.partition(), message.offset(), record
                )
            )
    out.flush()
    consumer.close()


PASSING = (
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.STALE_MEMBER_EPOCH,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError._NO_OFFSET,
    KafkaError._WAIT_COORD,
    KafkaError._TRANSPORT,
    KafkaError._TIMED_OUT,
    KafkaError._ASSIGNMENT_LOST,
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
)


def group(bootstrap, name, topic, protocol="classic"):
    over = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.buffer.read(), over.set()), daemon=True).start()
    settings = {
        **reaching(bootstrap),
        "group.id": name,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
    if protocol == "classic":
        settings.update(
            {
                "session.timeout.ms": 6000,
                "heartbeat.interval.ms": 1000,
                "partition.assignment.strategy": "cooperative-sticky",
            }
        )
    else:
        # What else there is to say about sessions and assignments is said by the broker.
        settings["group.protocol"] = protocol
    consumer = Consumer(settings)
    consumer.subscribe([topic])
    owned = []
    while not over.is_set():
        messages = consumer.consume(200, 0.2)
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
            print(message.partition(), message.offset())
        if messages:
            try:
                consumer.commit(asynchronous=False)
            except KafkaException as refused:
                # The group begins anew, or looks for its coordinator: what is not committed is read
                # again.
                if not refused.args[0].retriable() and refused.args[0].code() not in PASSING:
                    raise
        now = sorted(at.partition for at in consumer.assignment())
        if now != owned:
            owned = now
            print("own", *owned)
        sys.stdout.flush()
    consumer.close()


def admin(bootstrap, topic, group):
    client = AdminClient(reaching(bootstrap))
    check, soon = walk.check, walk.soon

    def one(futures):
        """The only answer's content."""
        return list(futures.values())[0].result(30)

    def create():
        one(client.create_topics([NewTopic(topic, 2, 3, config={"retention.ms": "3600000"})]))
        try:
            one(client.create_topics([NewTopic(topic, 2, 3)]))
        except KafkaException as refused:
            check(refused.args[0].code() == KafkaError.TOPIC_ALREADY_EXISTS, refused)
            return
        raise AssertionError("was created twice")

    def described(count):
        partitions = one(client.describe_topics(TopicCollection([topic]))).partitions
        check(len(partitions) == count and all(len(p.isr) == 3 for p in partitions), partitions)

    def retention(due):
        found = one(client.describe_configs([ConfigResource("topic", topic)]))["retention.ms"]
        check(found.value == due, found)

    def configs():
        soon(lambda: retention("3600000"))
        change = ConfigEntry("retention.ms", "7200000", incremental_operation=AlterConfigOpType.SET)
        one(
            client.incremental_alter_configs(
                [ConfigResource("topic", topic, incremental_configs=[change])]
            )
        )
        soon(lambda: retention("7200000"))

    def grow():
        one(client.create_partitions([NewPartitions(topic, 4)]))
        soon(lambda: described(4))

    def trim():
        producer = Producer(reaching(bootstrap))
        for _ in range(10):
            producer.produce(topic, b"value", partition=0)
        check(producer.flush(30) == 0, "not written")
        one(client.delete_records([TopicPartition(topic, 0, 7)]))
        begin = one(client.list_offsets({TopicPartition(topic, 0): OffsetSpec.earliest()}))
        check(begin.offset == 7, begin)

    def listed():
        return [found.group_id for found in client.list_consumer_groups().result(30).valid]

    def groups():
        check(group in listed(), "not listed")
        about = one(client.describe_consumer_groups([group]))
        check(about.state.name == "EMPTY", about.state)
        offsets = one(
            client.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])
        ).topic_partitions
        check(len(offsets) == 3 and all(at.offset > 0 for at in offsets), offsets)
        one(client.delete_consumer_groups([group]))
        check(group not in listed(), "still listed")

    def gone():
        # Of all topics: a request that librdkafka 2.16 makes three bytes too long.
        check(topic not in client.list_topics(timeout=20).topics, "still listed")

    def delete():
        one(client.delete_topics([topic]))
        soon(gone)

    walk.walk(
        [
            ("create topic", create),
            ("list and describe topic", lambda: soon(lambda: described(2))),
            ("configs", configs),
            ("add partitions", grow),
            ("delete records", trim),
            ("groups", groups),
            ("delete topic", delete),
        ]
    )


def transactional(bootstrap, name, group_name, timeout_ms):
    """A producer, and a consumer that reads committed records, as it does by default."""
    common = {**reaching(bootstrap), "reconnect.backoff.max.ms": 1000}
    producer = Producer(
        {
            **common,
            "transactional.id": name,
            "transaction.timeout.ms": timeout_ms,
            "metadata.recovery.strategy": "none",  # See "librdkafka" in docs/use/transactions.md.
        }
    )
    consumer = Consumer(
        {
            **common,
            "group.id": group_name,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
        }
    )
    return producer, consumer


def transact(bootstrap, name):
    producer, consumer = transactional(bootstrap, name, name, 60000)
    producer.init_transactions()
    for n in range(6):
        producer.begin_transaction()
        for partition in range(3):
            producer.produce(name, str(n), partition=partition)
        offsets = [TopicPartition(f"{name}-source", 0, (n + 3) // 2)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.flush()
        (producer.abort_transaction if n % 2 else producer.commit_transaction)()
    consumer.assign([TopicPartition(name, partition) for partition in range(3)])
    for _ in range(9):
        message = consumer.poll()
        print(message.partition(), message.value().decode())
    consumer.close()


def copy_some(consumer, producer, to):
    messages = [message for message in consumer.consume(500, 0.02) if not message.error()]
    while messages:
        tag, offsets = uuid.uuid4().hex, {}
        producer.begin_transaction()
        for message in messages:
            for partition in range(3):
                producer.produce(to, message.value(), tag, partition)
            offsets[message.topic(), message.partition()] = message.offset() + 1
        producer.send_offsets_to_transaction(
            [TopicPartition(*at, offset) for at, offset in offsets.items()],
            consumer.consumer_group_metadata(),
        )
        producer.flush()
        if random.randrange(5):
            print(f"committing {tag}", flush=True)
            producer.commit_transaction()
            print(f"committed {tag}", flush=True)
            return
        producer.abort_transaction()
        print(f"aborted {tag}", flush=True)


def copy(bootstrap, name, source, to, timeout_ms):
    while True:
        producer, consumer = transactional(bootstrap, name, to, timeout_ms)
        try:
            producer.init_transactions()
            consumer.subscribe([source])
            while True:
                copy_some(consumer, producer, to)
        except KafkaException as error:
            print(f"error {error}", flush=True)
            consumer.close()


VERBS = {verb.__name__: verb for verb in (write, read, group, admin, transact, copy)}
VERBS[sys.argv[1]](*sys.argv[2:])
