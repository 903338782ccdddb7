# Apache's style: a controller and two brokers, with the image's own health check.
x-quorum: &quorum
  KAFKA_CONTROLLER_QUORUM_VOTERS: 9@controller:9093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
x-broker: &broker
  <<: *quorum
  KAFKA_PROCESS_ROLES: broker
  KAFKA_LISTENERS: LAPTOP://:9092,PLAINTEXT://:19092
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,LAPTOP:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 2
services:
  controller:
    image: ${MILLRACE_IMAGE}
    environment:
      <<: *quorum
      KAFKA_NODE_ID: 9
      KAFKA_PROCESS_ROLES: controller
      KAFKA_LISTENERS: CONTROLLER://:9093
      KAFKA_MIN_INSYNC_REPLICAS: 2
  kafka-1:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: LAPTOP://127.0.0.1:${PORT_1},PLAINTEXT://kafka-1:19092
  kafka-2:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_2}:9092"]
    environment:
      <<: *broker
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: LAPTOP://127.0.0.1:${PORT_2},PLAINTEXT://kafka-2:19092
