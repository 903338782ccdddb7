# Apache's style: one KRaft node, a health check by full path, and an init step that waits for it.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:9092"]
    environment:
      CLUSTER_ID: c2hvcC10ZXN0LWNsdXN0ZQ
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: QUORUM
      KAFKA_LISTENERS: QUORUM://:9093,LAPTOP://:9092,APPS://:19092
      KAFKA_ADVERTISED_LISTENERS: LAPTOP://127.0.0.1:${PORT_1},APPS://kafka:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: QUORUM:PLAINTEXT,LAPTOP:PLAINTEXT,APPS:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: APPS
      KAFKA_LOG_DIRS: /tmp/kraft-combined-logs
    healthcheck:
      test: /opt/kafka/bin/kafka-broker-api-versions.sh --bootstrap-server localhost:9092
      interval: 2s
      retries: 100
  init:
    image: ${MILLRACE_IMAGE}
    depends_on:
      kafka: { condition: service_healthy }
    command: /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:19092 --create --topic payments --partitions 3
