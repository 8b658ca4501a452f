"""A cluster of `taffrail up`, its processes and its end."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial

from harness.ports import free_port


class Cluster:
    def __init__(
        self,
        binary: str,
        directory: str,
        nodes: int = 3,
        cores: set[int] | None = None,
        secure: bool = False,
    ) -> None:
        """`cores`: where the brokers run; everywhere if it is not given."""
        self.binary = os.path.abspath(binary)
        self.cores = cores
        self.directory = directory
        self.data = os.path.join(directory, "data")
        self.nodes = nodes
        self.secure = secure
        self.flags: list[str] = []  # Further flags of `up`, and of `serve` at a restart.
        self.parent: subprocess.Popen[bytes] | None = None
        self.pids: dict[int, int] = {}
        self.addresses: dict[int, str] = {}
        self.restarted: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, timeout: float = 60) -> None:
        ready, log = os.path.join(self.directory, "ready"), os.path.join(self.directory, "up.log")
        with open(log, "wb") as out:
            # A session of its own, so that a Ctrl-C ends the suite first, and the suite the
            # cluster.
            self.parent = subprocess.Popen(
                [
                    self.binary,
                    "up",
                    "--nodes",
                    str(self.nodes),
                    "--data",
                    self.data,
                    "--port",
                    "0",
                    "--ready-file",
                    ready,
                    *["--secure"] * self.secure,
                    *self.flags,
                ],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                preexec_fn=partial(os.sched_setaffinity, 0, self.cores) if self.cores else None,
            )
        deadline = time.monotonic() + timeout
        while not (os.path.exists(ready) and self.read_table(log)):
            if self.parent.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"the cluster did not start:\n{open(log).read()}")
            time.sleep(0.05)

    def read_table(self, log: str) -> bool:
        for line in open(log):
            if found := re.match(r"\s*(\d+)\s+(\d+)\s+(\S+:\d+)\s", line):
                self.pids[int(found[1])] = int(found[2])
                self.addresses[int(found[1])] = found[3]
        return len(self.pids) == self.nodes

    @property
    def bootstrap(self) -> str:
        return ",".join(self.addresses[n] for n in sorted(self.addresses))

    def gateway(self, timeout: float = 10) -> str:
        """The address of the gateway that `up` started, which ends when node 1 is killed."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            with open(os.path.join(self.directory, "up.log")) as log:
                if found := re.search(r"(?m)^http +(\S+) ", log.read()):
                    return found[1]
            time.sleep(0.05)
        raise RuntimeError("the cluster has no gateway")

    @property
    def as_admin(self) -> list[str]:
        """The program, with the options that reach this cluster."""
        login = ["--command-config", os.path.join(self.data, "client.properties")]
        return [self.binary, "-b", self.bootstrap, *login * self.secure]

    def command(self, *words: str, stdin: str = "", timeout: float = 60) -> str:
        done = subprocess.run(
            [*self.as_admin, *words],
            input=stdin,
            capture_output=True,
            text=True,
            timeout=timeout,
        )
        if done.returncode != 0:
            raise RuntimeError(f"taffrail {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    @contextlib.contextmanager
    def writer(self, topic: str) -> Iterator[Callable[[str], object]]:
        """Gives a function that writes a record. All are delivered once when the `with` ends."""
        command = [*self.as_admin, "produce", topic]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as child:
            yield partial(print, file=child.stdin, flush=True)
        if child.returncode != 0:
            raise RuntimeError(f"not every record was delivered to {topic}")

    def crash(self, nodes: list[int], seconds: float) -> None:
        """Kills the nodes, starts them again after so long, and waits until all is healthy."""
        if gone := self.dead():
            raise RuntimeError(f"these nodes ended by themselves: {gone}")
        for node in nodes:
            self.kill(node)
        time.sleep(seconds)
        for node in nodes:
            self.restart(node)
        self.command("cluster", "health", "--exit-when-healthy")

    def kill(self, node: int) -> None:
        os.kill(self.pids[node], signal.SIGKILL)
        if node in self.restarted:
            self.restarted[node].wait(10)
        self.wait_gone(self.pids[node])

    def wait_gone(self, pid: int, timeout: float = 10) -> None:
        """Until `pid` runs no more; a zombie, whose parent may never ask, has let go of its files
        and ports too."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            try:
                with open(f"/proc/{pid}/stat") as stat:
                    if stat.read().rpartition(")")[2].split()[0] in "ZX":
                        return
            except (FileNotFoundError, ProcessLookupError):
                return
            time.sleep(0.01)
        raise RuntimeError(f"process {pid} outlived kill -9")

    def restart(self, node: int) -> None:
        home = os.path.join(self.data, f"node-{node}")
        with open(os.path.join(home, "restarted.log"), "ab") as out:
            child = subprocess.Popen(
                [self.binary, "serve", "--config", os.path.join(home, "node.toml"), *self.flags],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self.restarted[node] = child
        self.pids[node] = child.pid

    def join(self, number: int) -> subprocess.Popen[bytes]:
        """A further broker, that the others did not know."""
        with open(os.path.join(self.data, "node-1", "node.toml")) as known:
            told = re.sub(r"(?m)^id = 1$", f"id = {number}", known.read())
        home = os.path.join(self.data, f"node-{number}")
        os.makedirs(home)
        with open(os.path.join(home, "node.toml"), "w") as out:
            # Each place to listen at is another one.
            out.write(
                re.sub(r"(?m)^bind = .*$", lambda _: f'bind = "127.0.0.1:{free_port()}"', told)
            )
        with open(os.path.join(home, "log"), "wb") as out:
            return subprocess.Popen(
                [self.binary, "serve", "--config", os.path.join(home, "node.toml"), *self.flags],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    def dead(self) -> list[int]:
        """Nodes that ended by themselves."""
        gone = []
        for node, pid in self.pids.items():
            try:
                with open(f"/proc/{pid}/stat") as stat:
                    if stat.read().rpartition(")")[2].split()[0] in "ZX":
                        gone.append(node)
            except (FileNotFoundError, ProcessLookupError):
                gone.append(node)
        return gone

    def stop(self) -> None:
        processes = [p for p in (*self.restarted.values(), self.parent) if p is not None]
        for process in processes:
            if process.poll() is None:
                process.terminate()
        for process in processes:
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


@contextlib.contextmanager
def temporary_cluster(secure: bool = False, against: str | None = None) -> Iterator[Cluster]:
    """Three brokers of the binary that TAFFRAIL names. Their directory is kept after a failure.

    With `against`, the brokers at these addresses are used, and the binary is only a client.
    """
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    built = os.path.join(os.path.dirname(__file__), "../../../../build/release/taffrail")
    binary = os.environ.get("TAFFRAIL") or built
    home = tempfile.mkdtemp(prefix="taffrail-")
    cluster = Elsewhere(binary, home, against) if against else Cluster(binary, home, secure=secure)
    try:
        cluster.start()
        yield cluster
        if gone := cluster.dead():
            raise RuntimeError(f"these nodes ended by themselves: {gone}")
    except Exception:
        print(f"kept: {cluster.directory}", flush=True)
        raise
    finally:
        cluster.stop()
    shutil.rmtree(cluster.directory)


class Elsewhere(Cluster):
    """Brokers that somebody else started and will stop: Apache Kafka's, to see whether a client
    fails there as well."""

    def __init__(self, binary: str, directory: str, bootstrap: str) -> None:
        addresses = dict(enumerate(bootstrap.split(","), 1))
        super().__init__(binary, directory, len(addresses))
        self.addresses = addresses

    def start(self, timeout: float = 60) -> None:
        pass
