# Adds a broker to the running cluster of compose.yaml, at 127.0.0.1:9095. MILLRACE_PORT_4 and MILLRACE_HTTP_4 change its host ports.
#   docker compose -f deploy/compose.yaml -f deploy/n4.yaml up -d --no-deps --wait n4
# For a fifth node, copy this file, and change the name, the ID and the host ports.
services:
  n4:
    image: millrace:local
    pull_policy: never
    hostname: n4
    restart: unless-stopped
    stop_grace_period: 40s
    mem_limit: ${MILLRACE_MEMORY:-2g}
    logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }
    read_only: true
    tmpfs: ["/tmp"]
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    volumes: ["n4:/var/lib/millrace"]
    ports: ["127.0.0.1:${MILLRACE_PORT_4:-9095}:19092", "127.0.0.1:${MILLRACE_HTTP_4:-29095}:${MILLRACE_HTTP_4:-29095}"]
    healthcheck: { interval: 5s, timeout: 30s, retries: 12, start_period: 30s }
    env_file: [{ path: "${MILLRACE_SETTINGS:-settings.env}", required: false }]
    environment:
      MILLRACE_NODE_ID: 4
      MILLRACE_PROCESS_ROLES: broker
      MILLRACE_HTTP_LISTENER: 0.0.0.0:${MILLRACE_HTTP_4:-29095}
      MILLRACE_LISTENERS: INTERNAL://0.0.0.0:9092,HOST://0.0.0.0:19092
      MILLRACE_ADVERTISED_LISTENERS: INTERNAL://n4:9092,HOST://127.0.0.1:${MILLRACE_PORT_4:-9095}

volumes:
  n4:
