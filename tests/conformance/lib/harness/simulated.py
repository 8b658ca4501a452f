"""Tests against simulated clusters. They are mostly idle, so many of them run at once."""

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TREE = Path(__file__).resolve().parents[4]
BINARY = os.path.abspath(os.environ.get("TAFFRAIL") or TREE / "build/release/taffrail")

# A test gets an empty directory. It returns a phrase and a count, or raises RuntimeError.
Test = Callable[[Path], tuple[str, int]]


def check_replay(journal: Path, trace_hash: str) -> None:
    command = [BINARY, "sim", "replay", "--quiet", "-o", "json", str(journal)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300)
    replay = json.loads(done.stdout or "null")
    if not replay or replay["diverged"] or replay["trace_hash"] != trace_hash:
        raise RuntimeError(f"{journal} does not replay to {trace_hash}: {done.stdout}{done.stderr}")


def run_one(name: str, test: Test) -> int | None:
    directory = Path(tempfile.mkdtemp(prefix="taffrail-"))
    try:
        phrase, count = test(directory)
    except (RuntimeError, ValueError, OSError, subprocess.TimeoutExpired) as error:
        print(f"FAILED {name}: {error}\nkept: {directory}\n", end="", flush=True)
        return None
    shutil.rmtree(directory)
    print(f"passed {name}: {phrase}\n", end="", flush=True)
    return count


def run_all(tests: Sequence[tuple[str, Test]], jobs: int) -> list[int | None]:
    """Prints each result as it comes. Returns the count of each test, or None if it failed."""
    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(lambda each: run_one(*each), tests))
