# Confluent's style: SASL/PLAIN with the users in a JAAS file, and the image's own health check.
services:
  kafka:
    image: ${MILLRACE_IMAGE}
    ports: ["127.0.0.1:${PORT_1}:9092"]
    volumes: ["./jaas.conf:/etc/kafka/jaas.conf:ro"]
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_LISTENERS: LAPTOP://:9092,APPS://:9094,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: LAPTOP://127.0.0.1:${PORT_1},APPS://kafka:9094
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,LAPTOP:SASL_PLAINTEXT,APPS:SASL_PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: APPS
      KAFKA_SASL_ENABLED_MECHANISMS: PLAIN
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: PLAIN
      KAFKA_OPTS: -Djava.security.auth.login.config=/etc/kafka/jaas.conf
