"""Planned work on a cluster: restarts, upgrades, growth, moves and balancing."""

import re
import shutil
import subprocess

from harness.load import TOPIC, wait_until
from harness.machines import SEEDS, Machines, host, replace_in
from harness.traffic import require

from cases.procedures import TREE, covers

BEFORE_0_5 = "20328bc"


def await_preferred_leaders(m: Machines) -> None:
    def are_back() -> bool:
        return all(one["leader"] == one["replicas"][0] for one in m.partitions())

    wait_until(are_back, 40, "the preferred replicas lead", 1)


def join(m: Machines, node: int) -> None:
    m.start(node)
    wait_until(lambda: host(node) in m.attempt("cluster show").stdout, 40, "it has joined", 1)


def decommission(m: Machines, node: int) -> None:
    m.run(f"cluster decommission {node} --timeout 2m")
    require(m.exit_status(node) == 0, "the node that has left reports a failure")


@covers("install", "Start the cluster")
@covers("logins", "Passwords")
@covers("nodes", "Rolling restart")
def rolling_restart(m: Machines) -> None:
    m.begin()
    m.roll()
    m.run("topic elect --all")
    await_preferred_leaders(m)


@covers("upgrading", "Upgrade the nodes", "Format levels", "From a version before 0.5")
@covers("upgrading", "Strict mode")
def upgrade(m: Machines) -> None:
    old = subprocess.check_output([TREE / "tests/released/program", BEFORE_0_5], text=True)
    new, m.binary = m.binary, old.strip()
    m.begin()
    m.binary = new
    m.roll()
    m.until(f"topic alter {TOPIC} --replicas 3")  # It needs the new format level.
    deny = "kafka-acls --add --deny-principal User:temp-* --topic none"
    m.run(deny)
    m.finds("would be refused")
    m.run("cluster config -C taffrail.strict=true")
    m.roll()
    require(not m.succeeds(deny), "the cluster is not strict")


@covers("nodes", "Replace a disk")
def replace_disks(m: Machines) -> None:
    m.begin()
    for n in SEEDS:
        # Node 1 is then its own only seed, and must not found a second cluster.
        m.configure(n, "cluster.seeds", [f"{host(1)}:19092"])
        m.until(f"cluster safe-to-restart {n}")
        m.stop(n)
        checked = m.run(f"serve --check --config {m.config(n)}")
        m.configure(n, "cluster.generation", re.findall(r"(?m)^generation +(\S+)", checked)[0])
        m.start_empty(n)
        m.healthy()
        m.traffic.flows()


@covers("nodes", "Replace a node")
@covers("troubleshooting", "Common findings")
def replace_node(m: Machines) -> None:
    m.begin()
    m.kill(3)
    m.finds("broker away")
    m.prepare_another(13, node=3)
    join(m, 13)


@covers("nodes", "Add a node", "Remove a node")
@covers("balancing", "Goals")
def add_and_remove(m: Machines) -> None:
    m.begin()
    m.prepare_another(4, node=4)
    join(m, 4)
    m.run("cluster balance --wait")
    require(4 in m.holders(), "the new node has no replica")
    m.run("cluster drain 2")
    wait_until(lambda: all(one["leader"] != 2 for one in m.partitions()), 20, "drained", 1)
    m.run("cluster drain 2 --undo")
    decommission(m, 3)
    require(m.holders() == {1, 2, 4}, "the replicas have not moved")


@covers("nodes", "Move a node")
def move_node(m: Machines) -> None:
    m.begin()
    m.prepare_another(13, node=3)
    m.stop(3)
    shutil.copytree(m.data(3), m.data(13))
    join(m, 13)
    m.healthy()
    m.refuses_start(3, host(13))


@covers("balancing", "Place a topic manually", "Throttles")
def steer_balancing(m: Machines) -> None:
    m.begin()
    m.run("cluster balance --stop")
    m.prepare_another(4, node=4)
    join(m, 4)
    require(m.attempt("cluster balance --wait").returncode == 10, "the balancer is not stopped")
    m.run(f"cluster balance --exclude {TOPIC}")
    m.run("cluster balance --start")
    m.run("cluster balance --wait")
    require(4 not in m.holders(), "an excluded topic has moved")
    m.run("cluster config -C leader.replication.throttled.rate=0")
    m.traffic.flows()
    m.run(f"cluster balance --include {TOPIC}")
    m.finds("balancing")
    m.traffic.flows()
    require(all(4 not in one["in_sync"] for one in m.partitions()), "the throttle has no effect")
    m.run("cluster config --default leader.replication.throttled.rate")
    m.run("cluster balance --wait")
    require(4 in m.holders(), "an included topic has not moved")
    m.run(f"topic move {TOPIC} 0 4 3 2")
    wait_until(lambda: m.partitions()[0]["leader"] == 4, 40, "the first replica leads", 1)


@covers("balancing", "Change the number of replicas")
def grow_from_one_node(m: Machines) -> None:
    m.begin((1,))
    for n in (2, 3):
        m.prepare_another(n, node=n)
        join(m, n)
    m.run(f"topic alter {TOPIC} --replicas 3")
    m.run("cluster balance --wait")
    for topic in (TOPIC, "__consumer_offsets"):
        require(all(len(one["replicas"]) == 3 for one in m.partitions(topic)), f"{topic} is small")
    m.until("cluster safe-to-restart 1")
    m.kill(1)
    m.traffic.flows()
    m.start_empty(1)


@covers("controllers", "Restart or remove a controller")
def controllers(m: Machines) -> None:
    nodes = (*SEEDS, 4, 5, 6)
    m.prepare(nodes)
    m.point_clients_at(*SEEDS)
    for n in nodes:
        m.configure(n, "cluster.seeds", [f"{host(seed)}:19092" for seed in (4, 5, 6)])
        if n not in SEEDS:
            replace_in(m.config(n), r"^\[(listen|tls|tokens|security)[\s\S]*?(?=^\[|\Z)", "")
            m.configure(n, "node.controller_only", True)
    m.begin(nodes)
    m.roll()
    m.kill(5)
    wait_until(lambda: not m.succeeds("cluster health"), 30, "health misses a controller", 1)
    m.start_empty(5)
    m.healthy()
    decommission(m, 6)
    require(m.holders() == set(SEEDS), "a controller has replicas")
