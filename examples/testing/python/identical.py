"""A correct writer of identical records: for each order, one tick with the same timestamp."""

import os
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "ticker", "auto.offset.reset": "earliest", "enable.auto.commit": False}
producer = Producer(brokers)
consumer = Consumer(brokers | group)
consumer.subscribe(["orders"])
started_ms = int(time.time() * 1000)

while True:
    messages = consumer.consume(5, timeout=0.2)
    if not messages:
        continue
    for message in messages:
        if message.error():
            raise KafkaException(message.error())
        producer.produce("ticks", "1", "orders", timestamp=started_ms, on_delivery=delivered)
    producer.flush()
    consumer.commit(asynchronous=False)
