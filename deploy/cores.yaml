# Runs two nodes in each container of compose.yaml, because a node uses one core:
#   docker compose -f deploy/compose.yaml -f deploy/cores.yaml up -d --wait
# From the host, the additional nodes are at 127.0.0.1:9192, 9193 and 9194. For more nodes, publish the next ports too.
x-node: &node
  command: ["server", "--config", "/etc/millrace/server.properties", "--nodes", "2"]

services:
  n1:
    <<: *node
    ports: ["127.0.0.1:9192:19192"]
  n2:
    <<: *node
    ports: ["127.0.0.1:9193:19192"]
  n3:
    <<: *node
    ports: ["127.0.0.1:9194:19192"]
