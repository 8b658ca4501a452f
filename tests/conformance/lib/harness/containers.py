"""Containers without a container engine: the image's files, in namespaces of their own.

A container runs as pid 1, as the image's user, on a read-only root. Its network namespace is joined
to a bridge, and the containers of a pod share it. A shared hosts file stands in for the name
server. All of this needs root, and happens inside the namespaces that `isolate` makes.
"""

import itertools
import os
import re
import shlex
import signal
import subprocess
import sys
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

TREE = Path(__file__).resolve().parents[4]
BRIDGE = "10.77.0.1"
HOSTS_BYTES = 16384
ISOLATED = "CONFORMANCE_ISOLATED"  # The first process of a Docker container has pid 1 too.


class Mount(NamedTuple):
    source: Path
    target: str
    read_only: bool = False


def isolate() -> None:
    """Restarts this program in namespaces from which nothing can reach the machine's network.
    Whatever it has started ends with it."""
    if os.getpid() == 1 and ISOLATED in os.environ:
        return
    unshare = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    if os.geteuid() != 0 or subprocess.run([*unshare, "true"]).returncode != 0:
        print("skipped: this test needs root, and a machine that allows namespaces")
        sys.exit(77)
    os.environ[ISOLATED] = "1"
    os.execvp("unshare", [*unshare, sys.executable, "-u", *sys.argv])


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


class Machine:
    """The image, the bridge and the names."""

    def __init__(self, binary: str, home: Path) -> None:
        self.home = home
        self.image = home / "image"
        subprocess.run([TREE / "deploy/rootfs", binary, self.image], check=True)
        dockerfile = (TREE / "deploy/Dockerfile").read_text()
        self.variables = dict(re.findall(r"^ENV (\w+)=(.*)$", dockerfile, re.M), PATH="/usr/bin")
        self.entrypoint = re.findall(r'^ENTRYPOINT \["(.*)"\]$', dockerfile, re.M)
        self.user = int(re.findall(r"^USER (\d+):", dockerfile, re.M)[0])
        self.numbers = itertools.count(2)
        self.lock = threading.Lock()
        self.names: dict[str, list[tuple[str, str]]] = {}
        self.hosts = home / "hosts"
        self.hosts.touch()
        self.set_names("", [])
        (home / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        shell(f"""mount -t tmpfs tmpfs /run
            mount --bind {shlex.quote(str(self.hosts))} /etc/hosts
            mount --bind {shlex.quote(str(home))}/resolv.conf /etc/resolv.conf
            ip link set lo up
            ip link add name switch type bridge
            ip address add {BRIDGE}/24 dev switch
            ip link set switch address 02:00:00:00:00:01 up""")

    def set_names(self, owner: str, records: Iterable[tuple[str, str]]) -> None:
        """Replaces the pairs of address and name that `owner` has given."""
        with self.lock:
            self.names[owner] = list(records)
            lines = [f"{at} {name}\n" for each in self.names.values() for at, name in each]
            text = "".join(["127.0.0.1 localhost\n", *lines])
            assert len(text) < HOSTS_BYTES
            # The file is mounted in the containers, so it cannot be replaced by another.
            with self.hosts.open("r+b", buffering=0) as file:
                file.write(text.ljust(HOSTS_BYTES, "\n").encode())

    def directory(self, name: str, owner: int, group: int, mode: int) -> Path:
        path = self.home / "volumes" / name
        if not path.exists():
            path.mkdir(parents=True)
            os.chown(path, owner, group)
            path.chmod(mode)
        return path

    def disk(self, name: str, group: int) -> Path:
        """A file system of its own, because the balancer moves nothing to a disk that is full."""
        path = Path("/run/disks", name)
        if not path.exists():
            path.mkdir(parents=True)
            shell(f"mount -t tmpfs -o size=4g,mode=2775,gid={group} tmpfs {shlex.quote(str(path))}")
        return path


class Network:
    """A network namespace with an address that none had before."""

    def __init__(self, machine: Machine) -> None:
        number = next(machine.numbers)
        self.address = f"10.77.0.{number}"
        self.name = f"net{number}"
        shell(f"""ip netns add {self.name}
            ip link add {self.name} type veth peer name eth0 netns {self.name}
            ip link set {self.name} master switch up
            ip -n {self.name} address add {self.address}/24 dev eth0
            ip -n {self.name} link set eth0 up
            ip -n {self.name} link set lo up""")

    def close(self) -> None:
        shell(f"ip link delete {self.name}; ip netns delete {self.name}")


class Container:
    def __init__(
        self,
        machine: Machine,
        name: str,
        arguments: list[str],
        variables: dict[str, str],
        mounts: list[Mount],
        user: int,
        network: Network,
    ) -> None:
        self.network = network
        self.user = user
        self.log = machine.home / f"{name}.log"
        variables = {**machine.variables, **variables}
        self.environment = ["/usr/bin/env", "-i", *(f"{k}={v}" for k, v in variables.items())]
        root = str(machine.image)
        steps = [["mount", "--bind", root, root]]
        for mount in [*mounts, Mount(machine.hosts, "/etc/hosts", True)]:
            target = Path(root + mount.target)
            target.mkdir(parents=True, exist_ok=True) if mount.source.is_dir() else target.touch()
            options = "bind,ro" if mount.read_only else "bind"
            steps.append(["mount", "-o", options, str(mount.source), str(target)])
        for folder in ("proc", "dev"):
            (machine.image / folder).mkdir(exist_ok=True)
        steps += [
            ["mount", "-t", "proc", "proc", f"{root}/proc"],
            ["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", f"{root}/dev"],
            ["mknod", "-m", "666", f"{root}/dev/null", "c", "1", "3"],
            ["mount", "-o", "remount,bind,ro", root],
            ["exec", *self.environment, "/usr/bin/setpriv", "--no-new-privs", "/usr/bin/unshare"]
            + [f"--root={root}", f"--setuid={user}", f"--setgid={user}"]
            + [*machine.entrypoint, *arguments],
        ]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", network.name, "unshare", "--mount", "--pid", "--fork"]
                + ["sh", "-ec", "\n".join(map(shlex.join, steps))],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def pid(self) -> int | None:
        """The process that is pid 1 inside; None unless it runs."""
        pid = self.process.pid
        try:
            return int(Path(f"/proc/{pid}/task/{pid}/children").read_text())
        except (OSError, ValueError):
            return None

    def execute(self, *command: str) -> subprocess.CompletedProcess[str]:
        """As `kubectl exec` and `docker exec` do."""
        enter = ["/usr/bin/nsenter", f"--target={self.pid()}", "--net", "--pid", "--root", "--wd"]
        return subprocess.run(
            [*self.environment, *enter, f"-S{self.user}", f"-G{self.user}"] + list(command),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=300,
        )

    def stop(self, seconds: float) -> int:
        """Sends SIGTERM, and returns the exit status. It raises if `seconds` are not enough."""
        if self.process.poll() is None and (pid := self.pid()):
            os.kill(pid, signal.SIGTERM)
        return self.process.wait(seconds)
