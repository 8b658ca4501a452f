#!/usr/bin/env python3
"""Writes a transaction for each line of input, which is {"commit": BOOLEAN, "values": [...]}."""

import json
import sys
from os import environ

from confluent_kafka import Producer

producer = Producer(
    {
        "bootstrap.servers": environ["BOOTSTRAP"],
        "transactional.id": "example-clicks",
        "reconnect.backoff.max.ms": 1000,
    }
)
producer.init_transactions()
for transaction in map(json.loads, sys.stdin):
    producer.begin_transaction()
    for value in transaction["values"]:
        producer.produce("example-clicks", json.dumps(value), key=str(value["click_id"]))
    # An abort discards the records that have not been sent, and the sink would never meet them.
    producer.flush()
    if transaction["commit"]:
        producer.commit_transaction()
    else:
        producer.abort_transaction()
