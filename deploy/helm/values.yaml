# Number of pods. Each is a broker. Drain the last brokers before you lower it.
nodes: 3
# How many of the pods are also controllers: 1, 3, 5 or auto. auto keeps the number of the installed release. At first,
# it equals nodes if that is 1, 3 or 5, and is 3 otherwise. With Argo CD or `helm template`, set a number.
controllers: auto

# Processes per pod; each uses one core. A number, or auto for one per core of the CPU limit, but at most one per 512 MiB of the memory limit.
# Drain the last processes before you lower it.
processes: 1

image:
  repository: millrace
  tag: ""           # default: the chart's version
  digest: ""        # such as sha256:…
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

# TLS, authentication and ACLs. See docs/operate/kubernetes.md.
security:
  # A Secret with the node-N.properties files from `millrace security init`, such as millrace-secure.
  secret: ""
  # Or a Secret with tls.key, tls.crt and ca.crt, as from cert-manager. {pod} stands for each pod's name, as in "{pod}-tls".
  tlsSecret: ""
  # With tlsSecret: a Secret whose key `password` is the initial password of the super user `admin`.
  adminSecret: ""

# Sets broker.rack to a label of the pod's Kubernetes node, and spreads the pods evenly over its values.
# The chart then creates a ClusterRole that can get nodes.
rack:
  enabled: false
  label: topology.kubernetes.io/zone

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
  secret: ""        # a Secret with admin.properties; required with TLS, and also used by `helm test`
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

# A Job refuses unsafe upgrades and rollbacks. This disables it, as `helm upgrade --no-hooks` does for one upgrade.
skipUpgradeCheck: false
# How long a restarted pod must be ready before the next one stops.
minReadySeconds: 10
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
priorityClassName: ""
# By default, each pod needs its own machine. `podAntiAffinity: {}` lets pods, and thus replicas, share one.
affinity: {}
# These replace the spreading over zones. A missing labelSelector selects the nodes' pods.
topologySpreadConstraints: []
podLabels: {}
# Labels for all objects.
commonLabels: {}
# Annotations for the pods of the Jobs and the test, such as one that disables a service mesh's sidecar.
hookAnnotations: {}

# These keys are added to the defaults, which meet the "restricted" Pod Security Standard with user and group 1000.
podSecurityContext: {}
containerSecurityContext: {}
# Leaves out the user and group IDs, as OpenShift requires.
platformAssignsUser: false

# Additions to the nodes' pods.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraInitContainers: []
extraContainers: []

# The names of the objects. They cannot change after the installation.
nameOverride: ""
fullnameOverride: ""

# Objects for the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  endpoint: {}      # further fields of the endpoint; with TLS, basicAuth and tlsConfig
prometheusRule:
  enabled: false
  labels: {}
  runbookBaseUrl: ""  # the URL of your copy of the repository, ending in a slash

# Lets only the release's own pods reach the inter-node ports. The lists have the `from` entries of a NetworkPolicy.
networkPolicy:
  enabled: false
  clients: []       # who can reach the Kafka ports, the schema registry and the console; default: anyone
  monitoring: []    # who can reach the metrics, which `millrace doctor` also reads; default: anyone
