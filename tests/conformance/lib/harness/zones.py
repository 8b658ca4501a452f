"""Three brokers in three racks, whose links pass a counting proxy, with a distant SeaweedFS."""

import contextlib
import os
import re
import secrets
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from harness.cluster import Cluster
from harness.ports import free_port
from harness.store import Store

NODES = (1, 2, 3)
PUT_MS, GET_MS = 150, 50
SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"


class Zones(Cluster):
    def __init__(self, binary: str, home: str, store: Store) -> None:
        super().__init__(binary, home)
        self.addresses = {node: f"127.0.0.1:{free_port()}" for node in NODES}
        self.http = {node: f"127.0.0.1:{free_port()}" for node in NODES}
        inner, outer = ({node: free_port() for node in NODES} for _ in range(2))
        distant = free_port()
        routes = [f"{outer[node]}:{inner[node]}" for node in NODES]
        routes.append(f"{distant}:{store.bucket.port}:{PUT_MS}:{GET_MS}")
        meter = [sys.executable, str(Path(__file__).with_name("meter.py")), *routes]
        self.meter = subprocess.Popen(meter, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        secret = Path(home, "secret")
        secret.write_text(secrets.token_hex(32))
        secret.chmod(0o600)
        seeds = [f"127.0.0.1:{port}" for port in outer.values()]
        tier = store.table("zones").replace(store.endpoint, f"http://127.0.0.1:{distant}")
        for node in NODES:
            folder = Path(self.data, f"node-{node}")
            folder.mkdir(parents=True)
            (folder / "node.toml").write_text(
                f'[node]\nid = {node}\nrack = "zone-{node}"\ndata = "{folder}/data"\n'
                f"[cluster]\nseeds = {seeds}\n"
                f'[internal]\nbind = "127.0.0.1:{inner[node]}"\nsecret_file = "{secret}"\n'
                f'advertise = "127.0.0.1:{outer[node]}"\n'
                f'[listen.PLAINTEXT]\nbind = "{self.addresses[node]}"\n'
                f'[http]\nbind = "{self.http[node]}"\n{tier}'
            )

    def start(self, timeout: float = 120) -> None:
        for node in NODES:
            self.restart(node)
        self.command("cluster", "health", "--exit-when-healthy", timeout=timeout)
        self.command("cluster", "config", "-C", f"replica.selector.class={SELECTOR}")

    def link_bytes(self) -> int:
        assert self.meter.stdin and self.meter.stdout
        self.meter.stdin.write(b"\n")
        self.meter.stdin.flush()
        return int(self.meter.stdout.readline())

    def reported_bytes(self, route: str) -> int:
        total = 0
        for address in self.http.values():
            with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as page:
                pattern = rf'taffrail_rack_sent_bytes_total{{route="{route}"}} (\d+)'
                total += int(re.findall(pattern, page.read().decode())[0])
        return total

    def cpu_seconds(self) -> float:
        fields = (Path(f"/proc/{pid}/stat").read_text().split() for pid in self.pids.values())
        return sum(int(one[13]) + int(one[14]) for one in fields) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def zones(binary: str, home: str) -> Iterator[tuple[Zones, Store]]:
    # A distant store does not share the brokers' disk.
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory, Store(memory) as store:
        cluster = Zones(binary, home, store)
        with cluster.meter, contextlib.ExitStack() as stack:
            stack.callback(cluster.stop)
            cluster.start()
            yield cluster, store
            if gone := cluster.dead():
                raise RuntimeError(f"these nodes ended by themselves: {gone}")
