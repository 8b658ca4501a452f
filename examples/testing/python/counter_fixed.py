"""Counts each customer's orders in SQLite, and stores their ids in the same transaction."""

import json
import os
import sqlite3

from confluent_kafka import Consumer, KafkaException

database = sqlite3.connect("counts.db")
database.execute("CREATE TABLE IF NOT EXISTS counts (customer TEXT PRIMARY KEY, orders INTEGER)")
database.execute("CREATE TABLE IF NOT EXISTS seen (id INTEGER PRIMARY KEY)")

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
            if not database.execute("INSERT OR IGNORE INTO seen VALUES (:order)", order).rowcount:
                continue
            database.execute(
                "INSERT INTO counts VALUES (:customer, 1)"
                " ON CONFLICT (customer) DO UPDATE SET orders = orders + 1",
                order,
            )
    consumer.commit(asynchronous=False)
