"""The tests of what Taffrail's queues have beyond Kafka's, with unchanged share consumers."""

import itertools
import time
from collections.abc import Callable, Iterator

from harness.cluster import Cluster
from harness.load import wait_until
from wire.probe import Probe

from cases import share_member
from cases.queue_drivers import (
    LIBRARIES,
    TIMEOUT,
    Delivery,
    Queue,
    Test,
    expect_deliveries,
    shown,
)
from cases.queues import LONG_LOCK, numbered, row
from cases.transactions import expect

LATE = 20  # A record that is due arrives within so many seconds, even on a busy machine.
EARLY = 0.01  # Brokers keep times in whole milliseconds.
ERRORS = "__dlq.errors."


def dead_letter_configs(probe: Probe, topic: str, copies: bool = True) -> dict[str, str]:
    """Creates the topic for the dead letters of `topic`, and returns the configs of the group."""
    probe.create(f"dlq.{topic}", 1, len(probe.nodes), errors_deadletterqueue_group_enable="true")
    return {
        "errors.deadletterqueue.topic.name": f"dlq.{topic}",
        "errors.deadletterqueue.copy.record.enable": str(copies).lower(),
    }


def dead_letters_of(cluster: Cluster, topic: str) -> list[dict[str, str]]:
    """Each has a `key`, a `value`, and Kafka's headers without their prefix."""
    letters = []
    text = cluster.command("consume", f"dlq.{topic}", "-e", "-f", r"%k|%v|%h\n")
    for line in text.splitlines():
        key, value, headers = line.split("|", 2)
        # The message may hold commas.
        pairs = (each.partition("=") for each in f",{headers}".split(f",{ERRORS}")[1:])
        letters.append({"key": key, "value": value} | {name: text for name, _, text in pairs})
    return letters


def expect_between(what: str, seconds: float, least: float) -> None:
    if not least - EARLY <= seconds <= least + LATE:
        raise RuntimeError(f"{what} came after {seconds:.2f} s, and was due after {least} s")


def dead_letters(q: Queue, copies: bool = True) -> None:
    q.create(dead_letter_configs(q.probe, q.name, copies) | {"share.delivery.count.limit": "2"})
    q.write(["k0 accept", "k1 reject", "k2 release", "k3 accept"], "-K", " ")
    member = q.member()
    seen = member.work(5, lambda d: d.value)
    expect_deliveries(seen, ["accept", "accept", "reject", "release", "release x2"])
    q.expect_finished(member)  # A record counts as lag until its dead letter is committed.
    letters = sorted(dead_letters_of(q.cluster, q.name), key=lambda each: each.get("offset", ""))
    expect("messages", [bool(each.pop("message", "")) for each in letters], [True, True])
    source = {"topic": q.name, "partition": "0", "group": q.name}
    due = [
        source | {"offset": "1", "delivery.count": "1", "key": "k1", "value": "reject"},
        source | {"offset": "2", "delivery.count": "2", "key": "k2", "value": "release"},
    ]
    expect("dead letters", letters, due if copies else [d | {"key": "", "value": ""} for d in due])


def backoff(q: Queue) -> None:
    """The pause doubles up to its maximum, and other records go on meanwhile."""
    configs = {"taffrail.share.backoff.ms": "1000", "taffrail.share.backoff.max.ms": "2000"}
    q.create(configs | {"share.delivery.count.limit": "8"})
    q.write(["failing"])
    member = q.member()
    member.take()
    # Without the maximum the last pause would be 32 s, which is too late.
    for attempt, pause in enumerate((1, 2, 2, 2, 2, 2), 2):
        released = time.time()
        member.commit(lambda _: "release")
        expect_deliveries(member.take(), [f"failing x{attempt}"])
        expect_between(f"delivery {attempt}", member.held[0].at - released, pause)
    member.commit()
    q.expect_finished(member)


def backoff_holds_no_other(q: Queue) -> None:
    q.create({"taffrail.share.backoff.ms": "600000"})
    q.write(["failing"])
    member = q.member()
    member.work(1, lambda _: "release")
    q.write(["other"])
    expect_deliveries(member.work(1), ["other"])
    member.expect_nothing()
    wait_until(lambda: q.lag() == 1, TIMEOUT, "the lag is 1")


def delay(q: Queue) -> None:
    q.create({"taffrail.share.delay.ms": "3000"})
    q.write(["first"])
    member = q.member()
    member.work(1)
    written = time.time()
    q.write(["delayed"])
    expect_deliveries(member.work(1), ["delayed"])
    expect_between("the record", member.held[0].at - written, 3)
    q.expect_finished(member)


def deliver_at(q: Queue) -> None:
    q.create(taffrail_share_headers="true")
    q.write(["first"])
    member = q.member()
    member.work(1)
    now = int(time.time())
    times = {"distant": now + 86_400, "later": now + LATE, "sooner": now + 4, "past": now - 60}
    lines = [f"taffrail-deliver-at={at * 1000} {value}" for value, at in times.items()]
    lines += ["taffrail-deliver-at=tomorrow malformed", "other=1 plain"]
    q.write(lines, "-f", r"%h %v\n", "--codec", "lz4")
    seen = member.work(5)
    expect_deliveries(seen, ["later", "sooner", "past", "malformed", "plain"])
    for each in seen:
        expect_between(each.value, each.at - now, max(0, times.get(each.value, 0) - now))
    expect("the last delivery", seen[-1].value, "later")
    member.expect_nothing()
    wait_until(lambda: q.lag() == 1, TIMEOUT, "the lag is 1")


def deliver_at_is_off(q: Queue) -> None:
    q.create()
    q.write(["at-once"], "-H", f"taffrail-deliver-at={int(time.time() + 86_400) * 1000}")
    expect_deliveries(q.member().work(1), ["at-once"])


def order_per_key(q: Queue) -> None:
    """A held record stops its key and no other, and a released record keeps its place."""
    q.create(LONG_LOCK | {"taffrail.share.order": "key"})
    q.write(["a a-0", "a a-1", "a a-2"], "-K", " ")
    # A library may fetch ahead while it holds a record, and would then hold the other keys too.
    first = share_member.Member(q.probe, q.name, q.name).join()
    expect("the first delivery", first.take(), "NONE, 0: 0-0 x1")
    second = q.member(limit=10)
    second.expect_nothing()
    q.write([f"{key} {job}" for key in "bc" for job in numbered(4, key)], "-K", " ")
    seen: list[Delivery] = []

    def work_until(count: int) -> None:
        while len(seen) < count:
            keys = [each.value[0] for each in second.take()]
            if len(set(keys)) != len(keys):
                raise RuntimeError(f"two records of a key are held: {shown(second.held)}")
            seen.extend(second.held)
            second.commit(lambda d: "release" if (d.value, d.attempt) == ("b-1", 1) else "accept")

    work_until(9)
    second.expect_nothing()
    expect("records of the held key", [each for each in seen if each.value[0] == "a"], [])
    expect("the acceptance", first.acknowledge((0, 0, share_member.ACCEPT)), "NONE, 0: NONE")
    first.leave()
    first.hang_up()
    work_until(11)
    by_key = [each.value for each in sorted(seen, key=lambda each: each.value[0])]
    expect(
        "the order", by_key, ["a-1", "a-2", "b-0", "b-1", *numbered(4, "b")[1:], *numbered(4, "c")]
    )
    q.expect_finished(second)


def filter_by_key(q: Queue) -> None:
    q.create({"taffrail.share.filter": "key=^eu-[0-9]+$"})
    q.write(["eu-1 first", "us-1 other", "eu-x other", "eu-22 second", "us-2 other"], "-K", " ")
    q.write(["keyless"])
    member = q.member()
    expect_deliveries(member.work(2), ["first", "second"])
    q.expect_finished(member)


def filter_by_header(q: Queue) -> None:
    q.create({"taffrail.share.filter": "header.kind=^(mail|sms)$"})
    lines = ["kind=mail first", "kind=fax other", "type=mail other", "a=1,kind=sms second"]
    q.write(lines, "-f", r"%h %v\n", "--codec", "zstd")
    q.write(["bare"])
    member = q.member()
    expect_deliveries(member.work(2), ["first", "second"])
    q.expect_finished(member)


def record_limit_of_queue(q: Queue) -> None:
    q.cluster.command("queue", "create", q.name)
    q.write(numbered(50))
    expect("the records of one poll", len(q.member(limit=1).take()), 1)


def free_close(q: Queue) -> None:
    """With a single attempt, a close that counted would make the job a dead letter."""
    q.cluster.command("queue", "create", q.name, "--attempts", "1", "--lock", "60s")
    q.write(["fetched"])
    stopping = q.member(limit=1)
    stopping.take()
    stopping.close()
    expect_deliveries(q.member().work(1), ["fetched x2"])


SCENARIOS: dict[str, Callable[[Queue], None]] = {
    "dead letters": dead_letters,
    "dead letters without copies": lambda q: dead_letters(q, copies=False),
    "back-off": backoff,
    "back-off holds no other record": backoff_holds_no_other,
    "delay": delay,
    "taffrail-deliver-at": deliver_at,
    "taffrail-deliver-at is off by default": deliver_at_is_off,
    "order per key": order_per_key,
    "a filter on the key": filter_by_key,
    "a filter on a header": filter_by_header,
    "a queue obeys the record limit": record_limit_of_queue,
    "closing costs no attempt": free_close,
}


def tests() -> Iterator[Test]:
    for (name, body), library in itertools.product(SCENARIOS.items(), LIBRARIES):
        yield Test(row(library), name, body, [library])
