# Number of nodes. Each is a broker and a controller, so the number cannot change after installation.
nodes: 3

# Processes per pod; each uses one core. A number, or auto for one per core of the CPU limit, but at most one per 512 MiB of the memory limit.
# It can be increased, but not decreased.
processes: 1

image:
  repository: millrace
  tag: ""           # default: the chart's version
  pullPolicy: IfNotPresent
imagePullSecrets: []

# server.properties settings for all nodes. The chart sets the listeners, roles and IDs.
settings:
  num.partitions: 3

# Port of the schema registry on every node and on the Service, such as 8081. 0 disables it.
schemaRegistryPort: 0

# Port of the web console on every node and on its own Service. 0 disables it. Users sign in with their cluster credentials.
# Without authentication, the console is read-only and open to anyone who can reach the port.
consolePort: 8090

# TLS, authentication and ACLs: a Secret with the node-N.properties files from `millrace security init`. See docs/operate/kubernetes.md.
security:
  secret: ""        # such as millrace-secure

# Clients outside the Kubernetes cluster. Each pod gets its own Service. With security.secret, pass the same addresses to
# `millrace security init --external`, so that they are in the certificates. See docs/operate/kubernetes.md.
external:
  type: ""          # NodePort or LoadBalancer
  # One host name or IPv4 address per pod: any Kubernetes node, or the pod's load balancer (port 9094).
  hosts: []
  # The node port of the first pod. The other pods use the following ports.
  firstNodePort: 30094
  # Service annotations. {host} is replaced with the pod's host, as in external-dns.alpha.kubernetes.io/hostname: "{host}".
  annotations: {}
  # Source ranges that the load balancers allow, such as 10.0.0.0/8. Default: all.
  sourceRanges: []
  # Without security.secret, anyone who can reach these addresses can read and change everything.
  allowPlaintext: false

# Credentials for the bucket of remote.log.storage.url in `settings`. See docs/operate/kubernetes.md.
# A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
environmentSecret: ""
# An existing ServiceAccount for the pods, such as one with an IAM role.
serviceAccountName: ""

# Topics, ACLs and schemas, which a Job applies after each installation and upgrade. See docs/operate/kubernetes.md.
apply:
  file: ""          # the text of a cluster file: --set-file apply.file=cluster.yaml
  files: {}         # the text of each file that it refers to, by its relative path
  args: []          # options of `millrace apply`, such as [--allow, routing]
  secret: ""        # a Secret with admin.properties; required with security.secret
  environmentSecret: ""  # a Secret whose keys are the variables that the file refers to
  timeoutSeconds: 1800

storage:
  size: 20Gi
  className: ""     # default: the default storage class

clusterDomain: cluster.local

# Caches, buffers and the console's queries are sized for the memory limit.
resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 2Gi }

# An upgrade is refused unless all pods are ready. This disables the check, as `helm upgrade --no-hooks` does for one upgrade.
skipUpgradeCheck: false
# How long a node may take to transfer partition leadership and close its logs.
terminationGracePeriodSeconds: 60
# How long a node may take to check its logs after a crash.
startupTimeoutSeconds: 1800

# Pod annotations, such as those for Prometheus service discovery. With security.secret, add prometheus.io/scheme: https, and give
# Prometheus a user with the Describe permission on the cluster.
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "8080"
nodeSelector: {}
tolerations: []
