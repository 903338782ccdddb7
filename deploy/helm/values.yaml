# Number of nodes. Each stores records and votes on the metadata, so it cannot change after the installation.
nodes: 3

# Processes in each pod, because one process uses one core: a number, or auto for one for each core and each 512 MiB of the pod's limits.
# It can grow, but not shrink.
processes: 1

image:
  repository: millrace
  tag: ""           # default: the version of the chart
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings of server.properties for all nodes. Those of the listeners, roles and ids are set by the chart.
settings:
  num.partitions: 3

# Port of a schema registry on every node, such as 8081, which is then also a port of the service. 0 is none.
schemaRegistryPort: 0

# Port of a console for people with a browser, on every node and in a service of its own. 0 is none. People log in with users of the cluster; if it has no
# logins, everybody who reaches the port can see the cluster, and nobody can change it there.
consolePort: 8090

# Encryption, logins and access rules: a secret with the files node-N.properties of `millrace security init`. See docs/kubernetes.md.
security:
  secret: ""        # such as millrace-secure

# Clients outside the Kubernetes cluster. Each pod gets a service of its own. With security.secret, give the same addresses to
# `millrace security init --external`, so that they are in the certificates. See docs/kubernetes.md.
external:
  type: ""          # NodePort or LoadBalancer
  # For each pod the name or IPv4 address at which clients reach it: that of any Kubernetes node, or of its load balancer (port 9094).
  hosts: []
  # The node port of the first pod. The other pods have the next ones.
  firstNodePort: 30094
  # Annotations of the services. {host} stands for the host of the pod, as in external-dns.alpha.kubernetes.io/hostname: "{host}".
  annotations: {}
  # The networks that the load balancers let in, such as 10.0.0.0/8. Default: all.
  sourceRanges: []
  # Without security.secret, whoever reaches these addresses can read and change everything.
  allowPlaintext: false

storage:
  size: 20Gi
  className: ""     # default: the default storage class

clusterDomain: cluster.local

# Caches, buffers and the console's queries are sized for the memory limit.
resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 2Gi }

# How long a node may take to hand over its leaderships and close its logs.
terminationGracePeriodSeconds: 60
# How long a node may take to check its logs after a crash.
startupTimeoutSeconds: 1800

# Labels for the discovery of /metrics by Prometheus, and other annotations of the pods. With security.secret add prometheus.io/scheme: https, and give
# Prometheus a user who may describe the cluster.
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "8080"
nodeSelector: {}
tolerations: []
