# PostgreSQL, a cluster with a Connect worker, and OpenSearch. Each row of `orders` in the database `shop` is replicated to the database `copy` and indexed in OpenSearch:
#   docker compose -f deploy/connect.yaml up -d --wait
# connectors.json defines the connectors. POSTGRES_PORT and OPENSEARCH_PORT change the host ports.
name: millrace-connect

services:
  postgres:
    image: postgres:17
    command: ["-c", "wal_level=logical"]
    environment: { POSTGRES_PASSWORD: secret }
    ports: ["127.0.0.1:${POSTGRES_PORT:-5432}:5432"]
    configs: [{ source: shop, target: /docker-entrypoint-initdb.d/shop.sql }]
    healthcheck: { test: ["CMD", "psql", "-h", "127.0.0.1", "-U", "postgres", "shop", "-c", "select from orders"], interval: 1s, retries: 60 }
  opensearch:
    image: opensearchproject/opensearch:2
    environment:
      discovery.type: single-node
      DISABLE_SECURITY_PLUGIN: "true"
      DISABLE_INSTALL_DEMO_CONFIG: "true"
      OPENSEARCH_JAVA_OPTS: -Xms512m -Xmx512m
    ports: ["127.0.0.1:${OPENSEARCH_PORT:-9200}:9200"]
    healthcheck: { test: ["CMD", "curl", "-fs", "http://127.0.0.1:9200"], interval: 1s, retries: 120 }
  millrace:
    build: { context: .., dockerfile: deploy/connect.Dockerfile }
    command: ["dev", "--data", "/var/lib/millrace", "--connect", "--connectors", "/etc/millrace/connectors.json"]
    configs: [{ source: connectors, target: /etc/millrace/connectors.json }]
    depends_on: { postgres: { condition: service_healthy }, opensearch: { condition: service_healthy } }
    healthcheck: { test: ["CMD", "millrace", "connector", "status", "search"], interval: 1s, retries: 60 }

configs:
  shop: { file: ./shop.sql }
  connectors: { file: ./connectors.json }
