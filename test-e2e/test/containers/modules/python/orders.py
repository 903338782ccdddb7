import sys
import time

from confluent_kafka import Consumer, Producer
from testcontainers.kafka import KafkaContainer

image, kraft_image, network = sys.argv[1:]
for mode, container in [("default", KafkaContainer(image)), ("KRaft", KafkaContainer(kraft_image).with_kraft())]:
    started = time.monotonic()
    with container.with_kwargs(network=network):
        ms = round((time.monotonic() - started) * 1000)
        servers = {"bootstrap.servers": container.get_bootstrap_server()}
        producer = Producer(servers)
        producer.produce("orders", b"order 1")
        producer.flush(120)
        consumer = Consumer({**servers, "group.id": "billing", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        print(f"Python, {mode}: ready in {ms} ms, read {consumer.poll(120).value().decode()}")
        consumer.close()
