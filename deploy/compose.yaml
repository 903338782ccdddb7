# Three nodes with a volume each. From the host: 127.0.0.1:9092, 9093, 9094. From other containers: n1:9092, n2:9092, n3:9092.
# /readyz, /metrics and /groups over HTTP: 127.0.0.1:29092, 29093, 29094.
# Each node has a schema registry. From other containers: n1:8081, n2:8081, n3:8081. From the host: 127.0.0.1 and the port in MILLRACE_REGISTRY_PORT, or a free one.
# Web console: http://127.0.0.1:8080, or the next free port up to 8089. MILLRACE_CONSOLE_PORT sets the port; `docker compose port n1 8080` shows it.
# MILLRACE_PORT_1 to MILLRACE_PORT_3, and MILLRACE_HTTP_1 to 3, change the host ports.
# monitoring.yaml adds Prometheus and Grafana.
# To restart or upgrade without downtime: millrace cluster restart --compose deploy/compose.yaml
name: millrace

x-node: &node
  image: millrace:local
  # n1 builds this image.
  pull_policy: never
  restart: unless-stopped
  # A controlled shutdown takes up to 30 s (controlled.shutdown.timeout.ms).
  stop_grace_period: 40s
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  # Uses the image's health check, which requests /readyz.
  healthcheck:
    interval: 5s
    timeout: 30s
    retries: 12
    start_period: 30s

services:
  n1:
    <<: *node
    hostname: n1
    # Built from this checkout at every `up`; unchanged layers come from the cache.
    pull_policy: build
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    ports: ["127.0.0.1:${MILLRACE_PORT_1:-9092}:19092", "127.0.0.1:${MILLRACE_HTTP_1:-29092}:${MILLRACE_HTTP_1:-29092}", "127.0.0.1:${MILLRACE_REGISTRY_PORT:-}:8081", "127.0.0.1:${MILLRACE_CONSOLE_PORT:-8080-8089}:8080"]
    volumes: ["n1:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 1
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_1:-29092}
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n1:9092,CONTROLLER://n1:9093,HOST://127.0.0.1:${MILLRACE_PORT_1:-9092}
  n2:
    <<: *node
    hostname: n2
    ports: ["127.0.0.1:${MILLRACE_PORT_2:-9093}:19092", "127.0.0.1:${MILLRACE_HTTP_2:-29093}:${MILLRACE_HTTP_2:-29093}"]
    volumes: ["n2:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 2
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_2:-29093}
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n2:9092,CONTROLLER://n2:9093,HOST://127.0.0.1:${MILLRACE_PORT_2:-9093}
  n3:
    <<: *node
    hostname: n3
    ports: ["127.0.0.1:${MILLRACE_PORT_3:-9094}:19092", "127.0.0.1:${MILLRACE_HTTP_3:-29094}:${MILLRACE_HTTP_3:-29094}"]
    volumes: ["n3:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 3
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_3:-29094}
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n3:9092,CONTROLLER://n3:9093,HOST://127.0.0.1:${MILLRACE_PORT_3:-9094}

volumes:
  n1:
  n2:
  n3:
