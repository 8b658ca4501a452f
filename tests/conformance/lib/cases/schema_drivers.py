"""The clients of the schema registry, behind one interface.

A driver in clients/schemas_* takes the arguments URL BOOTSTRAP [USER PASSWORD AUTHORITY]. It
answers each line of JSON with a line that has a `result`, or else an `error` with the `status` and
`code` of the library's own exception. The member `do` of a request is one of these:

    write           topic, a Sample, mode (register, lookup, latest), normalize -> id, offset
    read            topic, offset, and a Sample of which only Protobuf's class is used -> the value
    compatible      subject, a Sample -> whether it may follow the latest version
    level, mode     subject, and the level or mode to set -> the level or mode as read back
    subjects; versions: subject; uses: id -> pairs of subject and version
    delete_version  subject, version, permanent
    delete_subject  subject, permanent -> the versions
    texts           a Sample -> the canonical and the normalized text (only Java)

The drivers of SERDES have these in place of write and read. A record is `data` and the schema's
`header`, both in hexadecimal.

    encode          as write, and in_header -> a record
    decode          topic, a record and a Sample -> the value
    send, fetch     topic, and a record -> its offset, or the reverse (only confluent-kafka)
"""

import dataclasses
import json
import os
import select
import subprocess
from typing import IO, Any, cast

from harness import install
from harness.gateway import Gateway, Login, Refused

from cases.schema_samples import Sample

FORMATS = ("AVRO", "PROTOBUF", "JSON")
LIBRARIES = {
    "confluent-kafka": (install.python("schemas_python"), FORMATS),
    "Java": (install.java("schemas_java", is_old=True), ("AVRO",)),
    "franz-go": (install.go("schemas_go"), FORMATS),
    "Confluent JS": (install.node("schemas_js", "confluent"), FORMATS),
    # Its Protobuf records lack the message indexes, so no other client can read them.
    "kafkajs": (install.node("schemas_js", "kafkajs"), ("AVRO", "JSON")),
}
SERDES = ("confluent-kafka", "Confluent JS", "kafkajs")
WITH_HEADERS = ("confluent-kafka", "Confluent JS")
ONLY_RECORDS = ("kafkajs",)  # It only encodes and decodes, and its errors have no code.


class Driver:
    def __init__(
        self, name: str, url: str, bootstrap: str, directory: str, login: Login | None = None
    ) -> None:
        command, self.formats = LIBRARIES[name]
        self.name = name
        self.carrier = self  # Sends and fetches for a library that has no Kafka client.
        self.log = os.path.join(directory, f"{name}.log")
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [*command(), url, bootstrap, *(login or ())],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
            )

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def ask(self, do: str, sample: Sample | None = None, **members: Any) -> Any:
        request = {"do": do, **(dataclasses.asdict(sample) if sample else {}), **members}
        requests = cast(IO[bytes], self.process.stdin)
        answers = cast(IO[bytes], self.process.stdout)
        requests.write(json.dumps(request).encode() + b"\n")
        requests.flush()
        line = answers.readline() if select.select([answers], [], [], 90)[0] else b""
        if not line:
            self.close()
            raise RuntimeError(f"{self.name} did not answer; see {self.log}")
        answer = json.loads(line)
        if "error" in answer:
            raise Refused(answer["error"], answer.get("status"), answer.get("code"))
        return answer["result"]

    def write(
        self, topic: str, sample: Sample, mode: str = "register", normalize: bool = False
    ) -> tuple[int, int]:
        """Returns the schema's id and the record's offset."""
        if self.name in SERDES:
            record = self.ask("encode", sample, topic=topic, mode=mode, normalize=normalize)
            return int(record["data"][2:10], 16), self.carrier.ask("send", topic=topic, **record)
        done = self.ask("write", sample, topic=topic, mode=mode, normalize=normalize)
        return done["id"], done["offset"]

    def read(self, topic: str, offset: int, sample: Sample) -> Any:
        if self.name in SERDES:
            record = self.carrier.ask("fetch", topic=topic, offset=offset)
            return self.ask("decode", sample, topic=topic, **record)
        return self.ask("read", sample, topic=topic, offset=offset)


class Proxy(Gateway):
    """Taffrail's own encoders and decoders: writes through the API v2, and reads a page."""

    name, formats = "HTTP", FORMATS

    def register(self, subject: str, sample: Sample, query: str = "") -> int:
        references = []
        for each in sample.imports:
            body = {"schemaType": sample.type, "schema": each["schema"]}
            self.ask("POST", f"/subjects/{each['name']}/versions", body)
            version = self.ask("POST", f"/subjects/{each['name']}", body)["version"]
            references.append({"name": each["name"], "subject": each["name"], "version": version})
        whole = {"schemaType": sample.type, "schema": sample.schema, "references": references}
        return int(self.ask("POST", f"/subjects/{subject}/versions{query}", whole)["id"])

    def write(self, topic: str, sample: Sample) -> tuple[int, int]:
        body: dict[str, Any] = {"records": [{"value": sample.tagged or sample.value}]}
        if sample.imports:
            body["value_schema_id"] = self.register(f"{topic}-value", sample)
        else:
            body["value_schema"] = sample.schema
        name = "jsonschema" if sample.type == "JSON" else sample.type.lower()
        done = self.ask("POST", f"/topics/{topic}", body, f"application/vnd.kafka.{name}.v2+json")
        if (entry := done["offsets"][0])["error_code"]:
            raise Refused(entry["error"], code=entry["error_code"])
        return done["value_schema_id"], entry["offset"]

    def read(self, topic: str, offset: int, sample: Sample) -> Any:
        page = self.ask("GET", f"/api/v1/topics/{topic}/records?partition=0&from={offset}&limit=1")
        value = page["records"][0]["value"]
        if "reason" in value:
            raise RuntimeError(f"the record was not decoded: {value}")
        if sample.type != "PROTOBUF" or not isinstance(value["data"], dict):
            return value["data"]
        # Unlike the clients, a page shows zeros that are not set, and 64-bit integers as numbers.
        return {
            name: str(member) if isinstance(member, int) and abs(member) >= 2**32 else member
            for name, member in value["data"].items()
            if member or (name in sample.value and not sample.value[name])
        }
