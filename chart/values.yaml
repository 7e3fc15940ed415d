# What stands here is the default. docs/kubernetes.md tells of the cluster that comes of it.

# The cluster is called after the release: so are its objects, and the master that clients ask the Sentinels for.
fullnameOverride: ""

# redis or valkey.
engine: redis
# Its official image, unless you have your own. The tag has to be a fixed one.
image:
  registry: ""
  repository: ""
  tag: ""

replica:
  # Beside the first master. Who is master later is up to the Sentinels.
  replicas: 3
  persistence:
    # Of each data node's disk. Kubernetes changes neither of them later.
    size: 8Gi
    storageClass: ""

sentinel:
  replicas: 3
  # A majority of them, and 5000.
  quorum:
  downAfterMilliseconds:

# Memory of each data node: dev 256mb, small 1gb, medium 4gb, large 16gb.
size: dev
# Requests and limits of each data node, in place of what follows from size.
resources: {}

auth:
  enabled: true
  # A Secret with a password for each of app, operator, replication, sentinel, exporter and backup. Without one the chart makes them and keeps
  # them; Argo CD needs one, since it would make new ones at each look.
  usersExistingSecret: ""

# With a Secret that has ca.crt, tls.crt and tls.key, as cert-manager makes it, everything speaks TLS. It is switched on and off
# between helm uninstall and helm install, as auth.enabled is.
tls:
  existingSecret: ""

# Only pods with the label RELEASE-client: "true" reach the nodes then, where the network of your Kubernetes knows policies.
networkPolicy:
  enabled: false

# An exporter beside each node, and what Prometheus' operator and Grafana look for: a PodMonitor, alerts and dashboards.
metrics:
  enabled: false
  # As monitoring.alerts in vedette.yaml: { RedisLowHitRate: off, RedisMemoryHigh: { threshold: 0.8, for: 10m } }
  alerts: {}
  # Of the exporter, unless its official one will do.
  image: ""

# Whatever else vedette.yaml has (`vedette init` writes one), in its own words.
config: {}
#  durability: fenced
#  redis: { config: { maxmemory-policy: allkeys-lru } }

# Vedette's program is too large for a release of Helm. Either an image has it (`docker build .` in a checkout), or it comes beside the chart:
#   vedette render --bundle | kubectl apply --server-side -f -
vedette:
  image: ""
  # Of the Node.js with which it runs then.
  nodeImage: ""
  # A Secret with variables for its own pod, such as credentials of a bucket for backups.
  environmentSecret: ""
  # Of its own disk, on which backups are made and kept: 8Gi.
  storage: ""

# Of all objects.
commonLabels: {}

# Of all pods, as Kubernetes has them.
imagePullSecrets: []
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
