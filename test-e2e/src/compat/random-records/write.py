"""Writes values with Confluent's serializers for Python. Each line of standard input has a schema with values, and is answered with their records."""
import datetime
import decimal
import json
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import any_pb2, duration_pb2, struct_pb2, timestamp_pb2, wrappers_pb2  # noqa: F401 (they declare their types)
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

url, descriptors = sys.argv[1:]
client = SchemaRegistryClient({"url": url})
pool = descriptor_pool.Default()
with open(descriptors, "rb") as file:
    for one in descriptor_pb2.FileDescriptorSet.FromString(file.read()).file:
        if not one.name.startswith("google/"):
            pool.AddSerializedFile(one.SerializeToString())

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
AVRO = {
    "int": int,
    "long": int,
    "float": float,
    "double": float,
    "bytes": bytes.fromhex,
    "fixed": bytes.fromhex,
    "decimal": decimal.Decimal,
    "date": lambda days: (EPOCH + datetime.timedelta(days=int(days))).date(),
    "time-millis": lambda ms: (EPOCH + datetime.timedelta(milliseconds=int(ms))).time(),
    "timestamp-millis": lambda ms: EPOCH + datetime.timedelta(milliseconds=int(ms)),
    "timestamp-micros": lambda micros: EPOCH + datetime.timedelta(microseconds=int(micros)),
    "list": lambda parts: [avro_value(part) for part in parts],
    "object": lambda parts: {name: avro_value(part) for name, part in parts.items()},
    "some": lambda _, value: avro_value(value),
    "branch": lambda name, value: (name, avro_value(value)),
}


def avro_value(given):
    kind, *content = given
    return AVRO.get(kind, lambda value: value)(*content)


def records(request, conf):
    if request["format"] == "avro":
        serializer, value_of = AvroSerializer(client, request["schema"], conf=conf), avro_value
    elif request["format"] == "json":
        serializer, value_of = JSONSerializer(request["schema"], client, conf=conf), json.loads
    else:
        message = message_factory.GetMessageClass(pool.FindMessageTypeByName(request["message"]))
        serializer, value_of = ProtobufSerializer(message, client, conf), lambda given: json_format.ParseDict(given, message())
    for given in request["values"]:
        context = SerializationContext(request["topic"], MessageField.VALUE, [])
        value = serializer(value_of(given), context)
        yield {"value": value.hex(), "headers": {name: content.hex() for name, content in context.headers}}


for number, line in enumerate(sys.stdin):
    try:
        # Every fourth schema is named in a header.
        conf = {"schema.id.serializer": header_schema_id_serializer} if number % 4 == 3 else {}
        answer = {"records": list(records(json.loads(line), conf))}
    except Exception as error:  # Whatever it is, the program shows it.
        answer = {"error": repr(error)}
    print(json.dumps(answer))
