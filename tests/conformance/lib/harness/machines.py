"""The machines of an operator. Each is a folder and a loopback address, and runs one node from the
files of `taffrail secure init`. The ports are the manual's, so they need a network of their own."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from harness.load import TOPIC, wait_until
from harness.traffic import PARTITIONS, Traffic, require

SEEDS = (1, 2, 3)


def host(machine: int) -> str:
    return f"127.0.1.{machine}"


def replace_in(file: Path, pattern: str, by: str) -> None:
    file.write_text(re.sub(pattern, by, file.read_text(), flags=re.MULTILINE))


class Machines:
    def __init__(self, binary: str, home: Path) -> None:
        self.binary = binary
        self.home = home
        self.authority = home / "taffrail-secure"
        self.admin = self.authority / "client.properties"
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        self.mounts: list[Path] = []
        self.servers = ExitStack()
        self.traffic = Traffic(str(home / "clients.log"))

    def attempt(
        self, line: str, stdin: str = "", seconds: int = 150
    ) -> subprocess.CompletedProcess[str]:
        """Runs `taffrail LINE` as the administrator."""
        login = {"TAFFRAIL_COMMAND_CONFIG": str(self.admin)} if self.admin.exists() else {}
        done = subprocess.run(
            [self.binary, *shlex.split(line)],
            cwd=self.home,
            env=login,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=seconds,
        )
        with open(self.home / "commands.log", "a") as log:
            log.write(f"$ taffrail {line}: status {done.returncode}\n{done.stdout}{done.stderr}")
        return done

    def run(self, line: str, stdin: str = "") -> str:
        done = self.attempt(line, stdin)
        require(done.returncode == 0, f"taffrail {line}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def succeeds(self, line: str) -> bool:
        return self.attempt(line).returncode == 0

    def until(self, line: str) -> None:
        wait_until(lambda: self.succeeds(line), 60, f"`taffrail {line}` succeeds", 1)

    def healthy(self) -> None:
        self.until("cluster health")

    def finds(self, finding: str, present: bool = True, seconds: int = 40) -> None:
        def holds() -> bool:
            report = self.attempt("cluster health -o json").stdout
            return bool(report) and (f'"{finding}"' in report) == present

        wait_until(holds, seconds, f"health {'reports' if present else 'omits'} {finding}", 1)

    def partitions(self, topic: str = TOPIC) -> list[Any]:
        return json.loads(self.attempt(f"topic show {topic} -o json").stdout)

    def holders(self, topic: str = TOPIC) -> set[int]:
        return {broker for one in self.partitions(topic) for broker in one["replicas"]}

    def values(self, topic: str) -> list[str]:
        done = self.attempt(f"consume {topic} --until-end")
        require(done.returncode == 0, done.stderr)
        return done.stdout.split()

    def login(self) -> dict[str, str]:
        """The administrator's properties for librdkafka."""
        return dict(re.findall(r"(?m)^(.+?)=(.*)$", (self.authority / "kcat.conf").read_text()))

    def point_clients_at(self, *machines: int) -> None:
        addresses = ",".join(f"{host(n)}:9092" for n in machines)
        for file in (self.admin, self.authority / "kcat.conf"):
            replace_in(file, "^bootstrap.servers=.*", f"bootstrap.servers={addresses}")

    def folder(self, machine: int) -> Path:
        return self.home / f"tf-{machine}"

    def config(self, machine: int) -> Path:
        return self.folder(machine) / "node.toml"

    def data(self, machine: int) -> Path:
        return self.folder(machine) / "data"

    def log(self, machine: int) -> Path:
        return self.home / f"tf-{machine}.log"

    def logs(self, machine: int, text: str) -> None:
        wait_until(
            lambda: text in self.log(machine).read_text(), 40, f"tf-{machine} logs {text}", 0.2
        )

    def configure(self, machine: int, name: str, value: object) -> None:
        """Changes a setting in the machine's node.toml. None removes it."""
        section, _, key = name.rpartition(".")
        before, _, rest = self.config(machine).read_text().partition(f"[{section}]\n")
        own, bracket, after = rest.partition("\n[")
        own = re.sub(rf"(?m)^{key} = .*$", "", own)
        line = "" if value is None else f"{key} = {json.dumps(value)}\n"
        self.config(machine).write_text(f"{before}[{section}]\n{line}{own}\n{bracket}{after}")

    def prepare(self, seeds: tuple[int, ...] = SEEDS, flags: str = "") -> None:
        self.run(f"secure init {' '.join(map(host, seeds))} --no-gateway {flags}")
        for n in seeds:
            self.install(n)

    def prepare_another(self, machine: int, node: int) -> None:
        folder = shutil.copytree(self.authority / host(1), self.authority / host(machine))
        replace_in(folder / "node.toml", "^id = 1$", f"id = {node}")
        replace_in(folder / "node.toml", f'^bind = "{host(1)}', f'bind = "{host(machine)}')
        self.run("secure renew")
        self.install(machine)

    def install(self, machine: int) -> None:
        shutil.copytree(self.authority / host(machine), self.folder(machine))
        self.configure(machine, "node.data", "data")
        self.configure(machine, "node.shards", 2)
        self.configure(machine, "storage.wal_segment_bytes", 1 << 20)
        self.configure(machine, "groups.partitions", 4)

    def begin(self, seeds: tuple[int, ...] = SEEDS, login: dict[str, str] | None = None) -> None:
        """Founds the cluster, and starts the clients."""
        if not self.authority.exists():
            self.prepare(seeds)
        for n in seeds:
            self.run(f"serve --check --config {self.config(n)}")
        self.start(*seeds)
        self.healthy()
        self.run(f"topic create {TOPIC} --partitions {PARTITIONS} --replicas {min(len(seeds), 3)}")
        self.traffic.start(login or self.login())
        self.traffic.flows()

    def start(self, *machines: int, flags: str = "") -> None:
        for n in machines:
            require(n not in self.running, f"tf-{n} runs already")
            with open(self.log(n), "ab") as log:
                command = [self.binary, "serve", "--config", str(self.config(n)), *flags.split()]
                self.running[n] = subprocess.Popen(
                    command, env={}, stdin=subprocess.DEVNULL, stdout=log, stderr=log
                )

    def exit_status(self, machine: int) -> int:
        status = self.running[machine].wait(40)
        del self.running[machine]
        return status

    def stop(self, *machines: int, how: int = signal.SIGTERM) -> None:
        for n in machines:
            require(self.running[n].poll() is None, f"tf-{n} has ended by itself")
            self.running[n].send_signal(how)
        for n in machines:
            require(self.exit_status(n) == 0 or how != signal.SIGTERM, f"tf-{n} failed to stop")

    def kill(self, *machines: int) -> None:
        self.stop(*machines, how=signal.SIGKILL)

    def refuses_start(self, machine: int, saying: str) -> None:
        self.start(machine)
        require(self.exit_status(machine) > 0, f"tf-{machine} has not refused its start")
        self.logs(machine, saying)

    def start_empty(self, *machines: int) -> None:
        for n in machines:
            shutil.rmtree(self.data(n))
        self.start(*machines)

    def roll(self) -> None:
        for n in sorted(self.running):
            self.until(f"cluster safe-to-restart {n}")
            self.stop(n)
            self.start(n)
            self.healthy()
            self.traffic.flows()

    def mount(self, folder: Path, options: str) -> None:
        os.makedirs(folder, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "disk", folder], check=True)
        if folder not in self.mounts:
            self.mounts.append(folder)

    def close(self) -> None:
        for process in self.running.values():
            process.kill()
            process.wait()
        self.servers.close()
        for folder in self.mounts:
            subprocess.run(["umount", folder], check=True)
