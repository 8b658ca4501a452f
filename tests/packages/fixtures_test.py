# Goal: the fixtures give a test a working cluster, fail it for the right reasons, and clean up.
# Method: kcat is the application. Tests that must fail run in a pytest of their own.

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from taffrail import testing
from taffrail.testing import ClusterError, LocalCluster, SimulatedCluster

TREE = Path(__file__).resolve().parents[2]
LOSE = "lose_response on=produce:invoices#1"
pytestmark = pytest.mark.taffrail_sim("--topic", "invoices")


def python_blocks(page: str) -> str:
    blocks = (TREE / page).read_text().split("```python\n")[1:]
    return "\n".join(block.partition("```")[0] for block in blocks)


@pytest.mark.parametrize("idempotent, copies", [("true", 1), ("false", 2)])
def test_a_lost_response_doubles_a_write_without_idempotence(
    taffrail_sim: SimulatedCluster, idempotent: str, copies: int
) -> None:
    fault = taffrail_sim.fault(LOSE)
    assert not fault.struck
    command = ["kcat", "-PE", "-b", os.environ["KAFKA_BOOTSTRAP_SERVERS"], "-t", "invoices"]
    command += ["-X", f"enable.idempotence={idempotent}"]
    subprocess.run(command, input=b"paid\n", check=True, timeout=60)
    fault.wait()
    assert fault.struck
    assert taffrail_sim.run("consume", "invoices", "--until-end") == "paid\n" * copies
    taffrail_sim.stop()
    taffrail_sim.run("sim", "explain", str(taffrail_sim.journal))


def test_healing_restarts_killed_brokers(taffrail_sim: SimulatedCluster) -> None:
    for node in (1, 2, 3):
        taffrail_sim.fault(f"kill node={node}").wait()
    with pytest.raises(ClusterError, match="exited with status"):
        taffrail_sim.run("--timeout", "1", "topic", "ls")
    taffrail_sim.heal()
    taffrail_sim.run("--timeout", "50", "cluster", "health", "--exit-when-healthy")


@pytest.mark.parametrize("line", ["explode on=produce", "crash on=produce"])
def test_an_impossible_fault_is_refused(taffrail_sim: SimulatedCluster, line: str) -> None:
    with pytest.raises(ClusterError, match=line.split()[0]):
        taffrail_sim.fault(line)


@pytest.mark.parametrize("fixture", ["taffrail_sim", "taffrail_cluster"])
def test_the_settings_of_another_cluster_are_ignored(
    fixture: str, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("TAFFRAIL_COMMAND_CONFIG", str(tmp_path / "missing"))
    cluster = request.getfixturevalue(fixture)
    (tmp_path / "text.avsc").write_text('"string"')
    cluster.run("produce", "invoices", "--schema", str(tmp_path / "text.avsc"), input='"paid"\n')
    assert "invoices-value" in cluster.run("schema", "ls")


@pytest.mark.taffrail_cluster("--topic", "orders", "--secure")
def test_a_real_node_keeps_its_records(taffrail_cluster: LocalCluster) -> None:
    taffrail_cluster.run("produce", "orders", "-v", "tea")
    taffrail_cluster.node("kill", 1)
    with pytest.raises(ClusterError, match="exited with status"):
        taffrail_cluster.run("--timeout", "1", "topic", "ls")
    taffrail_cluster.node("start", 1)
    assert taffrail_cluster.run("consume", "orders", "--until-end") == "tea\n"


@pytest.mark.parametrize(
    "step, message",
    [
        ("pass", "the fault * never struck: its request has not arrived*"),
        ("taffrail_sim.stop()", "the fault * never struck: its request has not arrived*"),
        ("taffrail_sim.heal()", "the fault * never struck: the cluster was healed first*"),
        ("fault.wait(0.01)", "E *ClusterError: the fault * never struck*"),
        ("assert 1 == 2", "E *assert 1 == 2"),
    ],
)
def test_a_test_whose_fault_never_struck_fails_once(
    pytester: pytest.Pytester, step: str, message: str
) -> None:
    pytester.makepyfile(f"def test(taffrail_sim): fault = taffrail_sim.fault({LOSE!r}); {step}")
    result = pytester.runpytest()
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([message, "taffrail sim explain *run.journal*"])


def test_a_block_whose_fault_never_struck_raises(tmp_path: Path) -> None:
    with pytest.raises(ClusterError, match="never struck"), SimulatedCluster(tmp_path) as cluster:
        cluster.fault(LOSE)


def test_a_violation_is_an_error_of_the_test(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Correct brokers break no invariant, so a script replaces the cluster's verdict.
    script = pytester.path / "violating"
    script.write_text(f"""#!/bin/bash
        trap 'kill $!; wait; echo a record is gone; exit 23' TERM
        '{testing.PROGRAM}' "$@" <&0 &
        wait""")
    script.chmod(0o755)
    monkeypatch.setattr(testing, "PROGRAM", str(script))
    pytester.makepyfile("def test(taffrail_sim): pass")
    result = pytester.runpytest()
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["the cluster exited with status 23*", "a record is gone"])


@pytest.mark.parametrize(
    "options, message", [("'--colour'", "*--colour*"), ("seed=1", "*takes only strings*")]
)
def test_a_wrong_option_is_named(pytester: pytest.Pytester, options: str, message: str) -> None:
    marker = f"@pytest.mark.taffrail_sim({options})"
    pytester.makepyfile(f"import pytest\n{marker}\ndef test(taffrail_sim): pass")
    result = pytester.runpytest()
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines([message])


def is_running(pid: int) -> bool:
    """Some builds of Python lack os.pidfd_open."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


@pytest.mark.parametrize("kind", ["SimulatedCluster", "LocalCluster"])
def test_a_cluster_ends_when_its_owner_is_killed(kind: str, tmp_path: Path) -> None:
    code = f"import pathlib, taffrail.testing as t; c = t.{kind}(pathlib.Path())\n"
    code += "print(c._process.pid, flush=True); input()"
    with subprocess.Popen(
        [sys.executable, "-c", code], cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as owner:
        assert owner.stdout
        cluster = int(owner.stdout.readline())
        assert is_running(cluster)
        owner.kill()
    deadline = time.monotonic() + 60
    while is_running(cluster):
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_the_examples_of_the_manual_pass(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        "from taffrail.testing import LocalCluster",
        python_blocks("deploy/python/README.md"),
        python_blocks("docs/reference/pytest.md"),
        "def test_shared(kafka): assert 'orders' in kafka.run('topic', 'ls')",
    )
    pytester.runpytest("--strict-markers").assert_outcomes(passed=3)
