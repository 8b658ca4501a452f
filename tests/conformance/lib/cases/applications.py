"""The programs of examples/testing, and what `taffrail sim test` must say about each."""

import json
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple

from harness import install, simulated

FOLDER = Path(install.EXAMPLES_FOLDER, "testing")
ORDERS = str(FOLDER / "orders.jsonl")
BROKEN_PROMISE = 20
LINES_MAX = 15
PLAN_SECONDS_MAX = 300


class Example(NamedTuple):
    language: str
    options: list[str]
    cause: str = ""  # It is empty for a correct program.
    arguments: tuple[str, ...] = ()


INPUT = ["--input", f"orders={ORDERS}"]
AT_LEAST_ONCE = [*INPUT, "--expect", "invoices=at-least-once"]
EXACTLY_ONCE = [*INPUT, "--expect", "invoices=exactly-once"]
UPLOAD = ["--expect", "orders=at-least-once"]
UPLOAD_ONCE = ["--expect", "orders=exactly-once"]
CHECK_COUNTS = shlex.join([sys.executable, str(FOLDER / "python/check_counts.py"), ORDERS])
COUNTS = [*INPUT, "--setup", "rm -f counts.db*", "--check", CHECK_COUNTS]

EXAMPLES = {
    "commit_first": Example("python", AT_LEAST_ONCE, "commit-before-write"),
    "auto_commit": Example("python", AT_LEAST_ONCE, "commit-before-write"),
    "no_rewind": Example("python", EXACTLY_ONCE, "abort-without-rewind"),
    "retries": Example("python", UPLOAD_ONCE, "retry-without-idempotence", (ORDERS,)),
    "counter": Example("python", COUNTS, "lost-or-repeated"),
    "no_flush": Example("go", AT_LEAST_ONCE, "commit-before-write"),
    "ignored_errors": Example("go", AT_LEAST_ONCE, "ignored-write-error"),
    "shutdown": Example("go", AT_LEAST_ONCE, "commit-on-shutdown"),
    "AcksOne": Example("java", UPLOAD, "weak-acks", (ORDERS,)),
    "commit_first_fixed": Example("python", AT_LEAST_ONCE),
    "auto_commit_fixed": Example("python", AT_LEAST_ONCE),
    "no_rewind_fixed": Example("python", EXACTLY_ONCE),
    "retries_fixed": Example("python", UPLOAD_ONCE, arguments=(ORDERS,)),
    "counter_fixed": Example("python", COUNTS),
    "fixed": Example("go", AT_LEAST_ONCE),
    "AcksOneFixed": Example("java", UPLOAD, arguments=(ORDERS,)),
    "large_orders": Example("python", [*INPUT, "--expect", "large-orders=at-least-once"]),
    "identical": Example("python", [*INPUT, "--expect", "ticks=at-least-once"]),
    "dead_letters": Example("python", [*AT_LEAST_ONCE, "--dead-letters", "dead-invoices"]),
    "pipe": Example(
        "taffrail",
        [*INPUT, "--expect", "copies=exactly-once"],
        arguments=("orders", "copies", "--group", "copier"),
    ),
    "Totals": Example("java", [*INPUT, "--expect", "totals=latest", "--setup", "rm -rf state"]),
}
BUGS = [name for name, example in EXAMPLES.items() if example.cause]
CORRECT = [name for name in EXAMPLES if name not in BUGS]


def command(name: str) -> list[str]:
    """Installs the example, and returns the command that starts it."""
    example = EXAMPLES[name]
    folder = str(FOLDER / example.language)
    if example.language == "python":
        words = [*install.python(folder)()[:-1], f"{folder}/{name}.py"]
    elif example.language == "go":
        words = install.go(folder, name)()
    elif example.language == "java":
        # A JVM that is killed leaves its temporary files behind.
        words = [*install.java(folder)()[:-1], "-XX:-UsePerfData", "-Djava.io.tmpdir=.", name]
    else:
        words = [simulated.BINARY, name]
    return [*words, *example.arguments]


def describe(run: dict[str, Any]) -> str:
    head = f"{run['result']} {run['name']}: {run['summary']} ({run['journal']})"
    return "\n    ".join([head, *run["explanation"]])


def check_bug(report: dict[str, Any], cause: str) -> str:
    if report["status"] != BROKEN_PROMISE:
        raise RuntimeError(f"not found, status {report['status']}: {report['summary']}")
    run = next(run for run in report["runs"] if run["result"] == "failed")
    if run["cause"] != cause:
        raise RuntimeError(f"the cause is {cause}, not {run['cause']}: {describe(run)}")
    lines = len("\n".join(run["explanation"]).splitlines())
    if not 0 < lines <= LINES_MAX:
        raise RuntimeError(f"the explanation has {lines} lines: {describe(run)}")
    return f"{cause} by `{run['name']}`, in {lines} lines"


def check_correct(report: dict[str, Any]) -> str:
    alarms = [describe(run) for run in report["runs"] if run["result"] not in ("ok", "missed")]
    if alarms or report["status"] != 0:
        raise RuntimeError("\n".join([f"status {report['status']}: {report['summary']}", *alarms]))
    return f"no alarm, {report['missed']} faults missed"


def test(name: str, seeds: str | None, directory: Path) -> tuple[str, int]:
    """Runs one plan, and replays its journals.

    Returns a phrase, and the number of runs in which a correct program passed under a fault.
    """
    example = EXAMPLES[name]
    options = [*example.options, "--keep-journals", "-o", "json"]
    options += [] if example.cause else ["--keep-going"]
    options += ["--seeds", seeds] if seeds else []
    started = time.monotonic()
    done = subprocess.run(
        [simulated.BINARY, "sim", "test", *options, "--", *command(name)],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=None if seeds else 4 * PLAN_SECONDS_MAX,
    )
    seconds = time.monotonic() - started
    if not done.stdout:
        raise RuntimeError(f"exit status {done.returncode}: {done.stderr}")
    (directory / "report.json").write_text(done.stdout)
    report = json.loads(done.stdout)
    if done.returncode != report["status"]:
        raise RuntimeError(f"exit status {done.returncode}, but {report['status']} in the report")
    phrase = check_bug(report, example.cause) if example.cause else check_correct(report)
    runs = report["runs"]
    for run in runs:
        simulated.check_replay(directory / run["journal"], run["trace_hash"])
    phrase += f"; {len(runs)} runs in {seconds:.0f} s, all replayed"
    if not seeds and seconds >= PLAN_SECONDS_MAX:
        raise RuntimeError(f"the plan is too slow: {phrase}")
    passed = [run for run in runs if run["faults"] and run["result"] == "ok"]
    return phrase, 0 if example.cause else len(passed)
