"""Clusters for tests, as context managers. This module does not need pytest."""

from __future__ import annotations

import http.client
import json
import os
import shlex
import subprocess
import time
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, TypeVar
from urllib.parse import urlsplit

from taffrail import PROGRAM

__all__ = ["Cluster", "ClusterError", "Fault", "LocalCluster", "SimulatedCluster"]

_Self = TypeVar("_Self", bound="Cluster")
_TIMEOUT_SECONDS = 60
_LOG_BYTES = 8192


class ClusterError(Exception):
    """A cluster or a command failed, or a fault was refused or did not strike."""


class Cluster:
    """A cluster on free ports of loopback. It also stops if this process is killed."""

    #: The value for a client's `bootstrap.servers`.
    bootstrap_servers: str
    #: The address of the schema registry, which is empty if the cluster has none.
    schema_registry_url: str

    _normal_statuses: tuple[int, ...] = (0,)

    def __init__(self, directory: Path, *arguments: str) -> None:
        directory = directory.absolute()
        directory.mkdir(parents=True, exist_ok=True)
        self._log_file = directory / "taffrail.log"
        ready_file = directory / "ready.json"
        ready_file.unlink(missing_ok=True)
        with self._log_file.open("wb") as log:
            # Ctrl-C does not reach another session, so clients can close before the cluster stops.
            self._process = subprocess.Popen(
                [PROGRAM, *arguments, "--stop-with-input", "--ready-file", ready_file],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env={k: v for k, v in os.environ.items() if not k.startswith("TAFFRAIL_")},
                start_new_session=True,
            )
        try:
            self._ready = self._wait_for(ready_file)
        except BaseException:
            self._terminate()
            raise
        self.schema_registry_url = self._ready["schema_registry"] or ""

    @property
    def environment(self) -> dict[str, str]:
        """The variables that direct applications and `taffrail` to this cluster."""
        return {
            "KAFKA_BOOTSTRAP_SERVERS": self.bootstrap_servers,
            "SCHEMA_REGISTRY_URL": self.schema_registry_url,
            "TAFFRAIL_BOOTSTRAP": self.bootstrap_servers,
            "TAFFRAIL_REGISTRY": self.schema_registry_url,
            "TAFFRAIL_COMMAND_CONFIG": self._ready.get("command_config") or "",
        }

    def run(self, *arguments: str, input: str = "", timeout: float = _TIMEOUT_SECONDS) -> str:
        """Runs a subcommand of `taffrail` against this cluster, and returns its standard output."""
        name = shlex.join(["taffrail", *arguments])
        try:
            done = subprocess.run(
                [PROGRAM, *arguments],
                input=input.encode(),
                capture_output=True,
                env=os.environ | self.environment,
                timeout=timeout,
            )
        except subprocess.TimeoutExpired:
            raise ClusterError(f"`{name}` did not end within {timeout:g} s") from None
        if done.returncode != 0:
            output = _text((done.stdout + done.stderr)[-_LOG_BYTES:])
            raise ClusterError(f"`{name}` exited with status {done.returncode}:\n{output}")
        return _text(done.stdout)

    def log(self) -> str:
        """Returns the end of the cluster's output."""
        with self._log_file.open("rb") as log:
            log.seek(max(0, self._log_file.stat().st_size - _LOG_BYTES))
            return _text(log.read())

    def stop(self) -> None:
        """Stops the cluster, and raises ClusterError if it has failed."""
        if not self._terminate():
            raise self._error(f"did not stop within {_TIMEOUT_SECONDS} s, and was killed")
        if self._process.returncode not in self._normal_statuses:
            raise self._exit_error()

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def _wait_for(self, ready_file: Path) -> Any:
        deadline = time.monotonic() + _TIMEOUT_SECONDS
        while not ready_file.exists():
            if self._process.poll() is not None:
                raise self._exit_error()
            if time.monotonic() > deadline:
                raise self._error(f"was not ready within {_TIMEOUT_SECONDS} s")
            time.sleep(0.01)
        return json.loads(ready_file.read_bytes())

    def _terminate(self) -> bool:
        """Returns False if the process had to be killed."""
        with self._process as process:
            try:
                # Closing the pipe is not enough, because a forked child may hold it open.
                process.terminate()
                process.wait(_TIMEOUT_SECONDS)
            except subprocess.TimeoutExpired:
                return False
            finally:
                process.kill()
        return True

    def _exit_error(self) -> ClusterError:
        status = self._process.returncode
        if status < 0:
            return self._error(f"was killed by signal {-status}")
        return self._error(f"exited with status {status}")

    def _error(self, event: str) -> ClusterError:
        return ClusterError(f"the cluster {event}. Its output ends with:\n{self.log()}")


class LocalCluster(Cluster):
    """Real brokers of `taffrail up OPTIONS`, by default one. `directory` receives the log."""

    def __init__(self, directory: Path, *options: str) -> None:
        arguments = ["up", "--ephemeral", "--ready-format=json", "--set=groups.first_wait_ms=0"]
        given = {option.partition("=")[0] for option in options}
        for name, default in (("--nodes", "1"), ("--port", "0")):
            if name not in given:
                arguments += [name, default]
        super().__init__(directory, *arguments, *options)
        self.bootstrap_servers = self._ready["bootstrap_servers"]

    def node(
        self, action: Literal["kill", "stop", "start", "restart", "pause", "resume"], node: int
    ) -> None:
        """Runs `taffrail local ACTION NODE`, which returns when it is done. Nodes count from 1."""
        self.run("local", action, str(node), "--data", self._ready["directory"])


class SimulatedCluster(Cluster):
    """The brokers of `taffrail sim serve OPTIONS`. `directory` receives the log and the journal.

    The end of a `with` block calls check(), unless the block has raised an exception.
    """

    # The status 25 stands for a fault that never struck, which check() reports.
    _normal_statuses = (0, 25)

    def __init__(self, directory: Path, *options: str) -> None:
        #: The file for `taffrail sim explain`, which is complete once the cluster has stopped.
        self.journal: Path = directory.absolute() / "run.journal"
        self._last_faults: list[Any] | None = None
        super().__init__(directory, "sim", "serve", "--journal", str(self.journal), *options)
        self.bootstrap_servers = self._ready["bootstrap_servers"]
        #: The address of the control API.
        self.control_url: str = self._ready["control"]

    @property
    def environment(self) -> dict[str, str]:
        return super().environment | {"TAFFRAIL_SIM_URL": self.control_url}

    def fault(self, line: str) -> Fault:
        """Arms a fault, such as "lose_response on=produce:invoices#1". Requests count from now."""
        return Fault(self, self._request("POST", "/faults", {"fault": line})["id"], line)

    def heal(self) -> None:
        """Ends the effects of all faults, and cancels those that have not struck."""
        self._request("DELETE", "/faults")

    def check(self) -> None:
        """Raises ClusterError unless every fault has struck. A cancelled fault has not."""
        faults = self._last_faults
        _require_struck(self._request("GET", "/faults") if faults is None else faults)

    def stop(self) -> None:
        try:
            if self._process.poll() is None:
                self._last_faults = self._request("GET", "/faults")
        finally:
            super().stop()

    def __exit__(self, *exception: object) -> None:
        self.stop()
        if exception[0] is None:
            self.check()

    def _request(self, method: str, path: str, body: object = None, wait: float = 0) -> Any:
        if self._process.poll() is not None:  # Its port may belong to another cluster by now.
            raise self._exit_error()
        # Unlike urllib, http.client ignores the proxies of the environment.
        address, timeout = urlsplit(self.control_url).netloc, wait + _TIMEOUT_SECONDS
        try:
            with closing(http.client.HTTPConnection(address, timeout=timeout)) as connection:
                content = None if body is None else json.dumps(body)
                connection.request(method, path, content, {"Content-Type": "application/json"})
                response = connection.getresponse()
                answer = json.load(response)
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise self._error(f"did not answer {method} {path}: {error}") from None
        if response.status >= 400:
            raise ClusterError(answer["message"])
        return answer


@dataclass(frozen=True)
class Fault:
    """A fault that SimulatedCluster.fault() has armed."""

    _cluster: SimulatedCluster = field(repr=False)
    id: int
    line: str

    @property
    def struck(self) -> bool:
        """Whether the fault has struck by now."""
        return bool(self._cluster._request("GET", f"/faults/{self.id}")["state"] == "struck")

    def wait(self, timeout: float = 10) -> None:
        """Returns once the fault has struck. Raises ClusterError after `timeout` seconds."""
        if timeout < 0:
            raise ValueError("the timeout must not be negative")
        path = f"/faults/{self.id}?wait={round(timeout * 1000)}ms"
        _require_struck([self._cluster._request("GET", path, wait=timeout)])


def _require_struck(faults: list[Any]) -> None:
    reasons = {
        "armed": "its request has not arrived; check the name and the count, and flush the client",
        "cancelled": "the cluster was healed first; call wait() before heal()",
    }
    lines = []
    for fault in faults:
        if fault["state"] != "struck":
            reason = reasons.get(fault["state"]) or fault.get("detail") or fault["state"]
            lines.append(f"the fault {fault['fault']!r} never struck: {reason}")
    if lines:
        raise ClusterError("\n".join(lines))


def _text(output: bytes) -> str:
    return output.decode(errors="backslashreplace")
