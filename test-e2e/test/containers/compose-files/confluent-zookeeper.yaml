# Confluent's style for ZooKeeper, whose service is left out. The init step relies on the tools to wait for the broker.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:${PORT_1}"]
    environment:
      KAFKA_BROKER_ID: 1
      KAFKA_ZOOKEEPER_CONNECT: zookeeper:2181
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9093,LAPTOP://127.0.0.1:${PORT_1}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: LAPTOP:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
    healthcheck:
      test: ["CMD", "kafka-topics", "--bootstrap-server", "kafka:9093", "--list"]
      interval: 2s
      retries: 100
  init:
    image: ${MILLRACE_IMAGE}
    depends_on: [kafka]
    entrypoint: ["/bin/sh", "-ec"]
    command:
      - |
        kafka-topics --bootstrap-server kafka:9093 --create --if-not-exists --topic payments --partitions 3
        cub kafka-ready -b kafka:9093 1 60
        kafka-topics --bootstrap-server kafka:9093 --list | grep -qx payments
