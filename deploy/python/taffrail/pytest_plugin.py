"""The fixtures of docs/reference/pytest.md. Pytest finds this module by the wheel's entry point."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TypeVar

import pytest

from taffrail.testing import Cluster, ClusterError, LocalCluster, SimulatedCluster

_Kind = TypeVar("_Kind", bound=Cluster)
_COMMANDS = {"taffrail_sim": "sim serve", "taffrail_cluster": "up"}
# Every run of pytest loads this module, and versions before 7 have no stash.
_SIMULATED = "_taffrail_sim"


@pytest.fixture
def taffrail_sim(request: pytest.FixtureRequest) -> Iterator[SimulatedCluster]:
    """A new simulated cluster of three brokers. Every fault that the test orders must strike."""
    with _running(SimulatedCluster, request) as cluster:
        setattr(request.node, _SIMULATED, cluster)
        yield cluster
        command = shlex.join(["taffrail", "sim", "explain", str(cluster.journal)])
        request.node.add_report_section("teardown", "journal", command)


@pytest.fixture
def taffrail_cluster(request: pytest.FixtureRequest) -> Iterator[LocalCluster]:
    """A new cluster of real brokers, by default one."""
    with _running(LocalCluster, request) as cluster:
        yield cluster


def pytest_configure(config: pytest.Config) -> None:
    for name, command in _COMMANDS.items():
        text = f"{name}(*options): options of `taffrail {command}` for the fixture {name}"
        config.addinivalue_line("markers", text)


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    # This hook runs only after a body that has passed. A check at teardown would count as an
    # error, and leave the test itself passed.
    if cluster := getattr(item, _SIMULATED, None):
        with _without_traceback():
            cluster.check()


@contextmanager
def _without_traceback() -> Iterator[None]:
    try:
        yield
    except ClusterError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None


@contextmanager
def _running(kind: type[_Kind], request: pytest.FixtureRequest) -> Iterator[_Kind]:
    name = request.fixturename
    options: tuple[str, ...] = ()
    if marker := request.node.get_closest_marker(name):
        options = marker.args
        if marker.kwargs or not all(isinstance(option, str) for option in options):
            example = '("--topic", "orders")'
            pytest.fail(f"the marker {name} takes only strings, as in {example}", pytrace=False)
    # The test's own monkeypatch undoes the changes of both in the right order.
    monkeypatch = request.getfixturevalue("monkeypatch")
    with _without_traceback():
        cluster = kind(request.getfixturevalue("tmp_path_factory").mktemp(name), *options)
        try:
            for variable, value in cluster.environment.items():
                monkeypatch.setenv(variable, value)
            yield cluster
        finally:
            cluster.stop()
    request.node.add_report_section("teardown", name, cluster.log())
