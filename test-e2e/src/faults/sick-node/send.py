# Takes SETTING=VALUE... TOPIC. Sends a record for each line "PARTITION KEY VALUE", and prints "KEY ok" or "KEY fail".
import os, sys, threading
from confluent_kafka import Producer

producer = Producer(dict(setting.split('=') for setting in sys.argv[1:-1]))


def report(error, message):
    print(message.key().decode(), 'fail' if error else 'ok', flush=True)


def poll():
    while True:
        producer.poll(1)


threading.Thread(target=poll, daemon=True).start()
for line in sys.stdin:
    partition, key, value = line.split()
    producer.produce(sys.argv[-1], value, key, int(partition), on_delivery=report)
os._exit(0)
