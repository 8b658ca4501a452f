"""The journal of the workers of `kill_queue`, and the rules that it must obey.

A job is a number and a letter. Workers accept `a` at once, and `o` from its second delivery on.
They always release `f`, and reject `r`. All workers append to one file, so the positions of its
lines order the events of all processes without a clock. A line ends with a full stop:

    delivered JOB WORKER COUNT SIZE.    the file had SIZE bytes before this fetch was sent
    accepting JOB WORKER.               the work is done, and the acceptance is about to be sent
    confirmed JOB WORKER.               a broker has confirmed the acceptance

The order of a `delivered` line and a `confirmed` line proves nothing: a worker may lose its lock,
and see its record only after another worker has finished it. SIZE does. If the confirmation lies
within the first SIZE bytes, then it was given before the fetch was sent.
"""

import collections
from collections.abc import Iterable, Iterator, Mapping

DELIVERY_LIMIT = 5


def job(number: int) -> str:
    kind = "f" if number % 97 == 0 else "r" if number % 101 == 0 else "a" if number % 7 else "o"
    return f"{number}{kind}"


class History:
    def __init__(self, journal: bytes) -> None:
        # The count and the SIZE of each delivery.
        self.deliveries: dict[str, list[tuple[int, int]]] = collections.defaultdict(list)
        self.accepting: set[str] = set()
        self.confirmed_at: dict[str, int] = {}  # The end of the first line that confirms the job.
        end = 0
        for line in journal.splitlines(keepends=True):
            end += len(line)
            match line.removesuffix(b".\n").decode().split() if line.endswith(b".\n") else []:
                case ["delivered", name, _, count, size]:
                    self.deliveries[name].append((int(count), int(size)))
                case ["accepting", name, _]:
                    self.accepting.add(name)
                case ["confirmed", name, _]:
                    self.confirmed_at.setdefault(name, end)

    def violations(self, jobs: Iterable[str], dead: Mapping[str, int] | None) -> Iterator[str]:
        """`dead` has the delivery count of each dead letter. It is None for Apache Kafka 4.3,
        which has no dead letters, and may repeat a count."""
        written = set(jobs)
        for name in sorted((self.deliveries.keys() | set(dead or ())) - written):
            yield f"{name} was never written"
        for name in sorted(written):
            deliveries = self.deliveries.get(name, [])
            counts = [count for count, _ in deliveries]
            confirmed = self.confirmed_at.get(name)
            if confirmed is not None and any(size >= confirmed for _, size in deliveries):
                yield f"{name} was delivered after its acceptance was confirmed"
            if dead is not None and len(set(counts)) < len(counts):
                yield f"{name} was delivered twice with one count"
            if dead is not None and name in dead:
                if dead[name] < (1 if name.endswith("r") else DELIVERY_LIMIT):
                    yield f"{name} was given up too early"
            elif name not in self.accepting:
                # Without dead letters, only the deliveries show that a job was given up.
                least = 1 if name.endswith("r") else DELIVERY_LIMIT - 1
                if dead is not None or max(counts, default=0) < least:
                    yield f"{name} is neither accepted nor a dead letter"

    def interrupted(self) -> int:
        """The number of good jobs that a kill made a broker deliver again."""
        return sum(name.endswith("a") and len(each) > 1 for name, each in self.deliveries.items())


def check_the_checker() -> None:
    """Each rule must find a made-up violation, and a late sight of a record must pass."""
    done = "delivered 1a w 1 0.\naccepting 1a w.\nconfirmed 1a w.\n"
    size = len(done)
    samples: tuple[tuple[str, str, dict[str, int], str], ...] = (
        ("1a", done, {}, ""),
        ("1a", f"{done}delivered 1a v 2 {size - 1}.\n", {}, ""),
        ("1a", f"{done}delivered 1a v 2 {size}\n", {}, ""),
        ("1a", f"{done}delivered 1a v 2 {size}.\n", {}, "after its acceptance"),
        ("1a", f"{done}delivered 1a v 1 0.\n", {}, "twice with one count"),
        ("1a", f"{done}delivered 2a v 1 0.\n", {}, "never written"),
        ("1a", "", {}, "neither accepted"),
        ("1a", "delivered 1a w 1 0.\n", {}, "neither accepted"),
        ("1a", "delivered 1a w 1 0.\n", {"1a": 1}, "too early"),
        ("1f", "delivered 1f w 5 0.\n", {}, "neither accepted"),
        ("1f", "delivered 1f w 5 0.\n", {"1f": 5}, ""),
        ("1r", "delivered 1r w 1 0.\n", {"1r": 1}, ""),
    )
    for name, journal, dead, due in samples:
        found = list(History(journal.encode()).violations([name], dead))
        if len(found) != bool(due) or due not in "".join(found):
            raise RuntimeError(f"the checker finds {found} in {journal!r}, instead of '{due}'")
