# Default values. See docs/guides/kubernetes.md for a description of the resulting cluster.

# Overrides the cluster name, which defaults to the release name. It is used in the names of the Kubernetes objects
# and as the master name that clients pass to the Sentinels.
fullnameOverride: ""

# The server to run: redis or valkey.
engine: redis
# Defaults to the engine's official image. The tag must be a fixed version.
image:
  registry: ""
  repository: ""
  tag: ""

replica:
  # Number of replicas, in addition to the initial master. The Sentinels decide which node is master later.
  replicas: 3
  persistence:
    # Volume size and storage class of each data node. Kubernetes does not allow changing either later.
    size: 8Gi
    storageClass: ""

sentinel:
  replicas: 3
  # Defaults: a majority of the Sentinels for quorum, and 5000 for downAfterMilliseconds.
  quorum:
  downAfterMilliseconds:

# Memory preset for each data node: dev (256mb), small (1gb), medium (4gb) or large (16gb).
size: dev
# Resource requests and limits of each data node. Overrides the values derived from size.
resources: {}

auth:
  enabled: true
  # An existing Secret with a password for each of these users: app, operator, replication, sentinel, exporter and
  # backup. If empty, the chart generates the passwords and keeps them. Required with Argo CD, which would otherwise
  # generate new passwords every time it renders the chart.
  usersExistingSecret: ""

# To enable TLS for all connections, name a Secret with ca.crt, tls.crt and tls.key, such as one from cert-manager.
# Enabling or disabling TLS requires helm uninstall followed by helm install, as does changing auth.enabled.
tls:
  existingSecret: ""

# If enabled, only client pods with the label RELEASE-client: "true" can connect to the nodes. Requires a network
# plugin that enforces network policies.
networkPolicy:
  enabled: false

# Runs an exporter sidecar for each node, and creates a PodMonitor, alerts and inhibition rules for the Prometheus
# Operator, and dashboards for Grafana.
metrics:
  enabled: false
  # Same format as monitoring.alerts in vedette.yaml: { RedisLowHitRate: off, RedisMemoryHigh: { threshold: 0.8, for: 10m } }
  alerts: {}
  # The base URL at which you publish docs/runbooks. By default, alerts link to their description in Prometheus.
  runbooks: ""
  # The exporter image. Defaults to the official image.
  image: ""

# Any other vedette.yaml settings, in the format of that file. Run `vedette init` for a commented example.
config: {}
#  durability: fenced
#  redis: { config: { maxmemory-policy: allkeys-lru } }

# The Vedette bundle is too large for a Helm release. Either set vedette.image to an image that contains it (run
# `docker build .` in a checkout), or apply it separately from the chart:
#   vedette render --bundle | kubectl apply --server-side -f -
vedette:
  image: ""
  # The Node.js image that runs the bundle if vedette.image is empty.
  nodeImage: ""
  # A Secret with environment variables for the supervisor pod, such as credentials for the backup bucket.
  environmentSecret: ""
  # Size of the supervisor's volume, on which backups are created and stored. Default: 8Gi.
  storage: ""

# Labels to add to all objects.
commonLabels: {}

# Standard Kubernetes pod settings, applied to all pods.
imagePullSecrets: []
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
