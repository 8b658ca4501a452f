"""The clients, their versions and their features. install.py installs them.

A client is a program in clients/NAME with these verbs, as far as the library has the feature;
kcat is driven as it is:
    write BOOTSTRAP TOPIC CODEC FILE         see lib/cases/records.py; idempotent where it can
    read BOOTSTRAP PARTITIONS TOPIC...       all records of these topics, from offset 0
    group BOOTSTRAP GROUP TOPIC [PROTOCOL]   a member, see lib/cases/groups.py
    admin BOOTSTRAP TOPIC GROUP              a topic's life and a group's end; prints `passed STEP`
                                             or `failed STEP: WHY`
    transact BOOTSTRAP NAME                  commits and aborts, see lib/cases/transactions.py

If CLIENT_SECURITY names a file, every verb but `admin` uses its TLS and its login. The file has
Java's properties for the Java clients, and librdkafka's for all others. For `group` it may also set
max.partition.fetch.bytes=1.
"""

import os
import re
from typing import NamedTuple

HERE = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))


class Client(NamedTuple):
    title: str
    does: tuple[str, ...]  # Its verbs, and `consumer` if it has members of KIP-848.
    pin: tuple[str, str]  # File in its folder, and a pattern whose group is the version.
    usual: bool = False  # Part of every run; the others want --all.
    without: tuple[str, ...] = ()  # What it cannot write: lib/cases/records.py, generate().
    view: str = "exact"  # What it makes of what it reads: lib/cases/records.py, VIEWS.


CLIENTS = {
    "kcat": Client(
        "kcat", ("write", "read", "group", "transact"), ("", ""), usual=True, without=("bytes",)
    ),
    "confluent": Client(
        "confluent-kafka (Python, librdkafka)",
        ("write", "read", "group", "consumer", "admin", "transact"),
        ("requirements.txt", r"confluent-kafka==(\S+)"),
        usual=True,
    ),
    "java": Client(
        "kafka-clients (Java) 4.x",
        ("write", "read", "group", "consumer", "admin", "transact"),
        ("pom.xml", r"<artifactId>kafka-clients</artifactId>\s*<version>(.*?)<"),
        usual=True,
    ),
    # 2.8 was the last with brokers that need ZooKeeper, and is in many programs that nobody
    # touches.
    "java2": Client(
        "kafka-clients (Java) 2.x",
        ("write", "read", "group", "admin", "transact"),
        ("pom.xml", r"<artifactId>kafka-clients</artifactId>\s*<version>(.*?)<"),
    ),
    # From 3.3 to 3.7 they refuse brokers that name a feature with a minimum of 0.
    "java37": Client(
        "kafka-clients (Java) 3.7",
        ("write", "read", "group", "admin", "transact"),
        ("pom.xml", r"<artifactId>kafka-clients</artifactId>\s*<version>(.*?)<"),
    ),
    "java3": Client(
        "kafka-clients (Java) 3.x",
        ("write", "read", "group", "admin", "transact"),
        ("pom.xml", r"<artifactId>kafka-clients</artifactId>\s*<version>(.*?)<"),
    ),
    "franz": Client(
        "franz-go",
        ("write", "read", "group", "admin", "transact"),
        ("go.mod", r"twmb/franz-go v(\S+)"),
        usual=True,
    ),
    "sarama": Client(
        "sarama", ("write", "read", "group", "admin", "transact"), ("go.mod", r"IBM/sarama v(\S+)")
    ),
    "segmentio": Client(
        "segmentio kafka-go",
        ("write", "read", "group", "admin"),
        ("go.mod", r"segmentio/kafka-go v(\S+)"),
        view="empty is null",
    ),
    "kafkajs": Client(
        "kafkajs",
        ("write", "read", "group", "admin", "transact"),
        ("package.json", r'"kafkajs": "(.*?)"'),
        usual=True,
        without=("null headers", "twin headers"),
        view="headers by name",
    ),
    "kafkapython": Client(
        "kafka-python",
        ("write", "read", "group", "admin", "transact"),
        ("requirements.txt", r"kafka-python==(\S+)"),
        without=("null headers", "bare records"),
    ),
    "aiokafka": Client(
        "aiokafka",
        ("write", "read", "group", "admin", "transact"),
        ("requirements.txt", r"aiokafka==(\S+)"),
        without=("bare records",),
    ),
    "rust": Client(
        "rust-rdkafka",
        ("write", "read", "group", "consumer", "admin", "transact"),
        ("Cargo.toml", r'rdkafka = \{ version = "=(.*?)"'),
    ),
}

# Members of different clients in one group, which need an assignor that both have.
PAIRS = (
    ("java", "kcat"),
    ("confluent", "franz"),
    ("kafkapython", "java3"),
    ("sarama", "segmentio"),
    ("aiokafka", "kafkapython"),
    ("rust", "sarama"),
    ("java2", "java"),
)
# The same for members of the newer protocol.
CONSUMER_PAIRS = (("confluent", "java"), ("rust", "java"))


def pinned(name: str, file: str, pattern: str) -> str:
    """The version that the file in the client's folder names."""
    path = os.path.join(HERE, "clients", name, file)
    with open(path) as text:
        found = re.search(pattern, text.read())
    if found is None:
        raise ValueError(f"no /{pattern}/ in {path}")
    return found[1]


def version(name: str) -> str:
    """As pinned; empty for what the distribution gives."""
    file, pattern = CLIENTS[name].pin
    return pinned(name, file, pattern) if file else ""
