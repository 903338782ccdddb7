# A billing service on confluent-kafka, which numbers the charges of each customer. It commits manually, or
# automatically at the default interval of 5 s.
import json, os, signal
from confluent_kafka import Consumer, KafkaException, Producer

bug, is_automatic = os.environ['BUG'], os.environ['MODE'] == 'auto-commit'
os.chdir(os.environ['MILLRACE_RUN_DIR'])
brokers = {'bootstrap.servers': os.environ['KAFKA_BROKERS']}
producer = Producer(brokers)
consumer = Consumer({**brokers, 'group.id': 'billing', 'enable.auto.commit': is_automatic,
                     'auto.offset.reset': 'earliest',
                     'enable.auto.offset.store': bug == 'auto-commit-runs-ahead'})
counts, signals = {}, []


def on_assign(*_):
    if bug != 'state-across-rebalance':
        counts.clear()


def on_delivery(error, _):
    if error:
        raise KafkaException(error)


def charge(customer, order):
    charges = [name for name in os.listdir() if name.startswith(f'charge-{customer}-')]
    if any(name.endswith(f'-order-{order}') for name in charges):
        return
    counts[customer] = counts.get(customer, len(charges)) + 1
    open(f'charge-{customer}-{counts[customer]}-order-{order}', 'w').close()


signal.signal(signal.SIGTERM, lambda *_: signals.append(1))
consumer.subscribe(['orders'], on_assign=on_assign)
while not signals:
    message = consumer.poll(0.1)
    if message is None or message.error():
        continue
    order = json.loads(message.value())['id']
    charge(message.key().decode(), order)
    producer.produce('invoices', json.dumps({'order': order}), message.key(), on_delivery=on_delivery)
    producer.flush()
    if not is_automatic:
        consumer.commit(message, asynchronous=False)
    elif bug != 'auto-commit-runs-ahead':
        consumer.store_offsets(message)
consumer.close()
