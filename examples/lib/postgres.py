"""Runs PostgreSQL on loopback, with logical decoding."""

import json
import secrets
from collections.abc import Callable
from pathlib import Path

import packages
from pipeline import Pipeline, Rows


def programs() -> Path:
    """The directory of PostgreSQL's programs, which Debian does not put on PATH."""
    advice = "Install PostgreSQL's server (on Debian: apt install postgresql)."
    debian = sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    return packages.program("initdb", advice, *debian).resolve().parent


def start(pipeline: Pipeline) -> None:
    """Sets the variables PGHOST, PGPORT, PGUSER and PGPASSWORD."""
    port, password = str(pipeline.free_port()), secrets.token_hex(16)
    pipeline.variables.update(PGHOST="127.0.0.1", PGPORT=port, PGUSER="shop", PGPASSWORD=password)
    print(f"Starting PostgreSQL at 127.0.0.1:{port}.")
    home = pipeline.home_of("postgres")
    (home / "password").write_text(password)
    (home / "password").chmod(0o644)
    pipeline.execute(
        *(programs() / "initdb", "-D", home / "data", "--no-sync", "--no-locale", "-E", "UTF8"),
        *("-U", "shop", "-A", "scram-sha-256", "--pwfile", home / "password"),
        unprivileged=True,
    )
    pipeline.start(
        "postgres",
        *(programs() / "postgres", "-D", home / "data", "-h", "127.0.0.1", "-k", ""),
        *("-c", "wal_level=logical"),
        unprivileged=True,
    )
    pipeline.wait_until("PostgreSQL", lambda: query(pipeline, "postgres", "SELECT 1"))


def psql(database: str) -> list[str | Path]:
    where = ["-h", "127.0.0.1", "-d", database]
    return [programs() / "psql", "-X", "-qAt", "-v", "ON_ERROR_STOP=1", *where]


def query(pipeline: Pipeline, database: str, sql: str) -> Rows:
    """Runs a statement. Only a SELECT returns rows."""
    if sql.startswith("SELECT"):
        sql = f"SELECT row_to_json(result) FROM ({sql}) result"
    lines = pipeline.execute(*psql(database), "-c", sql).splitlines()
    return [tuple(json.loads(line).values()) for line in lines]


def session(pipeline: Pipeline, database: str) -> Callable[[str], object]:
    """A function that sends a statement, without waiting for its result."""
    pipeline.start("psql", *psql(database))
    return pipeline.input_of("psql")
