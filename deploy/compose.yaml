# Three nodes with a volume each. docs/operate/compose.md shows how to change a setting, add a node and get alerts.
#
#                      On 127.0.0.1           In the network   Variables that change the host ports
#   Kafka clients      9092, 9093, 9094       n1:9092, …       MILLRACE_PORT_1, _2, _3
#   /readyz, /metrics  29092, 29093, 29094    n1:29092, …      MILLRACE_HTTP_1, _2, _3
#   Web console        8080, 8180, 8280       n1:8080, …       MILLRACE_CONSOLE_PORT, MILLRACE_CONSOLE_PORT_2, _3
#   Schema registry    8081, 8181, 8281       n1:8081, …       MILLRACE_REGISTRY_PORT, MILLRACE_REGISTRY_PORT_2, _3
#
# A node with another Kafka port may belong to a second cluster on this host. Unless you set the ports of its console and
# registry too, they take a free one up to 8089, 8189 or 8289.
# To restart or upgrade without downtime: millrace cluster restart --compose deploy/compose.yaml
name: millrace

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
  # Your settings for all nodes, such as MILLRACE_LOG_RETENTION_HOURS=72.
  env_file: [{ path: "${MILLRACE_SETTINGS:-settings.env}", required: false }]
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
    ports:
      - "127.0.0.1:${MILLRACE_PORT_1:-9092}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_1:-29092}:${MILLRACE_HTTP_1:-29092}"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT:-8080${MILLRACE_PORT_1:+-8089}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT:-8081${MILLRACE_PORT_1:+-8089}}:8081"
    volumes: ["n1:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 1
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_1:-29092}
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n1:9092,CONTROLLER://n1:9093,HOST://127.0.0.1:${MILLRACE_PORT_1:-9092}
  n2:
    <<: *node
    hostname: n2
    ports:
      - "127.0.0.1:${MILLRACE_PORT_2:-9093}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_2:-29093}:${MILLRACE_HTTP_2:-29093}"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT_2:-8180${MILLRACE_PORT_2:+-8189}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT_2:-8181${MILLRACE_PORT_2:+-8189}}:8081"
    volumes: ["n2:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 2
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_2:-29093}
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n2:9092,CONTROLLER://n2:9093,HOST://127.0.0.1:${MILLRACE_PORT_2:-9093}
  n3:
    <<: *node
    hostname: n3
    ports:
      - "127.0.0.1:${MILLRACE_PORT_3:-9094}:19092"
      - "127.0.0.1:${MILLRACE_HTTP_3:-29094}:${MILLRACE_HTTP_3:-29094}"
      - "127.0.0.1:${MILLRACE_CONSOLE_PORT_3:-8280${MILLRACE_PORT_3:+-8289}}:8080"
      - "127.0.0.1:${MILLRACE_REGISTRY_PORT_3:-8281${MILLRACE_PORT_3:+-8289}}:8081"
    volumes: ["n3:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: 3
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_3:-29094}
      MILLRACE_CONSOLE_LISTENER: 0.0.0.0:8080
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n3:9092,CONTROLLER://n3:9093,HOST://127.0.0.1:${MILLRACE_PORT_3:-9094}

volumes:
  n1:
  n2:
  n3:
