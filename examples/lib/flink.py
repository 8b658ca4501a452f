"""Runs a file of Flink SQL in one process."""

import os
from pathlib import Path

import packages
from pipeline import Pipeline


def start(
    pipeline: Pipeline, jars: list[Path], sql: str, settings: str = "", java: Path | None = None
) -> None:
    """Starts the statements as the program "flink". `settings` are further lines of config.yaml."""
    home = pipeline.directory / "flink"
    home.mkdir(mode=0o700)
    (home / "job.sql").write_text(sql)
    (home / "config.yaml").write_text(pipeline.fill(packages.LIB / "flink-config.yaml") + settings)
    print("Starting Flink.")
    pipeline.start(
        "flink",
        java or packages.java(),
        *packages.JVM_OPTIONS,
        *(f"--add-opens=java.base/java.{package}=ALL-UNNAMED" for package in ("lang", "util")),
        f"-Djava.io.tmpdir={home}",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        *("-cp", os.pathsep.join(map(str, jars))),
        *(packages.LIB / "RunSql.java", home, home / "job.sql"),
    )
