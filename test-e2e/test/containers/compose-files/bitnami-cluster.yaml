# Bitnami's style: three combined nodes, and an init step that creates a replicated topic.
x-node: &node
  KAFKA_CFG_PROCESS_ROLES: controller,broker
  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CFG_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093,LAPTOP://:9094
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,LAPTOP:PLAINTEXT,PLAINTEXT:PLAINTEXT
  KAFKA_KRAFT_CLUSTER_ID: c2hvcC10ZXN0LWNsdXN0ZQ
services:
  kafka-1:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:9094"]
    environment:
      <<: *node
      KAFKA_CFG_NODE_ID: 1
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-1:9092,LAPTOP://127.0.0.1:${PORT_1}
  kafka-2:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_2}:9094"]
    environment:
      <<: *node
      KAFKA_CFG_NODE_ID: 2
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-2:9092,LAPTOP://127.0.0.1:${PORT_2}
  kafka-3:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_3}:9094"]
    environment:
      <<: *node
      KAFKA_CFG_NODE_ID: 3
      KAFKA_CFG_ADVERTISED_LISTENERS: PLAINTEXT://kafka-3:9092,LAPTOP://127.0.0.1:${PORT_3}
  init:
    image: ${MILLRACE_IMAGE}
    depends_on:
      kafka-1: { condition: service_healthy }
      kafka-2: { condition: service_healthy }
      kafka-3: { condition: service_healthy }
    command: >
      /opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server kafka-1:9092
      --create --topic payments --partitions 3 --replication-factor 3
