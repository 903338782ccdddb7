# Adds a broker to the running cluster of compose.secure.yaml, at 127.0.0.1:9095. It needs a certificate first: see docs/operate/compose.md.
# MILLRACE_PORT_4 and MILLRACE_HTTP_4 change its host ports.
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
    ports: ["127.0.0.1:${MILLRACE_PORT_4:-9095}:19092", "127.0.0.1:${MILLRACE_HTTP_4:-29095}:29095"]
    command: ["server", "--config", "/run/secrets/node"]
    healthcheck:
      test: ["CMD", "millrace", "health", "--config", "/run/secrets/node"]
      interval: 5s
      timeout: 30s
      retries: 12
      start_period: 30s
    environment:
      MILLRACE_PROCESS_ROLES: broker
      MILLRACE_PEER_LISTENER_NAME: NODES
      MILLRACE_ADVERTISED_LISTENERS: "${MILLRACE_PORT_4:+CLIENTS://n4:9092,HOST://127.0.0.1:$MILLRACE_PORT_4,NODES://n4:9093}"
    secrets: [{ source: n4, target: node }]

secrets:
  n4: { file: "${MILLRACE_SECURE:-secure}/node-4.properties" }

volumes:
  n4:
