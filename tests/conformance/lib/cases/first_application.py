"""Runs the programs of docs/start/first-application.md, on a plain and on a secured cluster.

A block of the page is a file if its first line is a comment with the file's name. The programs run
with the libraries that are pinned for the drivers `confluent` and `java`.
"""

import os
import re
import signal
import subprocess
import time
from functools import partial
from pathlib import Path

from harness import clients
from harness.cluster import Cluster
from harness.programs import attempt, program
from harness.results import Results

PAGE = Path(clients.HERE).parent.parent / "docs" / "start" / "first-application.md"
SECURED = "\n## Connecting to a secured cluster\n"
PROGRAMS = {"confluent": ("produce.py", "consume.py"), "java": ("Produce.java", "Consume.java")}
RECEIVED = ["received tea", "received cup", "received pot"]
TIMEOUT = 120


def prepare(cluster: Cluster) -> None:
    """Saves the page's files beside the cluster, and runs the block that makes the topic."""
    home = Path(cluster.directory)
    page = PAGE.read_text().replace("127.0.0.1:9092", cluster.bootstrap)
    if not cluster.secure:
        page = page.partition(SECURED)[0]
    blocks = re.findall(r"(?ms)^```\w[^\n]*\n(.*?)^```$", page)
    for block in blocks:
        if name := re.match(r"(?:#|//) (\w+\.\w+)\n", block):
            (home / name[1]).write_text(block)
    (home / "secure-data").symlink_to(cluster.data)
    (home / "taffrail").symlink_to(cluster.binary)
    setup = [block for block in blocks if "taffrail topic create" in block][-1]
    variables = [f"PATH={home}:{os.environ['PATH']}", f"TAFFRAIL_BOOTSTRAP={cluster.bootstrap}"]
    program(["env", "-C", str(home), *variables, "bash", "-ec", setup])


def consume(command: list[str], output: Path) -> list[str]:
    """Runs a consumer until it has printed three records, and ends it as Ctrl-C would."""
    with output.open("w") as file:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file)
    try:
        deadline = time.monotonic() + TIMEOUT
        while output.read_text().count("\n") < len(RECEIVED):
            if child.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the consumer printed only {output.read_text()!r}")
            time.sleep(0.1)
        time.sleep(1)  # The commit follows the last line.
        child.send_signal(signal.SIGINT)
        if child.wait(TIMEOUT) not in (0, 128 + signal.SIGINT):
            raise RuntimeError(f"the consumer exited with status {child.returncode}")
    finally:
        child.kill()
        child.wait()
    return output.read_text().splitlines()


def check(cluster: Cluster, interpreter: list[str], producer: str, consumer: str) -> None:
    # A shell's background jobs inherit an ignored SIGINT.
    start = ["env", "-C", cluster.directory, "--default-signal=INT", *interpreter]
    stored = program([*start, producer]).decode()
    if stored.count("stored at offset") != len(RECEIVED):
        raise RuntimeError(f"the producer printed {stored!r}")
    received = consume([*start, consumer], Path(cluster.directory, f"{consumer}.out"))
    if received != RECEIVED:
        raise RuntimeError(f"the consumer printed {received}")
    if again := cluster.command("consume", "orders", "--group", "billing", "--until-end"):
        raise RuntimeError(f"the consumer did not commit {again!r}")


def run(binary: str, directory: str, commands: dict[str, list[str]], results: Results) -> None:
    """Tests the languages whose drivers are among `commands`."""
    names = [name for name in PROGRAMS if name in commands]
    if not names:
        return
    for kind in ("plain", "secured"):
        home = os.path.join(directory, f"first-application-{kind}")
        os.makedirs(home)
        cluster = Cluster(binary, home, secure=kind == "secured")
        try:
            cluster.start()
            prepare(cluster)
            for name in names:
                interpreter = commands[name][:-1]  # The last word names the driver.
                why = attempt(partial(check, cluster, interpreter, *PROGRAMS[name]))
                results.set("first application", f"{name}, {kind}", why)
        finally:
            cluster.stop()
