import json
import subprocess

import pytest
from confluent_kafka import Consumer, Producer


@pytest.fixture(scope="session")
def bootstrap():
    command = ["millrace", "dev", "--port", "0", "--json", "--topic", "orders"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as dev:
        yield json.loads(dev.stdout.readline())["bootstrap"]
        dev.terminate()


def test_an_order_arrives(bootstrap):
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce("orders", b"order 1")
    producer.flush()

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert consumer.poll(120).value() == b"order 1"
    consumer.close()
