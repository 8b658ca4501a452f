"""Getting the clients: commands from the distribution, libraries from each client's own registry,
programs compiled. What is fetched and built lies in the user's cache, under a name that changes
with the pins and the sources."""

import glob
import hashlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence

Command = Callable[[], list[str]]  # Gets a client, and says how it is started.


HERE = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))
EXAMPLES_FOLDER = os.path.abspath(os.path.join(HERE, "..", "..", "examples"))
STEP_TIMEOUT = 900

# A registry that says no (or is not to be reached at all) says one of these. Anything else that
# goes wrong is ours.
REFUSALS = re.compile(
    r"forbidden|unauthorized|legal reasons|\bE40[137]\b|status code: 40[137]|http error 40[137]"
    r"|connection refused|access denied"
    r"|could not resolve host|no such host|name resolution|ENOTFOUND|EAI_AGAIN|unknown host",
    re.IGNORECASE,
)


class Failed(Exception):
    """A step did not work. `refused`: because a registry would not give."""

    def __init__(self, output: str, refused: bool = False) -> None:
        super().__init__(output)
        self.refused = refused


def step(
    command: list[str],
    fetches: bool = False,
    cwd: str | None = None,
    env: dict[str, str] | None = None,
) -> None:
    try:
        done = subprocess.run(
            command,
            cwd=cwd,
            env={**os.environ, **(env or {})},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=STEP_TIMEOUT,
        )
        output, code = done.stdout.decode(errors="replace"), done.returncode
    except subprocess.TimeoutExpired as e:
        output, code = (
            (e.stdout or b"").decode(errors="replace") + f"\nno end within {STEP_TIMEOUT} s",
            -1,
        )
    if code != 0:
        raise Failed(
            f"$ {' '.join(command)}\n{output.rstrip()}", fetches and bool(REFUSALS.search(output))
        )


updated = False


def packages(wanted: Sequence[tuple[Callable[[], bool], str]]) -> None:
    """Installs the packages of (test, package) pairs whose test does not hold."""
    global updated
    missing = [package for holds, package in wanted if not holds()]
    if not missing:
        return
    if not shutil.which("apt-get"):
        raise Failed(f"needed, and no apt-get to install it: {' '.join(missing)}")
    become = [] if os.geteuid() == 0 else ["sudo", "-n"]
    if become and not shutil.which("sudo"):
        raise Failed(f"needed, and only root may install it: apt-get install {' '.join(missing)}")
    quiet = {"DEBIAN_FRONTEND": "noninteractive"}
    if not updated:
        step([*become, "apt-get", "update", "-qq"], fetches=True, env=quiet)
        updated = True
    step(
        [*become, "apt-get", "install", "-y", "-qq", "--no-install-recommends", *missing],
        fetches=True,
        env=quiet,
    )


def command(name: str) -> Callable[[], bool]:
    return lambda: shutil.which(name) is not None


def require(name: str, what: str) -> None:
    """For a program of which Debian has too old a version."""
    if not shutil.which(name):
        raise Failed(f"needed, and not on the PATH: {what}")


def place(client: str, also: Sequence[str] = ()) -> str:
    """Where what belongs to the client in its present state goes. `also`: other folders that it is
    made of."""
    digest = hashlib.sha256(sys.version.encode())
    for folder in (client, *also):
        for path in sorted(glob.glob(os.path.join(HERE, "clients", folder, "**"), recursive=True)):
            if os.path.isfile(path):
                with open(path, "rb") as file:
                    digest.update(os.path.basename(path).encode() + b"\0" + file.read())
    root = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    name = f"{os.path.basename(client)}-{digest.hexdigest()[:12]}"
    return os.path.join(root, "taffrail", "conformance", name)


def built(client: str, build: Callable[[str], None], also: Sequence[str] = ()) -> str:
    """The client's place, after build(place) where it was not complete."""
    where = place(client, also)
    mark = os.path.join(where, "complete")
    if not os.path.exists(mark):
        shutil.rmtree(where, ignore_errors=True)
        os.makedirs(where)
        build(where)
        open(mark, "w").close()
    return where


def source(client: str, name: str) -> str:
    """A client is the name of a folder in clients/, or the absolute path of another folder."""
    return os.path.join(HERE, "clients", client, name)


def kcat() -> list[str]:
    packages([(command("kcat"), "kcat")])
    return ["kcat"]


def python(client: str) -> Command:
    """A library of PyPI in an environment of its own, and client.py over it."""

    def has_venv() -> bool:
        return (
            subprocess.run(
                [sys.executable, "-c", "import ensurepip, venv"],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            ).returncode
            == 0
        )

    def build(where: str) -> None:
        packages([(has_venv, "python3-venv")])
        step([sys.executable, "-m", "venv", where])
        step(
            [
                os.path.join(where, "bin", "pip"),
                "install",
                "-q",
                "--disable-pip-version-check",
                "--only-binary",
                ":all:",
                "-r",
                source(client, "requirements.txt"),
            ],
            fetches=True,
        )

    return lambda: [
        os.path.join(built(client, build), "bin", "python"),
        "-B",
        source(client, "client.py"),
    ]


# What every Java program here runs with.
JVM = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def java_17() -> str:
    """Clients before 3.9 cannot log in on Java 23 or newer."""
    pattern = "/usr/lib/jvm/java-17-openjdk-*/bin/javac"
    packages([(lambda: bool(glob.glob(pattern)), "openjdk-17-jdk-headless")])
    return glob.glob(pattern)[0].removesuffix("c")


def jars(pom: str, where: str) -> None:
    """The jars that a pom names, and what they need, in where/lib."""
    require("mvn", "Maven 3.10, with a JDK 25")
    step(
        [
            "mvn",
            "-q",
            "-B",
            "-gs",
            os.path.join(EXAMPLES_FOLDER, "lib", "maven-settings.xml"),
            "-f",
            pom,
            "dependency:copy-dependencies",
            f"-DoutputDirectory={where}/lib",
        ],
        fetches=True,
    )


def java(client: str, *borrowed: tuple[str, str], is_old: bool = False) -> Command:
    """The client's own sources, and those that it borrows: (client, file)."""

    def build(where: str) -> None:
        jars(source(client, "pom.xml"), where)
        sources = sorted(glob.glob(source(client, "*.java"))) + [source(*each) for each in borrowed]
        step(
            [
                "javac",
                *("--release", "17" if is_old else "25"),
                "-Xlint:all",
                "-Werror",
                "-d",
                os.path.join(where, "classes"),
                "-cp",
                os.path.join(where, "lib", "*"),
                *sources,
            ]
        )

    def commands() -> list[str]:
        require("java", "Java 25")
        where = built(client, build, tuple(sorted({other for other, _ in borrowed})))
        return [
            java_17() if is_old else JVM[0],
            *JVM[1:],
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-cp",
            f"{where}/classes:{where}/lib/*",
            "Client",
        ]

    return commands


def tools(folder: str = "tools") -> list[str]:
    """A command that a class of the tools or the broker is appended to. `kafka3` has Kafka 3."""
    require("java", "Java 25")
    where = built(folder, lambda place: jars(source(folder, "pom.xml"), place))
    # As their scripts start them, but for the heap: several of them are short.
    return [*JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", f"{where}/lib/*"]


def command_lines() -> list[str]:
    """The comparison of Kafka's tools with Taffrail's, which starts a broker of its own."""
    tools()
    return [sys.executable, os.path.join(HERE, "command_lines")]


def pipelines(names: Sequence[str] = ()) -> list[str]:
    """The packages of these examples, or of all, and the program that tests the examples."""
    scripts = [os.path.join(EXAMPLES_FOLDER, name, "run") for name in names]
    require("mvn", "Maven 3.10, with a JDK 25")
    if not names or {"topic-to-s3", "topic-to-opensearch"} & set(names):
        java_17()
    if not names or {"postgres-to-postgres", "topic-to-iceberg"} & set(names):
        debian = "/usr/lib/postgresql/*/bin/initdb"
        packages([(lambda: bool(shutil.which("initdb") or glob.glob(debian)), "postgresql")])
    for script in scripts or sorted(glob.glob(os.path.join(EXAMPLES_FOLDER, "*", "run"))):
        step([script, "--fetch-only"], fetches=True)
    return [sys.executable, os.path.join(HERE, "pipelines")]


def apps() -> list[str]:
    """The same for what is built on Kafka's clients, and the word count of Streams."""
    require("java", "Java 25")

    def build(where: str) -> None:
        jars(source("apps", "pom.xml"), where)
        step(
            [
                "javac",
                "-Xlint:all",
                "-Werror",
                "-d",
                os.path.join(where, "classes"),
                "-cp",
                os.path.join(where, "lib", "*"),
                *glob.glob(source("apps", "*.java")),
            ]
        )

    where = built("apps", build)
    return [
        *JVM,
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        "-cp",
        f"{where}/classes:{where}/lib/*",
    ]


def registry() -> list[str]:
    """The schema registry, a program in one jar that names the others."""
    require("mvn", "Maven 3.10, with a JDK 25")
    where = built(
        "registry",
        lambda place: step(
            [
                "mvn",
                "-q",
                "-B",
                "-f",
                source("registry", "pom.xml"),
                "dependency:unpack",
                f"-Dwhere={place}",
            ],
            fetches=True,
        ),
    )
    return [*JVM, "-jar", *glob.glob(f"{where}/apicurio-registry-app-*-runner.jar")]


def go(client: str, program: str = "") -> Command:
    """`program`: the folder of one program, if the module has several."""
    name = program or os.path.basename(client)

    def build(where: str) -> None:
        require("go", "Go 1.27")
        env = {"GOTOOLCHAIN": "local", "GOFLAGS": "-mod=readonly"}
        step(["go", "mod", "download"], fetches=True, cwd=source(client, ""), env=env)
        target = [where, "./..."] if program else [os.path.join(where, name), "."]
        step(["go", "build", "-buildvcs=false", "-o", *target], cwd=source(client, ""), env=env)

    return lambda: [os.path.join(built(client, build, ("golib",)), name)]


def queue_workers() -> dict[str, list[str]]:
    """The workers of examples/queue, by their language."""
    folder = os.path.join(EXAMPLES_FOLDER, "queue")
    return {
        "Java": [*java(os.path.join(folder, "java"))()[:-1], "Worker"],
        "Go": go(os.path.join(folder, "go"))(),
        "Python": [*python(f"{folder}/python")()[:-1], f"{folder}/python/worker.py"],
    }


def queues() -> list[str]:
    """Gets all that lib/cases/queue_suite.py runs. The suite has no command of its own."""
    for driver in SHARE_CONSUMERS.values():
        driver()
    queue_workers()
    tools()
    return []


def rust() -> list[str]:
    def build(where: str) -> None:
        require("cargo", "Rust 1.100")
        packages(
            [
                (command("c++"), "g++"),
                (command("make"), "make"),
                (command("pkg-config"), "pkg-config"),
                (lambda: os.path.exists("/usr/include/openssl/ssl.h"), "libssl-dev"),
            ]
        )
        # Kept over changes of the program beside it: librdkafka takes minutes to compile.
        target = os.path.join(os.path.dirname(where), "cargo-target")
        step(["cargo", "fetch", "--locked"], fetches=True, cwd=source("rust", ""))
        step(
            ["cargo", "build", "--release", "--locked", "--offline"],
            cwd=source("rust", ""),
            env={"CARGO_TARGET_DIR": target},
        )
        shutil.copy(os.path.join(target, "release", "conformance-rust"), where)

    return [os.path.join(built("rust", build), "conformance-rust")]


def node(client: str, *arguments: str) -> Command:
    def build(where: str) -> None:
        require("npm", "Node.js 26")
        for name in ("package.json", "package-lock.json", "client.js"):
            shutil.copy(source(client, name), where)
        step(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], fetches=True, cwd=where)

    def commands() -> list[str]:
        require("node", "Node.js 26")
        return ["node", os.path.join(built(client, build), "client.js"), *arguments]

    return commands


EVERY_JAVA = (("java", "Client.java"), ("java", "Transactions.java"))
CLIENTS = {
    "kcat": kcat,
    "confluent": python("confluent"),
    "java": java("java"),
    "java2": java("java2", *EVERY_JAVA, ("java3", "Admins.java"), is_old=True),
    "java3": java("java3", *EVERY_JAVA),
    "java37": java(
        "java37", *EVERY_JAVA, ("java3", "Admins.java"), ("java3", "Topics.java"), is_old=True
    ),
    "franz": go("franz"),
    "sarama": go("sarama"),
    "segmentio": go("segmentio"),
    "kafkajs": node("kafkajs"),
    "kafkapython": python("kafkapython"),
    "aiokafka": python("aiokafka"),
    "rust": rust,
}
SHARE_CONSUMERS = {
    "java": java("queues_java"),
    "franz": go("queues_go"),
    "confluent": python("queues_python"),
}
OTHERS = {
    "tools": tools,
    "command-lines": command_lines,
    "apps": apps,
    "registry": registry,
    "flink": java("flink"),
    "exactly-once": apps,
    "streams-groups": apps,
    "queues": queues,
    "pipelines": pipelines,
}
