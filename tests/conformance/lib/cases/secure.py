"""Clients, Streams and Kafka's tools over TLS, as users that have only the rights that they need.

Each step runs twice: without a right, when the client must report Kafka's error, and with it.
"""

import contextlib
import os
import re
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness import logins
from harness.clients import CLIENTS
from harness.logins import BEARER, CERTIFICATE, PLAIN, SCRAM_256, SCRAM_512, SecureCluster
from harness.programs import attempt, program
from harness.results import Results

from cases import groups, records, tools, transactions
from cases.apps import STREAMS, Running
from cases.exactly_once import expect_once

RECORDS = 200
# The clients that also run with the other ways to log in.
EVERY_METHOD = ("java", "confluent")
OTHER_METHODS = (SCRAM_256, PLAIN, BEARER, CERTIFICATE)

# The libraries word Kafka's errors 29, 30 and 53 in different ways.
NO_TOPIC = r"topic.?authorization|not authorized to access (this )?topic"
NO_GROUP = r"group.?authorization|not authorized to access (this )?group"
NO_TRANSACTION = r"transactional.?id.?authorization|not authorized to use the transactional"
# A producer that may write to no topic is refused its producer id first.
NO_WRITE = NO_TOPIC + r"|cluster.?authorization|not authorized to send this request"


def expect_refusal(pattern: str, said: str) -> None:
    if not re.search(pattern, said, re.IGNORECASE):
        raise RuntimeError(f"no /{pattern}/ in: {said or 'a success'}")


class User:
    """One client with one way to log in. Its topic, group and transactional id have its name."""

    def __init__(
        self, cluster: SecureCluster, client: str, command: list[str], method: str
    ) -> None:
        self.cluster = cluster
        self.client = client
        self.name = f"{client}-{method.split()[-1].lower()}"
        self.principal = f"CN={self.name}" if method == CERTIFICATE else self.name
        self.bootstrap = cluster.bootstrap_for(method)
        file = cluster.login_file(self.name, method, client.startswith("java"))
        token = f"file://{cluster.directory}/{self.name}.token"
        self.command = [
            "env",
            f"CLIENT_SECURITY={file}",
            f"KCAT_CONFIG={file}",
            f"JAVA_TOOL_OPTIONS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={token}",
            *command,
        ]

    def grant(self, *rights: str) -> None:
        self.cluster.command("acl", "grant", self.principal, *rights)

    def create(self, topic: str, partitions: int = 3) -> None:
        self.cluster.command("topic", "create", topic, "-p", str(partitions), "-r", "3")

    def write(self) -> None:
        with tempfile.NamedTemporaryFile() as file:
            for n in range(RECORDS):
                record = records.Record(time.time_ns() // 10**6, b"%d" % n, b"%d" % n, [])
                file.write(b"%d\n" % n if self.client == "kcat" else records.encode(record))
            file.flush()
            file.seek(0)
            if self.client == "kcat":
                words = ["-b", self.bootstrap, "-P", "-t", self.name]
            else:
                words = ["write", self.bootstrap, self.name, "none", file.name]
            program([*self.command, *words], stdin=file, timeout=90)

    def writes(self) -> None:
        self.create(self.name)
        self.grant("--producer-of", f"{self.name}-other")
        self.grant("--topic", self.name, "--operation", "describe")
        expect_refusal(NO_TOPIC, attempt(self.write))
        self.grant("--producer-of", self.name)
        self.write()
        stored = self.cluster.command("consume", self.name, "-e").split()
        expect_once(self.name, stored, map(str, range(RECORDS)))

    def as_member(self, done: Callable[[groups.Member], bool]) -> groups.Member:
        member = groups.Member(self.client, self.command, self.bootstrap, self.name, self.name)
        try:
            deadline = time.monotonic() + 90
            while not done(member) and member.child.poll() is None and time.monotonic() < deadline:
                time.sleep(0.05)
            with contextlib.suppress(RuntimeError):
                if len(member.seen) == RECORDS or member.child.poll() is not None:
                    member.leave()
        finally:
            member.kill()
        return member

    def reads(self) -> None:
        self.grant("--consumer-of", self.name, "--group", f"{self.name}-other")
        self.grant("--group", self.name, "--operation", "describe")
        refused = self.as_member(lambda m: bool(re.search(NO_GROUP, m.words(), re.IGNORECASE)))
        expect_refusal(NO_GROUP, refused.words())
        transactions.expect("records that were read without the right", len(refused.seen), 0)
        self.grant("--consumer-of", self.name, "--group", self.name)
        member = self.as_member(lambda m: len(m.seen) == RECORDS)
        transactions.expect(f"records read ({member.words()})", len(member.seen), RECORDS)
        transactions.expect(f"exit status ({member.words()})", member.child.returncode, 0)

    def transact(self, name: str) -> bytes:
        if self.client == "kcat":
            return transactions.kcat_transact(self.command, self.bootstrap, name)
        return program([*self.command, "transact", self.bootstrap, name], timeout=120)

    def transacts(self) -> None:
        name = f"{self.name}-transactions"
        self.create(name)
        self.create(f"{name}-source", 1)
        self.cluster.command("produce", f"{name}-source", stdin="a\nb\nc\nd\n")
        self.grant("--producer-of", name)
        self.grant("--consumer-of", f"{name}-source", "--group", name)
        self.grant("--consumer-of", name, "--group", f"{name}-reader")
        self.grant("--txn", name, "--operation", "describe")
        expect_refusal(NO_TRANSACTION, attempt(lambda: self.transact(name)))
        self.grant("--producer-of", name, "--txn", name)
        read = sorted(self.transact(name).decode().splitlines())
        committed = [f"{p} {n}" for p in range(3) for n in (0, 2, 4)]
        transactions.expect("the client read", read, committed)

    def run(self) -> None:
        self.writes()
        self.reads()
        if "transact" in CLIENTS[self.client].does:
            self.transacts()


def streams(cluster: SecureCluster, command: list[str]) -> None:
    name, lines = "secure-count", 50
    for topic in (f"{name}-in", f"{name}-out"):
        cluster.command("topic", "create", topic, "-p", "2", "-r", "3")
    cluster.command("produce", f"{name}-in", stdin="common word\n" * lines)
    login = cluster.login_file(name, SCRAM_512, for_java=True)
    topics = ("--consumer-of", f"{name}-in", "--producer-of", f"{name}-out")
    cluster.command("acl", "grant", name, "--streams-app", name, *topics)
    state = os.path.join(cluster.directory, name)
    words = ["ExactCount", cluster.bootstrap, name, state, login]

    def counts() -> list[str]:
        return cluster.command(
            "consume", f"{name}-out", "-e", "-K", "=", "--read-committed"
        ).split()

    due = [f"{word}={n + 1}" for word in ("common", "word") for n in range(lines)]
    with Running([*command, *words], f"{state}.log") as runs:
        runs.until(lambda: len(counts()) >= len(due), "all counts are committed")
    expect_once(f"{name}-out", counts(), due)


class AdminTools:
    """Kafka's own tools manage a user, its rights and a token, which are then used."""

    def __init__(self, cluster: SecureCluster, command: list[str]) -> None:
        self.cluster = cluster
        self.command = command
        self.admin = os.path.join(cluster.data, "client.properties")
        self.user = self.login("tools", "first")

    def login(self, user: str, password: str, more: str = "") -> str:
        module = f"{logins.SECURITY}.scram.ScramLoginModule"
        return self.cluster.save(
            f"login-{len(password)}.properties",
            f"security.protocol=SASL_SSL\nsasl.mechanism={SCRAM_256}\nssl.truststore.type=PEM\n"
            f"ssl.truststore.location={self.cluster.authority}\n"
            f'sasl.jaas.config={module} required username="{user}" password="{password}" {more};\n',
        )

    def expect(self, pattern: str, tool: str, *words: str, login: str = "") -> re.Match[str]:
        name = tools.CLASSES.get(tool, "org.apache.kafka.tools.DelegationTokenCommand")
        reach = ("--bootstrap-server", self.cluster.bootstrap, "--command-config")
        said = program([*self.command, name, *reach, login or self.admin, *words]).decode()
        found = re.search(pattern, said, re.MULTILINE | re.DOTALL)
        if found is None:
            raise RuntimeError(f"no /{pattern}/ in: {said[-1500:]}")
        return found

    def produce(self, login: str) -> str:
        """Why a record was refused; empty if it was stored."""
        words = [self.cluster.binary, "-b", self.cluster.bootstrap, "--command-config", login]
        with tempfile.TemporaryFile() as line:
            line.write(b"a\n")
            line.seek(0)
            return attempt(lambda: program([*words, "produce", "tools"], stdin=line))

    def soon(self, login: str, refusal: str = "") -> None:
        """Other brokers hear of a change a moment later."""
        for _ in range(50):
            said = self.produce(login)
            if re.search(refusal, said, re.IGNORECASE) if refusal else not said:
                return
            time.sleep(0.1)
        raise RuntimeError(f"expected {refusal or 'a success'}, got {said or 'a success'}")

    def configs(self) -> None:
        self.cluster.command("topic", "create", "tools")
        user = ("--entity-type", "users", "--entity-name", "tools")
        keys = f"{SCRAM_256}=[iterations=8192,password=first]"
        self.expect("Completed updating", "kafka-configs", *user, "--alter", "--add-config", keys)
        self.soon(self.user, NO_WRITE)
        self.expect(f"{SCRAM_256}=iterations=8192", "kafka-configs", *user, "--describe")

    def acls(self) -> None:
        rule = ("--allow-principal", "User:tools", "--producer", "--topic", "tools")
        self.expect("Adding ACLs", "kafka-acls", "--add", *rule)
        self.soon(self.user)
        self.expect("User:tools, host=., operation=WRITE", "kafka-acls", "--list")
        self.expect("", "kafka-acls", "--remove", "--force", *rule)
        self.soon(self.user, NO_WRITE)
        self.expect("Adding ACLs", "kafka-acls", "--add", *rule)

    def tokens(self) -> None:
        def call(pattern: str, *words: str) -> re.Match[str]:
            return self.expect(pattern, "kafka-delegation-tokens", *words, login=self.user)

        made = call(r"^(\S+) +(\S+==) +User:tools", "--create", "--max-life-time-period", "-1")
        token = self.login(made[1], made[2], 'tokenauth="true"')
        self.soon(token)
        call(re.escape(made[1]), "--describe", "--owner-principal", "User:tools")
        call("Completed renew", "--renew", "--renew-time-period", "60000", "--hmac", made[2])
        call("Completed expire", "--expire", "--expiry-time-period", "-1", "--hmac", made[2])
        self.soon(token, "authentication")


def run(binary: str, directory: str, commands: dict[str, list[str]], results: Results) -> None:
    cluster = SecureCluster(binary, os.path.join(directory, "secure"))
    cases = [(name, SCRAM_512) for name in commands if name in CLIENTS]
    cases += [
        (name, method) for name in EVERY_METHOD if name in commands for method in OTHER_METHODS
    ]

    def run_case(case: tuple[str, str]) -> None:
        name, method = case
        why = attempt(lambda: User(cluster, name, commands[name], method).run())
        results.set(name, f"TLS with {method}", why)

    try:
        cluster.start()
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(run_case, cases))
        if "apps" in commands:
            why = attempt(lambda: streams(cluster, commands["apps"]))
            results.set(STREAMS, "exactly_once_v2 over TLS, with `--streams-app`", why)
        if "tools" in commands:
            admin = AdminTools(cluster, commands["tools"])
            results.set("kafka-configs", "SCRAM users", attempt(admin.configs))
            results.set("kafka-acls", "add, list and remove rules", attempt(admin.acls))
            results.set(tools.TOKENS, "create, describe, renew and expire", attempt(admin.tokens))
        gone = cluster.dead()
        results.set("secure cluster", "alive to the end", f"these ended: {gone}" if gone else "")
    finally:
        cluster.stop()
