"""Uploads the lines of a file that the topic lacks. Bug: it retries without idempotence."""

import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def already_uploaded() -> set[bytes]:
    settings = {"group.id": "upload", "enable.auto.commit": False, "enable.partition.eof": True}
    consumer = Consumer(brokers | settings)
    unread = set(consumer.list_topics("orders").topics["orders"].partitions)
    consumer.assign([TopicPartition("orders", partition, 0) for partition in unread])
    values = set()
    while unread:
        message = consumer.poll()
        if not message.error():
            values.add(message.value())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            unread.discard(message.partition())
        else:
            raise KafkaException(message.error())
    consumer.close()
    return values


uploaded = already_uploaded()
producer = Producer(brokers)
with open(sys.argv[1], "rb") as file:
    for line in file.read().splitlines():
        if line not in uploaded:
            producer.produce("orders", line, on_delivery=delivered)
            producer.flush()
