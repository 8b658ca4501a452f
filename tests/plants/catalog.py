"""The planted bugs of tests/plants/bugs, and the search for a seed that finds one."""

import json
import re
import resource
import subprocess
import sys
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RUN_FAILED = 20  # Exit statuses of `taffrail sim run`.
GOALS_MISSED = 25
HALVES = ("tuning", "held-out")


@dataclass(frozen=True)
class Edit:
    path: str
    fragment: str
    replacement: str


@dataclass(frozen=True)
class Bug:
    """README.md describes the fields."""

    id: str
    mistake: str
    edits: list[Edit]
    flags: list[str] = field(default_factory=list)
    oracle: str = ""
    often: bool = False
    note: str = ""
    suite: str = ""
    test: str = ""
    selected_by: str = ""
    mend: str = ""
    half: str = ""
    scenario: str = ""

    def scenario_path(self) -> Path:
        return ROOT / f"tests/regressions/scenarios/{self.scenario}.scenario"


@dataclass(frozen=True)
class Failure:
    seed: int
    oracle: str
    token: str


def read_bug(path: Path) -> Bug:
    try:
        fields = tomllib.loads(path.read_text(encoding="utf-8"))
        edits = [Edit(**edit) for edit in fields.pop("edit", [])]
        return Bug(id=path.stem, edits=edits, **fields)
    except (tomllib.TOMLDecodeError, TypeError) as error:
        sys.exit(f"{path.relative_to(ROOT)}: {error}")


def load(ids: list[str] | None = None) -> list[Bug]:
    """Returns these bugs, or without any ids all bugs in the order of their ids."""
    paths = {path.stem: path for path in sorted(ROOT.glob("tests/plants/bugs/*.toml"))}
    if unknown := [name for name in ids or [] if name not in paths]:
        sys.exit(f"tests/plants/bugs has no bug {', '.join(unknown)}")
    return [read_bug(paths[name]) for name in ids or paths]


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def cpu_seconds() -> float:
    """Returns the CPU time of all child processes that have ended."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def oracle_of(violation: str) -> str:
    oracle = re.match(r"(CHECK (?=I-))?[^ :]+", violation)
    assert oracle, violation
    return oracle[0]


def failures(program: str, seeds: range, flags: list[str]) -> list[Failure]:
    """Returns the failures in the order of their seeds. Exits if the seeds cannot be run."""
    command = [program, "sim", "run", "--seeds", f"{seeds.start}..{seeds.stop}", *flags]
    command += ["--fail-on", "safety,liveness,slow,harness"]
    ran = subprocess.run([*command, "-o", "json"], capture_output=True, text=True, errors="replace")
    if ran.returncode in (0, GOALS_MISSED):
        return []
    if ran.returncode != RUN_FAILED:
        sys.exit(f"{' '.join(command)} ended with status {ran.returncode}:\n{ran.stderr}")
    found = []
    for failed in json.loads(ran.stdout)["failed_seeds"]:
        token = re.search(r"sim replay (\S+)", failed["replay"])
        assert token, failed
        found.append(Failure(int(failed["seed"]), oracle_of(failed["violation"]), token[1]))
    return found


def search(program: str, seeds: range, flags: list[str]) -> Failure | None:
    """Returns the first run that fails."""
    return next(iter(failures(program, seeds, flags)), None)
