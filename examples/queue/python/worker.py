"""A worker that takes jobs from a queue: worker.py BOOTSTRAP GROUP TOPIC"""

import signal
import sys
import threading
import time

from confluent_kafka import AcknowledgeType, ShareConsumer


def work(job: str, attempt: int) -> AcknowledgeType:
    """Replace this with your work. RELEASE asks for another attempt, and REJECT gives the job up.

    This library cannot renew a lock, so the work must end within the queue's --lock.
    """
    if job.startswith("sleep "):
        time.sleep(float(job.split()[1]))
    if job == "broken":
        return AcknowledgeType.REJECT
    if job == "flaky" and attempt < 3:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


def main() -> None:
    # At SIGTERM or Ctrl-C, the worker finishes its job and leaves the group.
    stopping = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopping.set())
    consumer = ShareConsumer(
        {
            "bootstrap.servers": sys.argv[1],
            "group.id": sys.argv[2],
            "share.acknowledgement.mode": "explicit",
            "max.poll.records": 1,  # The lock of every fetched job begins at the fetch.
        }
    )
    consumer.subscribe([sys.argv[3]])
    while not stopping.is_set():
        for job in consumer.poll(1):
            if job.error():
                print(job.error(), file=sys.stderr)
                continue
            text = job.value().decode()
            outcome = work(text, job.delivery_count())
            print(outcome.name.lower(), text, flush=True)
            consumer.acknowledge(job, outcome)
        # A job whose acknowledgement fails may be delivered again.
        for partition, error in consumer.commit_sync().items():
            if error:
                print(f"{partition}: {error}", file=sys.stderr)
    consumer.close()


if __name__ == "__main__":
    main()
