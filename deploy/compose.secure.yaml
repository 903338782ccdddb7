# Three nodes with TLS, authentication and ACLs. Run this first: millrace security init deploy/secure --containers --registry
# The ports and variables are those of compose.yaml. Metrics, consoles and schema registries use HTTPS, with the same users.
# From the host: 127.0.0.1:9092, 9093, 9094, with --command-config deploy/secure/admin.properties. From other containers: n1:9092, n2:9092, n3:9092.
# MILLRACE_PORT_1 to MILLRACE_PORT_3, and MILLRACE_HTTP_1 to 3, change the host ports. Update bootstrap.servers in admin.properties to match.
# Without these variables MILLRACE_ADVERTISED_LISTENERS is empty, and the nodes advertise the listeners in their files.
# To restart or upgrade without downtime: millrace cluster restart --compose deploy/compose.secure.yaml --command-config deploy/secure/admin.properties
name: millrace-secure

x-node: &node
  image: millrace:local
  # n1 builds this image.
  pull_policy: never
  restart: unless-stopped
  # A controlled shutdown takes up to 30 s (controlled.shutdown.timeout.ms).
  stop_grace_period: 40s
  # The node sizes its heap, caches and buffers for this limit.
  mem_limit: ${MILLRACE_MEMORY:-2g}
  logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }
  read_only: true
  tmpfs: ["/tmp"]
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  command: ["server", "--config", "/run/secrets/node"]
  healthcheck:
    test: ["CMD", "millrace", "health", "--config", "/run/secrets/node"]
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
    ports:
      - "127.0.0.1:${MILLRACE_PORT_1:-9092}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_1:-29092}:29092"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT:-8080${MILLRACE_PORT_1:+-8089}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT:-8081${MILLRACE_PORT_1:+-8089}}:8081"
    environment:
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: "${MILLRACE_PORT_1:+CLIENTS://n1:9092,HOST://127.0.0.1:$MILLRACE_PORT_1,NODES://n1:9093}"
    volumes: ["n1:/var/lib/millrace"]
    secrets: [{ source: n1, target: node }]
  n2:
    <<: *node
    hostname: n2
    ports:
      - "127.0.0.1:${MILLRACE_PORT_2:-9093}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_2:-29093}:29093"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT_2:-8180${MILLRACE_PORT_2:+-8189}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT_2:-8181${MILLRACE_PORT_2:+-8189}}:8081"
    environment:
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: "${MILLRACE_PORT_2:+CLIENTS://n2:9092,HOST://127.0.0.1:$MILLRACE_PORT_2,NODES://n2:9093}"
    volumes: ["n2:/var/lib/millrace"]
    secrets: [{ source: n2, target: node }]
  n3:
    <<: *node
    hostname: n3
    ports:
      - "127.0.0.1:${MILLRACE_PORT_3:-9094}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_3:-29094}:29094"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT_3:-8280${MILLRACE_PORT_3:+-8289}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT_3:-8281${MILLRACE_PORT_3:+-8289}}:8081"
    environment:
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: "${MILLRACE_PORT_3:+CLIENTS://n3:9092,HOST://127.0.0.1:$MILLRACE_PORT_3,NODES://n3:9093}"
    volumes: ["n3:/var/lib/millrace"]
    secrets: [{ source: n3, target: node }]

secrets:
  n1: { file: "${MILLRACE_SECURE:-secure}/node-1.properties" }
  n2: { file: "${MILLRACE_SECURE:-secure}/node-2.properties" }
  n3: { file: "${MILLRACE_SECURE:-secure}/node-3.properties" }

volumes:
  n1:
  n2:
  n3:
