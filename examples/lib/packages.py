"""Finds or fetches the programs that the examples run. Downloads are kept in the user's cache."""

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

LIB = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "taffrail" / "examples"
# These options favour a quick start over throughput.
JVM_OPTIONS = ["-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def program(name: str, advice: str, *folders: Path) -> Path:
    """Looks on PATH and then in `folders`. Exits with `advice` if the program is missing."""
    found = shutil.which(name, path=os.pathsep.join([*os.get_exec_path(), *map(str, folders)]))
    if not found:
        sys.exit(f"{name} was not found on PATH. {advice}")
    return Path(found).absolute()


def taffrail() -> Path:
    """The program that TAFFRAIL names, or else this tree's build, or else the one on PATH."""
    built = LIB.parent.parent / "build" / "release" / "taffrail"
    name = os.environ.get("TAFFRAIL") or (str(built) if built.exists() else "taffrail")
    return program(name, "Run `./dev build taffrail`, or set TAFFRAIL to the program's path.")


def java() -> Path:
    return program("java", "Install a JDK 25.")


def java_17() -> Path:
    """Hadoop's S3 client and OpenSearch 2 need the security manager, which Java 24 has lost."""
    home = os.environ.get("JAVA17_HOME") or next(Path("/usr/lib/jvm").glob("java-17-openjdk*"), "")
    if not home or not Path(home, "bin", "javac").exists():
        sys.exit("Install a JDK 17 (on Debian: openjdk-17-jdk-headless), or set JAVA17_HOME.")
    return Path(home, "bin", "java")


def fetch(what: str, *command: str | Path) -> None:
    print(f"Fetching {what}. This is done once.", flush=True)
    CACHE.mkdir(parents=True, exist_ok=True)
    environment = {"MAVEN_OPTS": " ".join(JVM_OPTIONS), **os.environ}
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"Could not fetch {what}:\n{done.stdout}{done.stderr}")


def jars(pom: Path, profile: str = "") -> list[Path]:
    """The class path of a POM, or of one of its profiles, from Maven Central."""
    digest = hashlib.sha256(pom.read_bytes() + profile.encode()).hexdigest()[:12]
    listing = CACHE / f"{pom.parent.name}-{digest}.classpath"

    def listed() -> list[Path]:
        return [Path(jar) for jar in listing.read_text().split(os.pathsep)]

    if not listing.exists() or not all(jar.is_file() for jar in listed()):
        fetch(
            f"the jars of {pom.parent.name} {profile}".strip(),
            program("mvn", "Install Maven (on Debian: apt install maven)."),
            *("-q", "-B", "-gs", LIB / "maven-settings.xml", "-f", pom),
            *(["-P", profile] if profile else []),
            "dependency:build-classpath",
            "-DincludeScope=runtime",
            f"-Dmdep.outputFile={listing}",
        )
    return listed()


def python_with(requirements: Path) -> Path:
    """The interpreter of a virtual environment that has these packages from PyPI."""
    digest = hashlib.sha256(requirements.read_bytes() + sys.version.encode()).hexdigest()[:12]
    prefix = CACHE / f"{requirements.parent.name}-{digest}"
    if not (prefix / "complete").exists():
        fetch("a virtual environment of Python", sys.executable, "-m", "venv", "--clear", prefix)
        fetch(
            f"the Python packages of {requirements.parent.name}",
            *(prefix / "bin" / "pip", "install", "-q", "--disable-pip-version-check"),
            *("--prefer-binary", "-r", requirements),
        )
        (prefix / "complete").touch()
    return prefix / "bin" / "python"


def from_conda_forge(name: str, package: str) -> Path:
    """The program `name` from PATH, or else from conda-forge's `package`, given as NAME=VERSION."""
    if found := shutil.which(name):
        return Path(found)
    prefix = CACHE / package.replace("=", "-")
    if not (prefix / "complete").exists():
        advice = f"Install it to have {package} fetched from conda-forge, or put {name} on PATH."
        micromamba = program("micromamba", advice)
        shutil.rmtree(prefix, ignore_errors=True)
        fetch(
            package,
            *(micromamba, "create", "-q", "-y", "-p", prefix),
            *("--override-channels", "-c", "conda-forge", "--no-deps", package),
        )
        (prefix / "complete").touch()
    return prefix / "bin" / name
