# Bitnami's style for ZooKeeper, whose service is left out. The broker has no ID, and the image's own health check.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:9092"]
    environment:
      - ALLOW_PLAINTEXT_LISTENER=yes
      - KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181
      - KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:${PORT_1}
