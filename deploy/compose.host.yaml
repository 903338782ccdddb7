# One node of a cluster with a host for each node. Set the variables in a file .env beside this one.
name: millrace
services:
  node:
    image: ${MILLRACE_IMAGE:-millrace:local}
    command: server
    network_mode: host
    restart: unless-stopped
    stop_grace_period: 40s
    logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }
    read_only: true
    tmpfs: ["/tmp"]
    cap_drop: ["ALL"]
    volumes: ["data:/var/lib/millrace"]
    environment:
      MILLRACE_NODE_ID: ${NODE_ID:?}
      MILLRACE_PROCESS_ROLES: broker,controller
      MILLRACE_CONTROLLER_QUORUM_VOTERS: ${VOTERS:?}
      MILLRACE_CONTROLLER_LISTENER_NAMES: CONTROLLER
      MILLRACE_LISTENERS: PLAINTEXT://${ADDRESS:?}:9092,CONTROLLER://${ADDRESS}:9093
      MILLRACE_HTTP_LISTENER: ${ADDRESS}:8080
      MILLRACE_LOG_DIRS: /var/lib/millrace/data
volumes:
  data:
