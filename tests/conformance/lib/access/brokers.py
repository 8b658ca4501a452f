"""One broker of either system, started from the same server.properties, and its users."""

import contextlib
import re
import subprocess
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from harness import install
from harness.load import wait_until
from harness.ports import free_port
from harness.programs import program
from wire.messages import ERRORS, LAYOUTS, Connection, Message, Writer
from wire.probe import HUNG_UP, codes

from access.rules import Rule
from access.summary import facts, revealed

ADMIN = "admin"
LISTENERS = ("CLIENT", "EXPIRING", "OPEN", "CONTROLLER")
PROPERTIES = """\
process.roles=broker,controller
node.id=1
log.dirs={directory}/data
controller.quorum.bootstrap.servers={CONTROLLER}
listeners=CLIENT://{CLIENT},EXPIRING://{EXPIRING},OPEN://{OPEN},CONTROLLER://{CONTROLLER}
listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,EXPIRING:SASL_PLAINTEXT,OPEN:PLAINTEXT,\\
  CONTROLLER:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=CLIENT
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
sasl.enabled.mechanisms=PLAIN
listener.name.client.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
listener.name.client.plain.sasl.jaas.config={plain}
listener.name.client.scram-sha-256.sasl.jaas.config={scram}
listener.name.client.scram-sha-512.sasl.jaas.config={scram}
listener.name.expiring.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.expiring.plain.sasl.jaas.config={plain}
listener.name.expiring.scram-sha-256.sasl.jaas.config={scram}
listener.name.expiring.plain.connections.max.reauth.ms=3600000
listener.name.expiring.scram-sha-256.connections.max.reauth.ms=3600000
listener.name.controller.plain.sasl.jaas.config={plain}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
delegation.token.secret.key={key}
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
group.consumer.session.timeout.ms=1800000
group.consumer.max.session.timeout.ms=1800000
log.index.size.max.bytes=65536
"""


def password(user: str) -> str:
    return f"password-of-{user}"


def plain(user: str, secret: str | None = None, acting_as: str = "") -> bytes:
    """The only message of a PLAIN login."""
    return f"{acting_as}\0{user}\0{password(user) if secret is None else secret}".encode()


class Broker:
    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses
        self.connections: dict[str, Connection] = {}
        self.topic_ids: dict[str, uuid.UUID] = {}
        self.tokens: dict[str, Message] = {}
        self.barriers = 0

    def connect(self, listener: str = "CLIENT") -> Connection:
        return Connection(self.addresses[listener])

    def log_in(self, user: str, listener: str = "CLIENT") -> Connection:
        connection = self.connect(listener)
        connection.ask("SaslHandshake", Mechanism="PLAIN")
        response = connection.ask("SaslAuthenticate", AuthBytes=plain(user))
        if response["ErrorCode"] != 0:
            raise RuntimeError(f"{user} cannot log in: {response}")
        return connection

    def ask(self, user: str, api: str, version: int | None = None, **request: Any) -> Message:
        if user not in self.connections:
            self.connections[user] = self.log_in(user)
        try:
            return self.connections[user].ask(api, version, **request)
        except ConnectionError:
            self.connections.pop(user).close()
            raise

    def admin(self, api: str, version: int | None = None, **request: Any) -> Message:
        return self.ask(ADMIN, api, version, **request)

    def arrange(self, api: str, version: int | None = None, **request: Any) -> Message:
        """Repeats a request of the super user until its response has no error."""
        responses: list[Message] = []

        def succeeds() -> bool:
            responses[:] = [self.admin(api, version, **request)]
            return all(what == "NONE" for _, what in codes(responses[0]))

        try:
            wait_until(succeeds, 30, f"{api} succeeds")
        except RuntimeError as error:
            raise RuntimeError(f"{error}: {responses}") from None
        return responses[0]

    def create_topics(self, names: Iterable[str]) -> None:
        topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
        for made in self.arrange("CreateTopics", Topics=topics)["Topics"]:
            self.topic_ids[made["Name"]] = made["TopicId"]

    def topic_id(self, name: str) -> uuid.UUID:
        """A topic that does not exist gets an id that no broker knows."""
        return self.topic_ids.setdefault(name, uuid.uuid5(uuid.NAMESPACE_OID, name))

    def settle(self) -> None:
        """Waits until the broker has applied every change that its controller has accepted."""
        self.barriers += 1
        user = f"barrier{self.barriers}"
        self.arrange("CreateAcls", Creations=[Rule("Describe", "Cluster").creation(user)])
        wait_until(lambda: self.admin("DescribeAcls", **rules_of(user))["Resources"], 30, user)

    def summary(self, response: Message, ignored: str = "") -> list[str]:
        """The facts of a response, with names in place of the ids that the broker chose."""

        def named(found: re.Match[str]) -> str:
            wanted = uuid.UUID(found[0])
            names = (f"id of {name}" for name, id in self.topic_ids.items() if id == wanted)
            return next(names, "an id")

        pattern = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
        return sorted(re.sub(pattern, named, fact) for fact in facts(response, ignored))

    def outcome(
        self, user: str, api: str, version: int, request: Message, ignored: str = ""
    ) -> list[str]:
        try:
            response = self.ask(user, api, version, **request)
        except ConnectionError:
            return [HUNG_UP]
        sent = Writer(version, version in LAYOUTS[api].flexible)
        sent.struct(LAYOUTS[api].request, request)
        hidden = [name for name in revealed(response, bytes(sent.out)) if self.hides(user, name)]
        return self.summary(response, ignored) + [f"a message names {name}" for name in hidden]

    def hides(self, user: str, topic: str) -> bool:
        found = self.ask(user, "Metadata", Topics=[{"Name": topic}], AllowAutoTopicCreation=False)
        return ERRORS[found["Topics"][0]["ErrorCode"]] == "TOPIC_AUTHORIZATION_FAILED"

    def served(self) -> dict[int, range]:
        return {
            each["ApiKey"]: range(each["MinVersion"], each["MaxVersion"] + 1)
            for each in self.admin("ApiVersions", 0)["ApiKeys"]
        }


def rules_of(user: str) -> Message:
    """The filter of DescribeAcls and DeleteAcls that matches every rule of a user."""
    return {
        "ResourceTypeFilter": 1,
        "ResourceNameFilter": None,
        "PatternTypeFilter": 1,
        "PrincipalFilter": f"User:{user}",
        "HostFilter": None,
        "Operation": 1,
        "PermissionType": 1,
    }


@contextlib.contextmanager
def started(directory: Path, users: Iterable[str], taffrail: str | None) -> Iterator[Broker]:
    """Runs the program `taffrail`, or Apache Kafka if it is None."""
    directory.mkdir()
    addresses = {name: f"127.0.0.1:{free_port()}" for name in LISTENERS}
    accounts = " ".join(f'user_{user}="{password(user)}"' for user in (ADMIN, *users))
    modules = "org.apache.kafka.common.security"
    file = directory / "server.properties"
    file.touch(0o600)
    file.write_text(
        PROPERTIES.format(
            directory=directory,
            plain=f'{modules}.plain.PlainLoginModule required username="{ADMIN}" '
            f'password="{password(ADMIN)}" {accounts};',
            scram=f"{modules}.scram.ScramLoginModule required;",
            key=uuid.uuid4().hex,
            **addresses,
        )
    )
    if taffrail:
        command = [taffrail, "serve", "--config", str(file)]
    else:
        formatting = ["format", "--standalone", "-t", "cmlnaHRzLW1hdHJpeC0wMQ", "-c", str(file)]
        program([*install.tools(), "kafka.tools.StorageTool", *formatting])
        command = [*install.tools(), "kafka.Kafka", str(file)]
    log = directory / "log"
    with open(log, "wb") as out:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
    broker = Broker(addresses)

    def is_ready() -> bool:
        if process.poll() is not None:
            raise RuntimeError(f"the broker ended:\n{log.read_text()[-2000:]}")
        try:
            return bool(broker.admin("Metadata", Topics=[])["Brokers"])
        except OSError:
            return False

    try:
        wait_until(is_ready, 120, f"the broker in {directory} answers")
        yield broker
    finally:
        process.kill()
        process.wait()
