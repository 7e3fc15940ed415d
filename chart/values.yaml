# README.md, values.schema.json and files/defaults.json are generated from this file. A comment that starts with `--`
# documents a value.

# -- Has no effect in this chart. A parent chart can use it as the `condition` of its dependency.
enabled: true

global:
  # -- The registry of all images. Takes precedence over each image's `registry`.
  imageRegistry: ""
  # -- Pull Secrets in addition to `imagePullSecrets`, as names or as `{ name: NAME }`.
  imagePullSecrets: []
  # -- The same as `global.defaultStorageClass`, and takes precedence over it.
  storageClass: ""
  # -- The StorageClass to use if `persistence.storageClass` is empty.
  defaultStorageClass: ""

# -- Names the cluster RELEASE-NAMEOVERRIDE. By default, the cluster has the name of the release, or RELEASE-CHART in a
# subchart. The name is the prefix of all objects, and the master name that clients pass to the Sentinels.
# The name cannot be changed after the installation.
nameOverride: ""
# -- The complete name of the cluster: at most 41 lowercase letters, digits and dashes. It cannot be changed after
# the installation.
fullnameOverride: ""

# The Vedette image runs the supervisor, and prepares each pod in an init container.
vedette:
  image:
    # -- The registry of the Vedette image.
    registry: ""
    # -- Required, because no image is published yet. See "Install" in README.md.
    repository: ""
    # -- Defaults to the chart's `appVersion`.
    tag: ""
    # -- Pins the image, in the form `sha256:HASH`.
    digest: ""
    # -- The pull policy of the Vedette image.
    pullPolicy: IfNotPresent

# -- The server to run: `redis` or `valkey`.
engine: redis
image:
  # -- The registry of the server image.
  registry: ""
  # -- Defaults to the engine's official image. Debian-based and Alpine-based images work.
  repository: ""
  # -- A fixed version as a string, such as `8.12.2-alpine` or `"8.12"` (with `--set-string`). Defaults to the version
  # that this chart pins.
  tag: ""
  # -- Pins the image, in the form `sha256:HASH`.
  digest: ""
  # -- The pull policy of the server image.
  pullPolicy: IfNotPresent
# -- Secrets for pulling images from a private registry, as names or as `{ name: NAME }`.
imagePullSecrets: []

# -- Sets `maxmemory` of each data node: `dev` (256mb), `small` (1gb), `medium` (4gb) or `large` (16gb).
size: dev

# -- Any other settings of `vedette.yaml`, such as `{ durability: confirmed, redis: { config: { maxmemory: 2gb } } }`.
# `redis.modules` loads modules of the Redis 8 image, such as `[json, search]`.
# `security.users` adds ACL users, each with `rules` and a `passwordSecret`: an existing Secret with the key `password`.
# The supervisor creates a backup every night, unless you set `backup.schedule: off` or `profile: cache`.
config: {}
# -- Used by `vedette up`, which passes the text of its `vedette.yaml`. Do not set it.
configFile: ""

auth:
  # -- Requires clients to authenticate. Changing it requires `helm uninstall` and `helm install`.
  enabled: true
  # -- `acl` creates the user `app` for applications, and one user for each internal purpose. `password` uses one shared
  # password and no user name.
  mode: acl
  # -- An existing Secret with the passwords. Its keys are `app`, `operator`, `replication`, `sentinel`, `exporter` and
  # `backup`, or only `password` in that mode. If empty, the chart generates the passwords and keeps them. Required with
  # Argo CD and `helm template`, which cannot read the generated passwords.
  existingSecret: ""
  # -- Other names for the keys of `existingSecret`, by their default name, such as `{ app: redis-password }`.
  existingSecretKeys: {}

tls:
  # -- A Secret with `ca.crt`, `tls.crt` and `tls.key`, which enables TLS for all connections. Enabling or disabling TLS
  # requires `helm uninstall` and `helm install`.
  existingSecret: ""

persistence:
  # -- If false, all pods use `emptyDir` volumes. Suitable for a cache: the data is lost if all data pods are deleted.
  enabled: true
  # -- The StorageClass of all volumes. Defaults to the Kubernetes default.
  storageClass: ""

# The data nodes. The Sentinels decide which of them is the master, so these values apply to all of them.
replica:
  # -- The number of replicas, in addition to the master.
  replicas: 2
  persistence:
    # -- Replaces the top-level `persistence.storageClass`.
    storageClass: ""
    # -- Annotations of the PersistentVolumeClaims. Kubernetes does not allow changing this value later.
    annotations: {}
    # -- The volume size of each data node. Defaults to 8 times the `maxmemory` of the first installation. Kubernetes does
    # not allow changing it later. Required with Argo CD.
    size: ""
  # -- Requests and limits. By default, a node requests 100m CPU and `maxmemory`, and is limited to 2 CPUs and twice
  # `maxmemory` plus 128Mi. Setting this value replaces all of these defaults.
  resources: {}
  # -- Merged with the top-level `podLabels`.
  podLabels: {}
  # -- Merged with the top-level `podAnnotations`.
  podAnnotations: {}
  # -- Replaces the top-level `nodeSelector`.
  nodeSelector: {}
  # -- Replaces the top-level `tolerations`.
  tolerations: []
  # -- Replaces the top-level `affinity`.
  affinity: {}
  # -- Additional containers.
  sidecars: []
  # -- Additional volumes.
  extraVolumes: []
  # -- Additional volume mounts of the server's container.
  extraVolumeMounts: []
  # -- Additional environment variables of the server's container, as in a pod's `env`.
  extraEnv: []
  # -- Additional init containers, which run before those of the chart.
  extraInitContainers: []
  # -- The timing of the readiness probe.
  readinessProbe: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3 }
  # -- The timing of the liveness probe. A faster probe does not speed up a failover.
  livenessProbe: { periodSeconds: 60, timeoutSeconds: 30, failureThreshold: 5 }

sentinel:
  # -- The number of Sentinels.
  replicas: 3
  # -- How many Sentinels must agree that the master is down. Defaults to a majority.
  quorum:
  # -- How long the master must be unreachable before a failover. Defaults to 5000. The minimum is 1000, which an
  # isolated master needs to stop accepting writes before it is replaced.
  downAfterMilliseconds:
  persistence:
    # -- Replaces the top-level `persistence.storageClass`.
    storageClass: ""
    # -- Annotations of the PersistentVolumeClaims. Kubernetes does not allow changing this value later.
    annotations: {}
    # -- The volume size of each Sentinel, which writes only a few kilobytes.
    size: 1Gi
  # -- Requests and limits.
  resources:
    requests: { cpu: 50m, memory: 32Mi }
    limits: { cpu: 500m, memory: 128Mi }
  # -- Merged with the top-level `podLabels`.
  podLabels: {}
  # -- Merged with the top-level `podAnnotations`.
  podAnnotations: {}
  # -- Replaces the top-level `nodeSelector`.
  nodeSelector: {}
  # -- Replaces the top-level `tolerations`.
  tolerations: []
  # -- Replaces the top-level `affinity`.
  affinity: {}
  # -- Additional containers.
  sidecars: []
  # -- Additional volumes.
  extraVolumes: []
  # -- Additional volume mounts of the Sentinel's container.
  extraVolumeMounts: []
  # -- Additional environment variables of the Sentinel's container, as in a pod's `env`.
  extraEnv: []
  # -- Additional init containers, which run before those of the chart.
  extraInitContainers: []
  # -- The timing of the readiness probe.
  readinessProbe: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3 }
  # -- The timing of the liveness probe. A faster probe does not speed up a failover.
  livenessProbe: { periodSeconds: 60, timeoutSeconds: 30, failureThreshold: 5 }

# The supervisor speeds up failovers, records the history, runs backups and executes `vedette` commands.
supervisor:
  # -- A Secret with environment variables, such as the credentials of the backup bucket.
  environmentSecret: ""
  # -- A Secret whose key `identity` has the age private keys that decrypt backups. A standby of an encrypted archive needs it.
  identitySecret: ""
  persistence:
    # -- Replaces the top-level `persistence.storageClass`.
    storageClass: ""
    # -- Annotations of the PersistentVolumeClaims. Kubernetes does not allow changing this value later.
    annotations: {}
    # -- The size of the volume for the history and backups. Defaults to 8 times the `maxmemory` of the first
    # installation, plus 2Gi. Required with Argo CD.
    size: ""
  # -- Requests and limits. By default, the supervisor requests 50m CPU and `maxmemory` plus 128Mi (224Mi with the
  # console), because it verifies a backup by loading it. It is limited to 1 CPU and to the memory limit of a data node,
  # or more if a backup needs that (at least 640Mi).
  # Setting this value replaces all of these defaults.
  resources: {}
  # -- Merged with the top-level `podLabels`.
  podLabels: {}
  # -- Merged with the top-level `podAnnotations`.
  podAnnotations: {}
  # -- Replaces the top-level `nodeSelector`.
  nodeSelector: {}
  # -- Replaces the top-level `tolerations`.
  tolerations: []
  # -- Replaces the top-level `affinity`.
  affinity: {}
  # -- Additional containers.
  sidecars: []
  # -- Additional volumes.
  extraVolumes: []
  # -- Additional volume mounts of the supervisor's container.
  extraVolumeMounts: []
  # -- Additional environment variables of the supervisor's container, as in a pod's `env`.
  extraEnv: []
  # -- Additional init containers, which run before those of the chart.
  extraInitContainers: []
  # -- The timing of the liveness probe. The period and the threshold can only be raised.
  livenessProbe: { periodSeconds: 20, timeoutSeconds: 10, failureThreshold: 4 }

# The role labeler uses the supervisor's `podLabels`, `podAnnotations`, `nodeSelector` and `tolerations`.
roleLabeler:
  # -- Requests and limits of the role labeler, which updates the master Service while the supervisor is unavailable.
  resources:
    requests: { cpu: 10m, memory: 96Mi }
    limits: { cpu: 500m, memory: 256Mi }

initContainers:
  # -- Requests and limits of the init containers and of the `helm test` pod.
  resources:
    requests: { cpu: 50m, memory: 32Mi }
    limits: { cpu: 500m, memory: 256Mi }

# The Services NAME-master and NAME-replicas. The Sentinels announce cluster IP addresses, so their Service is always
# internal.
service:
  # -- `ClusterIP`, `NodePort` or `LoadBalancer`. The last two require `auth.enabled`.
  type: ClusterIP
  # -- Annotations of both Services, such as the settings of a cloud load balancer.
  annotations: {}
  # -- The client address ranges that a load balancer admits.
  loadBalancerSourceRanges: []

# The web console as the Service NAME-console. It runs in the supervisor's container and uses about 100Mi of
# `supervisor.resources`. `vedette console` works without it.
console:
  # -- Creates the Service. Every page requires the password, which also allows actions such as a switchover.
  enabled: false
  # -- An existing Secret whose key `password` has at least 16 characters. If empty, the chart generates the Secret
  # NAME-console and keeps it. Required with Argo CD.
  existingSecret: ""
  service:
    # -- The port of the Service. It serves plain HTTP, so its type is always `ClusterIP`.
    port: 80
    # -- Annotations of the Service.
    annotations: {}
  ingress:
    # -- Creates an Ingress that terminates TLS.
    enabled: false
    # -- The IngressClass. Defaults to the Kubernetes default.
    className: ""
    # -- Required. The console needs a host name of its own, because it cannot be served under a path.
    host: ""
    # -- The Secret with the certificate for `host`. If empty, the ingress controller selects the certificate.
    tlsSecret: ""
    # -- Annotations of the Ingress, such as the issuer for cert-manager.
    annotations: {}

networkPolicy:
  # -- Admits only pods in the same namespace with the label `NAME-client: "true"`, and the peers below. Requires a network
  # plugin that enforces network policies.
  enabled: false
  # -- Additional NetworkPolicy peers that may connect to Redis and Sentinel, such as
  # `[{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: shop } } }]`.
  clients: []
  # -- The NetworkPolicy peers that may read metrics. Required if `metrics.enabled` is set too.
  metricsClients: []
  # -- The NetworkPolicy peers that may open the console, such as the ingress controller. Required if `console.enabled` is
  # set too.
  consoleClients: []
  # -- If false, the pods can connect only to each other, to DNS, to `kubeAPIServerPorts` and to `extraEgress`.
  allowExternalEgress: true
  # -- Additional NetworkPolicy egress rules of all pods, such as for a backup bucket or an adopted server. Requires
  # `allowExternalEgress: false`.
  extraEgress: []
  # -- The same as `extraEgress` with `allowExternalEgress: false`. The Valkey chart uses this name.
  egress: []
  # -- With restricted egress, the supervisor and the role labeler can connect to these TCP ports at any address, to reach
  # the Kubernetes API. If the list is empty, you must allow the API yourself.
  kubeAPIServerPorts: [443, 6443, 8443]

metrics:
  # -- Adds an exporter to each node's pod, and creates Grafana dashboards. If the Prometheus Operator is installed, also
  # creates a PodMonitor, alerts and inhibition rules.
  enabled: false
  serviceMonitor:
    # -- Creates a ServiceMonitor and the headless Service NAME-metrics instead of the PodMonitor. The other values
    # in this section apply to either monitor.
    enabled: false
    # -- The scrape interval, from `5s` to `2m`. A longer interval delays the alerts, and can make them fire for a brief
    # condition. Above `30s`, rates over one minute have gaps. See "Monitoring" in the Kubernetes guide.
    interval: 5s
    # -- Labels of the monitor. To label the PrometheusRule too, use `commonLabels`.
    additionalLabels: {}
    # -- The Valkey chart's name for `additionalLabels`. The monitor gets both, and `additionalLabels` takes precedence.
    extraLabels: {}
    # -- Relabeling rules for the targets, which run after the chart's own. The alerts need the labels `job`, `instance`,
    # `cluster` and `namespace`.
    relabelings: []
    # -- Relabeling rules for the samples, which run after the chart's own. An alert cannot fire if its metrics are dropped.
    metricRelabelings: []
  # -- The same as `monitoring.alerts` in `vedette.yaml`, such as
  # `{ RedisLowHitRate: off, RedisMemoryHigh: { threshold: 0.8, for: 10m } }`.
  alerts: {}
  # -- The URL of `runbooks/` in your published copy of `docs/`. By default, alerts link to their description in Prometheus.
  runbooks: ""
  # -- The port of the exporters.
  exporterPort: 9121
  # -- The port of the supervisor's metrics.
  supervisorPort: 9120
  image:
    # -- The registry of the exporter image.
    registry: ""
    # -- The exporter image, which must contain a shell.
    repository: oliver006/redis_exporter
    # -- The tag of the exporter image.
    tag: v1.101.1-alpine
    # -- Pins the image, in the form `sha256:HASH`.
    digest: ""
    # -- The pull policy of the exporter image.
    pullPolicy: IfNotPresent
  # -- Requests and limits of each exporter.
  resources:
    requests: { cpu: 10m, memory: 32Mi }
    limits: { cpu: 250m, memory: 64Mi }

podDisruptionBudget:
  # -- Limits evictions to one data node and one Sentinel at a time.
  enabled: true
  # -- `AlwaysAllow` lets a drain evict a pod that is not ready. With `IfHealthyBudget`, such a pod can block the drain.
  unhealthyPodEvictionPolicy: AlwaysAllow

serviceAccount:
  # -- Creates one ServiceAccount each for the nodes, the supervisor and the role labeler.
  create: true
  # -- The name of the supervisor's ServiceAccount. If `create` is false, it is required, and all pods use it.
  name: ""
  # -- Annotations of the supervisor's ServiceAccount.
  annotations: {}

rbac:
  # -- Creates the Roles and RoleBindings of the pods, and the read-only Role NAME-viewer for you to bind.
  create: true

# -- Labels of all objects and pods.
commonLabels: {}
# -- Annotations of all objects.
commonAnnotations: {}
# -- Labels of all pods.
podLabels: {}
# -- Annotations of all pods.
podAnnotations: {}

# -- The security context of all pods. Any non-root user ID works, but the pods need an `fsGroup` to read their Secrets.
# On OpenShift, which assigns the IDs, the chart omits `runAsUser`, `runAsGroup` and `fsGroup`. Choose `runAsUser` before
# the installation, because another user cannot read the existing volumes.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  # Otherwise every pod start would set the group of all data files.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# -- The security context of all containers except `sidecars` and `extraInitContainers`.
containerSecurityContext:
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
  readOnlyRootFilesystem: true

# -- `spread` puts two data nodes, or two Sentinels, on one Kubernetes node only if every other node has one. `hard` never
# does, and `soft` only prefers separate nodes. All prefer separate zones.
podAntiAffinity: spread
# -- The affinity of all pods. If it contains `podAntiAffinity`, that replaces the rules from the value above.
affinity: {}
# -- The node selector of all pods.
nodeSelector: {}
# -- The tolerations of all pods.
tolerations: []
# -- Topology spread constraints of all pods. `labelSelector` defaults to the pods of the same kind.
topologySpreadConstraints: []
# -- The PriorityClass of all pods.
priorityClassName: ""

# -- Additional Kubernetes objects, such as an ExternalSecret. They are not evaluated as templates. Not supported by
# `vedette up`.
extraObjects: []
