"""Share consumers of librdkafka. lib/cases/queue_drivers.py describes the commands."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


class Member:
    def __init__(self):
        self.thread = ThreadPoolExecutor(1)
        self.held = []

    def open(self, group, topic, mode, limit):
        config = {"bootstrap.servers": sys.argv[1], "group.id": group}
        if int(limit) > 0:
            config["max.poll.records"] = int(limit)
        self.consumer = ShareConsumer(config | {"share.acknowledgement.mode": mode})
        self.consumer.subscribe([topic])

    def poll(self, millis):
        self.held = list(self.consumer.poll(int(millis) / 1000))
        for each in self.held:
            if each.error():
                raise KafkaException(each.error())
        return " ".join(
            f"{m.partition()}:{m.offset()}:{m.delivery_count()}:{m.value().decode()}"
            for m in self.held
        )

    def commit(self, *types):
        for message, name in zip(self.held, types, strict=False):
            self.consumer.acknowledge(message, AcknowledgeType[name.upper()])
        for error in self.consumer.commit_sync().values():
            if error:
                raise RuntimeError(error)

    def close(self):
        self.consumer.close()

    def answer(self, name, verb, *words):
        try:
            text = f"ok {getattr(self, verb)(*words) or ''}"
        except Exception as error:
            text = f"error {error!r}".replace("\n", " ")
        sys.stdout.write(f"{name} {text}\n")
        sys.stdout.flush()


members = {}
for line in sys.stdin:
    words = line.split()
    member = members.setdefault(words[0], Member())
    member.thread.submit(member.answer, *words)
os._exit(0)
