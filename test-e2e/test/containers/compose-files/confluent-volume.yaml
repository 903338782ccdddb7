# Confluent's style: a volume, JMX variables, a health check with nc, and a command that edits the start scripts.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    hostname: kafka
    ports: ["127.0.0.1:${PORT_1}:9092"]
    volumes: ["data:/var/lib/kafka/data"]
    command:
      - bash
      - -ec
      - |
        sed -i /ZOOKEEPER/d /etc/confluent/docker/configure
        kafka-storage format -t "$$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties
        exec /etc/confluent/docker/run
    environment:
      KAFKA_NODE_ID: 1001
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1001@kafka:29093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: PLAINTEXT://kafka:29092,CONTROLLER://kafka:29093,LAPTOP://0.0.0.0:9092
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:29092,LAPTOP://127.0.0.1:${PORT_1}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,LAPTOP:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_JMX_PORT: 9101
      KAFKA_HEAP_OPTS: -Xmx512m
      KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE: "false"
    healthcheck:
      test: nc -z localhost 9092
      interval: 2s
      retries: 100
volumes:
  data:
