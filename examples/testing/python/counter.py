"""Counts each customer's orders in SQLite. Bug: a redelivered order is counted again."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, KafkaException

database = sqlite3.connect("counts.db")
database.execute("CREATE TABLE IF NOT EXISTS counts (customer TEXT PRIMARY KEY, orders INTEGER)")

brokers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
group = {"group.id": "counter", "auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer(brokers | group)
consumer.subscribe(["orders"])

while True:
    messages = consumer.consume(5, timeout=0.2)
    if not messages:
        continue
    with database:
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
            order = json.loads(message.value())
            database.execute(
                "INSERT INTO counts VALUES (:customer, 1)"
                " ON CONFLICT (customer) DO UPDATE SET orders = orders + 1",
                order,
            )
    consumer.commit(asynchronous=False)
