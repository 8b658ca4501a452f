"""The tests of share consumers, and of the workers in examples/queue. Apache Kafka passes them."""

import itertools
import os
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from harness import install
from harness.load import wait_until
from harness.programs import attempt
from wire.peek import CODECS

from cases.apps import Running
from cases.queue_drivers import (
    LIBRARIES,
    TIMEOUT,
    Delivery,
    Queue,
    Test,
    expect_deliveries,
    shown,
)
from cases.transactions import Producer, expect

LOCK = 15  # Seconds. Brokers allow no shorter lock by default.
SHORT_LOCK = {"share.record.lock.duration.ms": str(LOCK * 1000)}
LONG_LOCK = {"share.record.lock.duration.ms": "60000"}
TOGETHER, EXAMPLES = "share consumers of all libraries", "the workers of examples/queue"


def numbered(count: int, prefix: str = "job") -> list[str]:
    return [f"{prefix}-{number}" for number in range(count)]


def implicit(q: Queue) -> None:
    q.create(partitions=3)
    jobs = numbered(1500)
    q.write((f"{job} {job}" for job in jobs), "-K", " ")
    member = q.member("implicit")
    seen: list[Delivery] = []
    while len(seen) < len(jobs):
        seen += member.take()
    expect_deliveries(seen, jobs)
    for partition in range(3):
        offsets = [each.offset for each in seen if each.partition == partition]
        expect(f"offsets of partition {partition}", offsets, list(range(len(offsets))))
    q.expect_finished(member)


def explicit(q: Queue) -> None:
    q.create()
    q.write(["accept", "release", "reject", "accept"])
    member = q.member()
    seen = member.work(5, lambda d: d.value if d.attempt == 1 else "accept")
    expect_deliveries(seen, ["accept", "accept", "reject", "release", "release x2"])
    q.expect_finished(member)


def delivery_limit(q: Queue) -> None:
    """A record that always fails takes no other record of its batch along."""
    q.create({"share.delivery.count.limit": "3"})
    jobs = numbered(50)
    q.write(jobs)
    member = q.member()
    seen = member.work(52, lambda d: "release" if d.value == "job-20" else "accept")
    expect_deliveries(seen, [*jobs, "job-20 x2", "job-20 x3"])
    q.expect_finished(member)


def closing(q: Queue) -> None:
    q.create(LONG_LOCK)
    q.write(["held"])
    first = q.member()
    first.take()
    first.close()
    second = q.member()
    expect_deliveries(second.work(1), ["held x2"])
    if second.held[0].at - first.held[0].at > 50:
        raise RuntimeError("the record came back only when its lock ended")
    q.expect_finished(second)


def record_limit(q: Queue) -> None:
    q.create(partitions=3)
    jobs = numbered(40)
    q.write((f"{job} {job}" for job in jobs), "-K", " ", "--codec", "zstd")
    member = q.member(limit=3)
    seen: list[Delivery] = []
    while len(seen) < len(jobs):
        seen += member.take()
        if len(member.held) > 3:
            raise RuntimeError(f"one poll returned {shown(member.held)}")
        member.commit()
    expect_deliveries(seen, jobs)
    q.expect_finished(member)


def lock_expiry(q: Queue) -> None:
    q.create(SHORT_LOCK)
    q.write(["first"])
    slow = q.member(limit=1)
    slow.work(1)
    written = time.time()
    q.write(["held"])
    slow.take()
    other = q.member()
    expect_deliveries(other.take(), ["held x2"])
    # The lock began between the write and the first delivery. The default lock is twice as long.
    longest, shortest = (other.held[0].at - began for began in (written, slow.held[0].at))
    if longest < LOCK - 0.1 or shortest > 2 * LOCK - 1:
        raise RuntimeError(f"a lock of {LOCK} s ended after {shortest:.1f} to {longest:.1f} s")
    refusal = attempt(slow.commit)
    if "invalidrecordstate" not in refusal.lower().replace("_", ""):
        raise RuntimeError(f"the acceptance after the lock's end gave: {refusal or 'no error'}")
    other.commit()
    q.expect_finished(other)


def renewal(q: Queue) -> None:
    q.create(SHORT_LOCK)
    q.write(["held"])
    slow = q.member(limit=1)
    first_end = slow.take()[0].at + LOCK
    other = q.member()
    while time.time() < first_end + 2:
        slow.commit(lambda _: "renew")
        other.expect_nothing(2)
    slow.commit()
    q.write(["next"])  # This shows that the other member was able to receive records.
    expect_deliveries(other.work(1), ["next"])
    q.expect_finished(other)


def transactions(q: Queue, level: str) -> None:
    q.create({"share.isolation.level": level})
    Producer(q.probe, f"{q.name}-aborted", q.name).open().end(commit=False)
    q.write(["committed"], "--txn", f"{q.name}-committed")
    pending = Producer(q.probe, f"{q.name}-pending", q.name).open()
    q.write(["plain"])
    member = q.member()
    # Each producer of the test has written the value `open`.
    if level == "read_committed":
        expect_deliveries(member.work(1), ["committed"])
        member.expect_nothing()
        pending.end()
        expect_deliveries(member.work(2), ["open", "plain"])
        q.expect_finished(member)
    else:
        expect_deliveries(member.work(4), ["open", "committed", "open", "plain"])
        q.expect_finished(member)
        pending.end()


def codecs(q: Queue) -> None:
    """A released record comes back alone, although its whole batch travels with it."""
    q.create()
    jobs = []
    for codec in CODECS:
        jobs += numbered(100, codec)
        q.write(jobs[-100:], "--codec", codec)
    again = [f"{codec}-50 x2" for codec in CODECS]
    member = q.member()
    seen = member.work(
        len(jobs + again),
        lambda d: "release" if d.value.endswith("-50") and d.attempt == 1 else "accept",
    )
    expect_deliveries(seen, jobs + again)
    q.expect_finished(member)


def compacted(q: Queue) -> None:
    """Compaction leaves gaps inside batches, and removes a whole batch between two others."""
    q.create(cleanup_policy="compact", segment_ms="100", min_cleanable_dirty_ratio="0.01")
    for lines in (["a a1", "b old", "c c1", "d old"], ["b old", "d old"], ["b b3", "d d3"]):
        q.write(lines, "-K", " ")
    fillers = itertools.count()

    def stored() -> list[str]:
        return q.cluster.command("consume", q.name, "-e").split()

    def is_compacted() -> bool:
        # Kafka closes a segment only when another record comes.
        q.write(["filler"], "-k", f"filler-{next(fillers)}")
        return "old" not in stored()

    wait_until(is_compacted, 2 * TIMEOUT, "the topic is compacted", 1)
    due = stored()
    member = q.member()
    expect_deliveries(member.work(len(due)), due)
    q.expect_finished(member)


def several_members(q: Queue) -> None:
    """Three members share one partition."""
    q.create()
    members = [q.member(driver=number % len(q.drivers)) for number in range(3)]
    seen: list[list[Delivery]] = [[] for _ in members]
    jobs: list[str] = []

    def all_have_worked() -> bool:
        for member, own in zip(members, seen, strict=True):
            if not all(seen):
                jobs.extend(numbered(5, f"batch-{len(jobs)}"))
                q.write(jobs[-5:])
            own += member.step()
        return all(seen) and sum(map(len, seen)) >= len(jobs)

    wait_until(all_have_worked, TIMEOUT, "each member has had records, and all are delivered")
    expect_deliveries(itertools.chain(*seen), jobs)
    q.expect_finished(*members)


def from_latest(q: Queue) -> None:
    q.create({"share.auto.offset.reset": "latest"})
    q.write(["old"])
    member = q.member()

    def has_arrived() -> bool:
        q.write(["new"])
        return bool(member.poll(1))

    wait_until(has_arrived, TIMEOUT, "a new record arrives")
    expect("values", {each.value for each in member.held}, {"new"})


def by_duration(q: Queue) -> None:
    q.create({"share.auto.offset.reset": "by_duration:PT1H"})
    for minutes in (180, 120, 30, 0):
        q.write([f"{int(time.time() - minutes * 60) * 1000} age-{minutes}"], "-f", r"%d %v\n")
    member = q.member()
    expect_deliveries(member.work(2), ["age-30", "age-0"])
    q.expect_finished(member)


def more_partitions(q: Queue) -> None:
    q.create()
    q.write(["before"])
    member = q.member()
    member.work(1)
    grown = [{"Name": q.name, "Count": 2, "Assignments": None}]
    q.probe.ask("CreatePartitions", None, Topics=grown, TimeoutMs=10_000)
    wait_until(lambda: not attempt(lambda: q.write(["after"], "-p", "1")), TIMEOUT, "it has grown")
    expect_deliveries(member.work(1), ["after"])
    q.expect_finished(member)


def administration(q: Queue) -> None:
    java = q.drivers[0]
    admin = java.new_name()

    def call(verb: str, *words: object) -> str:
        return " ".join(java.ask(admin, verb, q.name, *words))

    def refused(error: str, verb: str, *words: object) -> None:
        if error not in (said := attempt(lambda: call(verb, *words))):
            raise RuntimeError(f"{verb} gave no {error}, but: {said or 'no error'}")

    q.create()
    q.write(numbered(5))
    member = q.member(limit=2)
    member.take()
    member.commit()
    expect("the listing", call("list"), "Share:Stable")
    expect("partitions and state", call("describe"), "0 Stable")
    expect("the lag", call("offsets").rpartition(":")[2], str(5 - len(member.held)))
    refused("GroupNotEmptyException", "alter", q.name, 0)
    refused("GroupNotEmptyException", "forget", q.name)
    refused("GroupNotEmptyException", "delete")
    member.close()
    wait_until(lambda: call("describe") == "Empty", TIMEOUT, "the group is empty")
    call("alter", q.name, 1)
    expect("partition, start offset and lag", call("offsets"), "0:1:4")
    member = q.member()
    expect_deliveries(member.work(4), numbered(5)[1:])
    member.close()
    wait_until(lambda: call("describe") == "Empty", TIMEOUT, "the group is empty again")
    call("forget", q.name)
    expect("offsets after their deletion", call("offsets"), "")
    call("delete")
    expect("the listing after the deletion", call("list"), "")
    refused("GroupIdNotFoundException", "describe")


def example(command: list[str], q: Queue) -> None:
    """The jobs and the output are those of the example's README."""
    q.create()
    q.write(["first", "flaky", "broken"])
    readme = Path(install.EXAMPLES_FOLDER, "queue", "README.md").read_text()
    verbs = ("accept ", "release ", "reject ")
    due = [line.strip() for line in readme.splitlines() if line.strip().startswith(verbs)]
    log = os.path.join(q.cluster.directory, f"{q.name}.log")
    with Running([*command, q.cluster.bootstrap, q.name, q.name], log) as worker:
        worker.until(lambda: q.lag() == 0, "the jobs are finished", TIMEOUT)
    printed = [line for line in Path(log).read_text().splitlines() if line.startswith(verbs)]
    expect("the worker's output", sorted(printed), sorted(due))


EVERY = tuple(LIBRARIES)
NEWER = ("java", "franz")  # librdkafka has neither renewal nor record_limit.
SCENARIOS: dict[str, tuple[Callable[[Queue], None], tuple[str, ...]]] = {
    "implicit acknowledgement": (implicit, EVERY),
    "accept, release and reject": (explicit, EVERY),
    "the delivery limit": (delivery_limit, EVERY),
    "closing releases records": (closing, EVERY),
    "a lock expires": (lock_expiry, EVERY),
    "renewal": (renewal, NEWER),
    "record_limit": (record_limit, NEWER),
    "read_committed": (partial(transactions, level="read_committed"), EVERY),
    "read_uncommitted": (partial(transactions, level="read_uncommitted"), EVERY),
    "all codecs": (codecs, EVERY),
    "a compacted topic": (compacted, EVERY),
    "three members": (several_members, EVERY),
    "reset to latest": (from_latest, EVERY),
    "reset by duration": (by_duration, EVERY),
    "a new partition": (more_partitions, EVERY),
    "administration and lag": (administration, ("java",)),
}


def row(library: str) -> str:
    return f"{library} share consumer"


def of_clients() -> Iterator[Test]:
    for name, (body, libraries) in SCENARIOS.items():
        for library in libraries:
            yield Test(row(library), name, body, [library])
    yield Test(TOGETHER, "one partition", several_members, EVERY)


def of_examples() -> Iterator[Test]:
    for language, command in install.queue_workers().items():
        yield Test(EXAMPLES, language, partial(example, command), [])
