"""A correct writer of dead letters: an invoice that the broker refuses goes to another topic."""

import json
import os

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


def divert_if_refused(error: KafkaError | None, invoice: Message) -> None:
    if error:
        producer.produce("dead-invoices", invoice.value(), on_delivery=delivered)


brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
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
        producer.produce("invoices", json.dumps(invoice), on_delivery=divert_if_refused)
    producer.flush()
    consumer.commit(asynchronous=False)
