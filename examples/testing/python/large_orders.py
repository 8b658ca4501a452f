"""A correct filter: it copies the orders above 100, and commits the others without any output."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "filter", "auto.offset.reset": "earliest", "enable.auto.commit": False}
producer = Producer(brokers)
consumer = Consumer(brokers | group)
consumer.subscribe(["orders"])

while True:
    messages = consumer.consume(5, timeout=0.2)
    if not messages:
        continue
    for message in messages:
        if message.error():
            raise KafkaException(message.error())
        order = json.loads(message.value())
        if order["total"] > 100:
            producer.produce("large-orders", message.value(), on_delivery=delivered)
    producer.flush()
    consumer.commit(asynchronous=False)
