"""Records what Confluent's client writes, and has it read what this package writes.

    pip install 'confluent-kafka[avro,protobuf,json,schemaregistry]' grpcio-tools
    python confluent.py http://127.0.0.1:8080/apis/ccompat/v6    # an empty registry, such as Apicurio's

The bytes and the schemas go to confluent.json, which the tests read.
"""

import base64
import datetime
import decimal
import json
import os
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

here = os.path.dirname(os.path.abspath(__file__))
url = sys.argv[1]
client = SchemaRegistryClient({'url': url})

generated = tempfile.mkdtemp()
protos = ['shop/money.proto', 'shop/orders.proto']
subprocess.check_call([sys.executable, '-m', 'grpc_tools.protoc', '-I' + here, '--python_out=' + generated] + protos, cwd=here)
sys.path.insert(0, generated)
from shop import orders_pb2  # noqa: E402


def text(name):
    with open(os.path.join(here, name)) as file:
        return file.read()


avro_order = {
    'id': 7, 'serial': 2**62, 'note': None, 'price': decimal.Decimal('-12.50'),
    'createdAt': datetime.datetime(2026, 12, 22, 1, 2, 3, 4000, datetime.timezone.utc), 'day': datetime.date(2026, 12, 22),
    'status': 'PAID', 'total': {'currency': 'EUR', 'units': -3}, 'tags': ['a', 'ü'], 'weights': {'a': 1.5},
}
json_order = {'id': 7, 'note': 'ü', 'total': {'currency': 'EUR', 'units': 5}}
order = orders_pb2.Order(
    id=-7, status='PAID', items=[{'sku': 'a', 'quantity': 3}], counts={'a': 2**60}, total={'currency': 'EUR', 'units': 5},
    priority=0, token=b'xy', balance=-1, serial=2**64 - 1, ledger=[-5, -(2**63)], weight=1.5, gift=True,
)
order.created_at.FromJsonString('2026-12-22T01:02:03.004Z')
order.note.value = 'ü'
order.extra.update({'a': [1, None, {'b': True}]})

client.register_schema('shop.Money', Schema(text('money.avsc'), 'AVRO'))
client.register_schema('money.json', Schema(text('money.json'), 'JSON'))
avro_schema = Schema(text('order.avsc'), 'AVRO', [SchemaReference('shop.Money', 'shop.Money', 1)])
json_schema = Schema(text('order.json'), 'JSON', [SchemaReference('money.json', 'money.json', 1)])


def protobuf(message):
    return (ProtobufSerializer(type(message), client, {'use.deprecated.format': False}), message,
            ProtobufDeserializer(type(message), {'use.deprecated.format': False}))


formats = {
    'avro': (AvroSerializer(client, avro_schema), avro_order, AvroDeserializer(client)),
    'protobuf': protobuf(order),
    'protobuf-first': protobuf(orders_pb2.Customer(name='Ada')),
    'protobuf-nested': protobuf(orders_pb2.Order.Address(street='Main Street')),
    'json': (JSONSerializer(json_schema, client), json_order, JSONDeserializer(json_schema, schema_registry_client=client)),
    'key': (AvroSerializer(client, '"string"'), 'customer-7', AvroDeserializer(client)),
}


def context(name):
    return SerializationContext('golden-' + name, MessageField.KEY if name == 'key' else MessageField.VALUE)


records = {name: write(value, context(name)) for name, (write, value, _) in formats.items()}

answers = {}


def keep(path):
    answer = json.load(urllib.request.urlopen(url + path))
    answers[path] = answer
    for reference in answer.get('references') or []:
        keep('/subjects/%s/versions/%d' % (urllib.parse.quote(reference['subject'], safe=''), reference['version']))


for record in records.values():
    keep('/schemas/ids/%d' % int.from_bytes(record[1:5], 'big'))
with open(os.path.join(here, 'confluent.json'), 'w') as file:
    encoded = {name: base64.b64encode(record).decode() for name, record in records.items()}
    json.dump({'records': encoded, 'answers': answers}, file, indent=2)
    file.write('\n')

written = json.loads(subprocess.check_output(['node', os.path.join(here, 'write.ts'), url]))
for name, (_, value, read) in formats.items():
    back = read(base64.b64decode(written[name]), context(name))
    print('%-16s %s' % (name, 'equal' if back == value else 'DIFFERENT: %r' % (back,)))
