# Bitnami's style: node 0, a volume, and another user.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    user: "1001:1001"
    ports: ["127.0.0.1:${PORT_1}:9094"]
    volumes: ["data:/bitnami"]
    environment:
      - KAFKA_ENABLE_KRAFT=yes
      - KAFKA_CFG_NODE_ID=0
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093
      - KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
      - KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093,LAPTOP://:9094
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092,LAPTOP://127.0.0.1:${PORT_1}
      - KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,LAPTOP:PLAINTEXT,PLAINTEXT:PLAINTEXT
    healthcheck:
      test: kafka-topics.sh --list --bootstrap-server localhost:9092
      interval: 2s
      retries: 100
volumes:
  data:
