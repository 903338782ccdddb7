services:
  kafka:
    image: ${MILLRACE_IMAGE:-millrace:local}
    command: dev --advertise 127.0.0.1:${KAFKA_PORT:-9092} --advertise kafka:19092 --topic orders --topic payments
    ports: ["127.0.0.1:${KAFKA_PORT:-9092}:9092", "127.0.0.1:${CONSOLE_PORT:-8080}:8080"]
    environment:
      KAFKA_NUM_PARTITIONS: 6
  app:
    build: .
    environment:
      KAFKA_BROKERS: kafka:19092
      SCHEMA_REGISTRY_URL: http://kafka:8081
    depends_on:
      kafka: { condition: service_healthy }
