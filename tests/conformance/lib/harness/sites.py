"""Three brokers of Apache Kafka or of Taffrail, with TLS, SCRAM and access rules."""

import base64
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any

from confluent_kafka import admin

from harness import install
from harness.cluster import Cluster
from harness.load import wait_until
from harness.logins import SCRAM_512, SECURITY, openssl
from harness.ports import free_port
from harness.programs import attempt, program

SERVER = """\
process.roles=broker,controller
node.id={node}
log.dirs={home}/data-{node}
controller.quorum.voters={voters}
listeners=CLIENT://{client},INNER://{inner},CONTROLLER://{controller}
advertised.listeners=CLIENT://{client},INNER://{inner}
listener.security.protocol.map=CLIENT:SASL_SSL,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=INNER
sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN
listener.name.client.plain.sasl.jaas.config={modules}.plain.PlainLoginModule required \
  user_app="password-of-app";
listener.name.client.scram-sha-512.sasl.jaas.config={modules}.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location={home}/broker.pem
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
auto.create.topics.enable=false
default.replication.factor=3
min.insync.replicas=2
log.retention.hours=8760
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
share.coordinator.state.topic.num.partitions=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=4194304
log.index.size.max.bytes=65536
"""


class Site(Cluster):
    """A Taffrail cluster. All sites keep the files of their sources in `home`."""

    def __init__(self, binary: str, home: Path, name: str) -> None:
        (home / name).mkdir()
        super().__init__(binary, str(home / name), secure=True)
        self.home, self.name = home, name
        self.flags = [f"--set=mirror.sources_dir={home}", "--set=groups.first_wait_ms=0"]
        self.authority = os.path.join(self.data, "ca.pem")

    def value(self, *words: str) -> Any:
        return json.loads(self.command(*words, "-o", "json"))

    def add_user(self, user: str) -> None:
        self.command("user", "add", user, "--password-file", "-", stdin=f"password-of-{user}")

    def grant(self, user: str, operation: str, *kinds: str) -> None:
        """Allows the operation on all resources of these kinds."""
        flags = [f"--{kind}" + "=*" * (kind != "cluster") for kind in kinds]
        self.command("acl", "grant", user, "--operation", operation, *flags)

    def login(self, user: str = "app", for_java: bool = False) -> dict[str, Any]:
        password = f"password-of-{user}"
        module = f"{SECURITY}.scram.ScramLoginModule required"
        java = {
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.authority,
            "sasl.jaas.config": f'{module} username="{user}" password="{password}";',
        }
        other = {
            "ssl.ca.location": self.authority,
            "sasl.username": user,
            "sasl.password": password,
        }
        return (java if for_java else other) | {
            "bootstrap.servers": self.bootstrap,
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": SCRAM_512,
        }

    def save(self, name: str, properties: dict[str, Any]) -> str:
        file = self.home / f"{name}.properties"
        file.touch(0o600)
        file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        return str(file)

    def is_whole(self) -> bool:
        """Whether all replicas are in sync."""
        if gone := self.dead():
            raise RuntimeError(f"these nodes of {self.name} ended by themselves: {gone}")
        found: dict[str, Any] = {}
        if attempt(lambda: found.update(json.loads(program([*self.kcat(), "-LJ"])))):
            return False
        partitions = [one for topic in found["topics"] for one in topic["partitions"]]
        in_sync = all(len(one["isrs"]) == len(one["replicas"]) for one in partitions)
        return len(found["brokers"]) == 3 and in_sync

    def kcat(self) -> list[str]:
        return [*install.kcat(), "-F", self.save(f"{self.name}-kcat", self.login())]

    def crash(self, nodes: list[int], seconds: float) -> None:
        for node in nodes:
            self.kill(node)
        time.sleep(seconds)
        for node in nodes:
            self.restart(node)
        wait_until(self.is_whole, 240, f"{self.name} has recovered", 1)


class KafkaSite(Site):
    """Its brokers and its administrator use a listener without logins."""

    def __init__(self, binary: str, home: Path, jars: str) -> None:
        super().__init__(binary, home, "kafka")
        self.java = install.tools(jars)
        self.authority = f"{self.directory}/ca.pem"
        self.addresses, self.inner, self.controllers = (
            {node: f"127.0.0.1:{free_port()}" for node in (1, 2, 3)} for _ in range(3)
        )

    def make_certificates(self) -> None:
        new = ("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc")
        key = f"{self.directory}/ca.key"
        openssl(*new, "-keyout", key, "-out", self.authority, "-subj", "/CN=authority")
        both = openssl(
            *(*new, "-keyout", "-", "-subj", "/CN=broker", "-CA", self.authority, "-CAkey", key),
            *("-addext", "basicConstraints=CA:false"),
            *("-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost"),
        )
        Path(self.directory, "broker.pem").write_bytes(both)

    def start(self, timeout: float = 240) -> None:
        self.make_certificates()
        cluster = base64.urlsafe_b64encode(b"k" + os.urandom(15)).decode().rstrip("=")
        for node in self.addresses:
            file = Path(self.directory, f"{node}.properties")
            file.write_text(
                SERVER.format(
                    node=node,
                    home=self.directory,
                    voters=",".join(f"{id}@{at}" for id, at in self.controllers.items()),
                    client=self.addresses[node],
                    inner=self.inner[node],
                    controller=self.controllers[node],
                    modules=SECURITY,
                )
            )
            program(
                [*self.java, "kafka.tools.StorageTool", "format", "-t", cluster, "-c", str(file)]
            )
        for node in self.addresses:
            self.restart(node)
        wait_until(self.is_whole, timeout, "Kafka has started", 1)

    def restart(self, node: int) -> None:
        command = [*self.java, "kafka.Kafka", f"{self.directory}/{node}.properties"]
        with open(f"{self.directory}/{node}.log", "ab") as out:
            child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        self.restarted[node], self.pids[node] = child, child.pid

    def kcat(self) -> list[str]:
        return [*install.kcat(), "-b", ",".join(self.inner.values())]

    def change(self, call: str, items: list[Any]) -> None:
        client = admin.AdminClient({"bootstrap.servers": ",".join(self.inner.values())})
        for future in getattr(client, call)(items).values():
            future.result(60)
        time.sleep(2)  # The brokers apply a change after the controller has answered.

    def add_user(self, user: str) -> None:
        kind = admin.ScramCredentialInfo(admin.ScramMechanism.SCRAM_SHA_512, 4096)
        keys = admin.UserScramCredentialUpsertion(user, kind, f"password-of-{user}".encode())
        self.change("alter_user_scram_credentials", [keys])

    def grant(self, user: str, operation: str, *kinds: str) -> None:
        resources = {"cluster": ("broker", "kafka-cluster"), "txn": ("transactional_id", "*")}
        rest = ("literal", f"User:{user}", "*", operation.replace("-", "_"), "allow")
        rules = [admin.AclBinding(*resources.get(kind, (kind, "*")), *rest) for kind in kinds]
        self.change("create_acls", rules)

    @property
    def as_admin(self) -> list[str]:
        return [self.binary, "-b", ",".join(self.inner.values()), "--timeout", "50"]

    def stop(self) -> None:
        for child in self.restarted.values():
            child.kill()
            child.wait()
