"""Writes an invoice for each order. Bug: the library commits orders that are still in progress."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500}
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
        invoice = {"order": order["order"], "due": order["total"]}
        producer.produce("invoices", json.dumps(invoice), on_delivery=delivered)
    producer.flush()
