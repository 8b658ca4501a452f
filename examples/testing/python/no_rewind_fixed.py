"""Writes an invoice for each order, exactly once."""

import json
import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
producer = Producer(brokers | {"transactional.id": "billing"})
producer.init_transactions()
consumer = Consumer(brokers | group)
consumer.subscribe(["orders"])

while True:
    messages = consumer.consume(5, timeout=0.2)
    if not messages:
        continue
    producer.begin_transaction()
    try:
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
            order = json.loads(message.value())
            invoice = {"order": order["order"], "due": order["total"]}
            producer.produce("invoices", json.dumps(invoice))
        offsets = consumer.position(consumer.assignment())
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    except KafkaException as error:
        if not error.args[0].txn_requires_abort():
            raise
        print("aborting:", error, file=sys.stderr)
        producer.abort_transaction()
        for message in reversed(messages):
            consumer.seek(TopicPartition(message.topic(), message.partition(), message.offset()))
        time.sleep(1)
