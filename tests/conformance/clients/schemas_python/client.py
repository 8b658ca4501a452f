"""confluent-kafka's serializers. lib/cases/schema_drivers.py describes the requests."""

import json
import os
import sys
import sysconfig
import tempfile

import grpc_tools
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

HEADER = "__value_schema_id"


def headers_of(record):
    return [(HEADER, bytes.fromhex(record["header"]))] if record.get("header") else []


def record_of(data, headers):
    return {"data": data.hex(), "header": dict(headers or ()).get(HEADER, b"").hex()}


def message_class(request):
    """The class that protoc would generate for the request's message."""
    with tempfile.TemporaryDirectory() as directory:
        for each in [*request["imports"], {"name": "main.proto", "schema": request["schema"]}]:
            with open(os.path.join(directory, each["name"]), "w") as file:
                file.write(each["schema"])
        known = os.path.join(os.path.dirname(grpc_tools.__file__), "_proto")
        paths = [f"-I{path}" for path in (directory, known, sysconfig.get_path("purelib"))]
        output = os.path.join(directory, "set")
        if protoc.main(["protoc", *paths, "--include_imports", f"-o{output}", "main.proto"]):
            raise ValueError("protoc refused the schema")
        with open(output, "rb") as file:
            files = descriptor_pb2.FileDescriptorSet.FromString(file.read()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        # Generated code has no default JSON names.
        pending = list(file.message_type)
        while pending:
            message = pending.pop()
            pending += message.nested_type
            for field in message.field:
                field.ClearField("json_name")
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(request["message"]))


class Driver:
    def __init__(self, url, bootstrap, user=None, password=None, authority=None):
        self.config = {"url": url}
        kafka = {"bootstrap.servers": bootstrap, "log_level": 3}
        if user:
            trust = {"ssl.ca.location": authority}
            self.config |= trust | {"basic.auth.user.info": f"{user}:{password}"}
            kafka |= trust | {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512"}
            kafka |= {"sasl.username": user, "sasl.password": password}
        self.producer = Producer(kafka)
        self.consumer = Consumer(
            kafka | {"group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        )

    def answer(self, request):
        # A new client has no cache, so the registry is really asked.
        self.registry = SchemaRegistryClient(self.config)
        try:
            return {"result": getattr(self, request["do"])(request)}
        except SchemaRegistryError as e:
            return {"status": e.http_status_code, "code": e.error_code, "error": e.error_message}
        except SerializationError as e:
            return {"error": repr(e)}
        except KafkaException as e:
            return {"code": e.args[0].code(), "error": str(e)}
        except Exception as e:
            return {"error": repr(e)}
        finally:
            self.registry.close()

    def schema(self, request):
        references = []
        for each in request["imports"]:
            imported = Schema(each["schema"], request["type"])
            self.registry.register_schema(each["name"], imported)
            self.registry.clear_caches()
            version = self.registry.lookup_schema(each["name"], imported).version
            references.append(SchemaReference(each["name"], each["name"], version))
        return Schema(request["schema"], request["type"], references)

    def encode(self, request):
        config = {
            "auto.register.schemas": request["mode"] == "register",
            "use.latest.version": request["mode"] == "latest",
            "normalize.schemas": request["normalize"],
        }
        if request.get("in_header"):
            config["schema.id.serializer"] = header_schema_id_serializer
        value = request["value"]
        if request["type"] == "PROTOBUF":
            kind = message_class(request)
            value = json_format.ParseDict(value, kind())
            serializer = ProtobufSerializer(kind, self.registry, config)
        elif request["type"] == "AVRO":
            serializer = AvroSerializer(self.registry, self.schema(request), conf=config)
        else:
            serializer = JSONSerializer(self.schema(request), self.registry, conf=config)
        context = SerializationContext(request["topic"], MessageField.VALUE, [])
        return record_of(serializer(value, context), context.headers)

    def send(self, request):
        reports = []
        self.producer.produce(
            request["topic"],
            bytes.fromhex(request["data"]),
            headers=headers_of(request),
            on_delivery=lambda *r: reports.append(r),
        )
        self.producer.flush(30)
        error, record = reports[0]
        if error:
            raise KafkaException(error)
        return record.offset()

    def fetch(self, request):
        self.consumer.assign([TopicPartition(request["topic"], 0, request["offset"])])
        record = self.consumer.poll(30)
        self.consumer.unassign()
        if record.error():
            raise KafkaException(record.error())
        return record_of(record.value(), record.headers())

    def decode(self, request):
        data = bytes.fromhex(request["data"])
        context = SerializationContext(request["topic"], MessageField.VALUE, headers_of(request))
        if request["type"] == "PROTOBUF":
            reader = ProtobufDeserializer(message_class(request), {}, self.registry)
            return json_format.MessageToDict(reader(data, context))
        if request["type"] == "AVRO":
            return AvroDeserializer(self.registry)(data, context)
        reader = JSONDeserializer(None, schema_registry_client=self.registry)
        return reader(data, context)

    def compatible(self, request):
        return self.registry.test_compatibility(request["subject"], self.schema(request))

    def level(self, request):
        self.registry.set_compatibility(request["subject"], request["level"])
        return self.registry.get_compatibility(request["subject"])

    def mode(self, request):
        self.registry.update_mode(request["subject"], request["mode"])
        return self.registry.get_mode(request["subject"])

    def subjects(self, request):
        return self.registry.get_subjects()

    def versions(self, request):
        return self.registry.get_versions(request["subject"])

    def uses(self, request):
        return [[v.subject, v.version] for v in self.registry.get_schema_versions(request["id"])]

    def delete_version(self, request):
        self.registry.delete_version(request["subject"], request["version"], request["permanent"])

    def delete_subject(self, request):
        return self.registry.delete_subject(request["subject"], request["permanent"])


if __name__ == "__main__":
    driver = Driver(*sys.argv[1:])
    for line in sys.stdin:
        print(json.dumps(driver.answer(json.loads(line))), flush=True)
