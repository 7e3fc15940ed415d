import { AUX_SERVICE_IMAGES, ENGINE_IMAGES } from "./settings/default-images.ts";

/**
 * Returns the configuration file that `vedette init` writes, with every key, its default and a description.
 *
 * Derived values (`quorum` from `count`, `maxmemory` from `size`) are commented out, so that they follow
 * changes to the settings they depend on.
 *
 * @param schemaPath path of the JSON Schema for editors, relative to the configuration file
 * @param secure whether to write `security: on`, which is not the default
 */
export function renderConfigTemplate(schemaPath: string | null = null, secure = false): string {
  const template = secure ? CONFIG_TEMPLATE.replace(/^security:$/m, "security: on") : CONFIG_TEMPLATE;
  return renderSchemaComment(schemaPath) + template;
}

/** Returns the configuration file that `vedette init --runtime hosts` writes. */
export function renderHostsConfigTemplate(schemaPath: string | null): string {
  return renderSchemaComment(schemaPath) + HOSTS_TEMPLATE;
}

function renderSchemaComment(schemaPath: string | null): string {
  return schemaPath === null ? "" : `# yaml-language-server: $schema=${schemaPath}\n`;
}

const HOSTS_TEMPLATE = `# Vedette configuration for a Redis cluster on Linux hosts. See docs/guides/hosts.md, and
# docs/reference/configuration.md for all keys. Authentication and TLS are on.

# The name of the cluster. It is also the master name that clients use to query the Sentinels.
name: mymaster

# The SSH destinations of at least three hosts. Each runs one Sentinel and one data node. An entry can also be a
# mapping, such as { ssh: admin@203.0.113.7, name: c, address: 10.0.0.7, zone: eu-west-1c, witness: true }.
hosts:
  - redis-a.example.com
  - redis-b.example.com
  - redis-c.example.com
# The SSH configuration file for reaching the hosts. By default, ssh reads ~/.ssh/config.
# sshConfig: ssh_config

# The maxmemory of each node: 256mb (dev), 1gb (small), 4gb (medium) or 16gb (large).
size: dev
# Never evict keys. Omit this for a cache.
# profile: store
`;

const CONFIG_TEMPLATE = `# Vedette configuration for one Redis cluster: a master, its replicas and the Sentinels.
#
# Every key is optional. The values in this file are the defaults; commented-out keys are examples.
# Run \`vedette validate\` to check the file, and \`vedette config show\` to list every effective value and
# its origin.
#
# Durations need a unit (500ms, 5s, 2m). Sizes use the units of redis.conf (1k = 1000 bytes, 1kb = 1024 bytes).
# Relative paths are resolved from the directory of this file.

# The name of the cluster. It is also the master name that clients use to query the Sentinels.
name: mymaster
# How data nodes are named. A node keeps its name after a failover, so redis-slave-1 can become the master.
#   roles     redis-master, redis-slave-1, redis-slave-2, ...
#   numbered  redis-1, redis-2, redis-3, ...
# Choose this before the first start, because each node's data is stored under its name.
naming: roles

# Where the nodes run. Once started, a cluster keeps its runtime until you run \`vedette clean\`.
#   local       processes on this host
#   docker      Docker containers on this host
#   kubernetes  pods in a Kubernetes cluster
#   hosts       systemd units on the Linux hosts listed in \`hosts\`
runtime: local
# The Debian or Ubuntu hosts for the hosts runtime. Each runs one Sentinel and, unless it is a witness, one data
# node. See docs/guides/hosts.md.
# hosts: [redis-a.example.com, redis-b.example.com, { ssh: admin@10.0.3.5, name: c, witness: true }]
# The SSH configuration file for reaching the hosts. By default, ssh reads ~/.ssh/config.
# sshConfig: ssh_config
# The port on which each host's agent accepts requests from the other hosts. The default is redis.port + 10000.
# agentPort: 16379
# The directory that contains redis-server and redis-cli, for the local runtime. By default, they are looked
# up on PATH. \`vedette upgrade --target\` sets this key.
# binaries: /opt/redis-8/bin

# Set to true on a production cluster. Failure drills then require you to type the cluster name to confirm.
production: false

failover:
  # How quickly Sentinel detects an unreachable master, such as a hung process or a failed host.
  #   standard  after 5s, with Sentinel's built-in timers
  #   fast      after 1s; changes the defaults of downAfter, failoverTimeout, parallelSyncs and periods in
  #             the sentinel section below
  detection: standard
  # When the master process exits, request a Sentinel failover immediately instead of waiting for
  # sentinel.downAfter. Detecting a hung process or a failed host still takes sentinel.downAfter.
  onCrash: on
  # Send a Sentinel's failover decision to the other Sentinels immediately, whether Vedette requested the
  # failover or Sentinel started it.
  propagate: on

# How well acknowledged writes are protected. See docs/concepts/durability.md for the measured cost and data loss.
#   async      standard Redis replication; the most recent writes can be lost when the master fails
#   fenced     a master that cannot reach any replica rejects writes after at most 4s, which limits the data
#              loss in a network partition
#   confirmed  for clients that use WAIT; a confirmed write is stored on a majority of the nodes
durability: async

# The state directory. Data, logs and generated configuration files are stored in stateDir/NAME, where NAME is
# the cluster name.
stateDir: .vedette

# Backups and their retention. See docs/guides/backups.md.
backup:
  # The directory in which backups are stored.
  dir: backups
  # Store backups in an S3 bucket instead of dir. Credentials are read from the environment or an AWS profile,
  # never from this file.
  # s3:
  #   url: s3://my-backups/redis
  #   endpoint: https://storage.example.com # only for S3-compatible storage other than Amazon S3
  #   region: eu-central-1
  # Either gzip or none. Use none to save CPU time if you have enough disk space.
  compression: gzip
  # Encrypt backups for these age public keys (https://age-encryption.org). Only a matching private key can
  # decrypt them.
  # recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  # The file with the age private keys, which are needed to verify and restore encrypted backups. Keep a copy
  # in another location: without the keys, the backups cannot be restored.
  # identityFile: ./backup-identity
  # The retention policy for \`vedette backup prune\`. It keeps the newest backup of each of the last N hours,
  # days, weeks and months.
  keep: { hourly: 24, daily: 7, weekly: 4, monthly: 12 }
  # A cron schedule on which the supervisor (Vedette's background process) creates a backup and prunes old
  # ones. By default, no backups are scheduled.
  # schedule: "0 2 * * *"
  # A cron schedule on which the supervisor tests a restore in a temporary copy of the cluster
  # (\`vedette drill restore --sandbox\`).
  # drill: "0 3 1 * *"
  # The time zone of both schedules. The default is the host's time zone.
  # timeZone: Europe/Berlin
  # The maximum delay added to a scheduled run, so that many clusters do not start at the same time.
  jitter: 1m
  # Point-in-time recovery. If true, the append-only files are archived continuously, so that
  # \`vedette restore --to-time\` can restore the data as of any second.
  pointInTime: false
  # How often new writes are archived, and how long the archive keeps them.
  archiveInterval: 1m
  archiveRetention: 7d

# Redis tuning for your workload. Set one profile, or a list of compatible profiles.
#   cache        evict the least recently used keys when memory is full
#   store        never evict keys, and reject writes when no replica is connected
#   read-heavy   free memory in the background
#   write-heavy  rewrite the append-only file less often, and tolerate more replication lag
# profile: store

# The maxmemory of each node: dev (256mb), small (1gb), medium (4gb) or large (16gb). The medium and large sizes
# also increase the replication backlog and buffers. Keep the same amount of memory free for copy-on-write
# during saves.
# size: dev

# The addresses that every node listens on. A non-loopback address requires \`security: on\` or a password.
bind: 127.0.0.1

# The address that other nodes, Sentinels and clients use to reach the nodes. The default is the first address
# in bind.
# announce: 10.0.0.5

# Authentication and TLS. See docs/guides/security.md.
# \`security: on\` is short for \`auth: acl\` and \`tls: on\`; Vedette generates the users, passwords and
# certificates. For more control, set the keys below instead of using the short form.
security:
  # The authentication mode.
  #   off       no authentication (default); any client has full access, so use it only on loopback
  #   password  clients, replicas and Sentinels share one password
  #   acl       the application, replicas, Sentinels, exporters and Vedette each have their own ACL user
  #             with minimal permissions
  # auth: acl

  # Passwords are generated by default. To provide the application's password (or the shared password, with
  # \`auth: password\`), set one of these three keys.
  # passwordFile: ./secret
  # passwordEnv: REDIS_PASSWORD
  # passwordCommand: pass show redis

  # The application's ACL user, for \`auth: acl\`. The rule +@default allows data commands and denies
  # administrative commands. Add more rules if needed, such as +sort.
  # application:
  #   name: app
  #   keys: ["*"]
  #   channels: ["[^_]*", "_[^_]*", "__key*"]
  #   commands: ["+@default"]

  # Use TLS on all node and Sentinel ports, and disable plaintext connections. Port numbers do not change.
  # tls: on
  # Whether clients must present a certificate: optional, required or off. The default is optional, or off if
  # you provide your own certificates.
  # clientCertificates: optional
  # Your own CA, certificate and private key. By default, Vedette generates them.
  # certificates: { ca: ./ca.crt, cert: ./redis.crt, key: ./redis.key }

# The supervisor is Vedette's background process. It monitors the nodes and restarts those that exit
# unexpectedly.
supervisor:
  # After this many restarts within the window, a node is reported as crash-looping. The supervisor then
  # restarts it with increasing delays, until the node stays up for a full window.
  restarts: 5
  window: 60s

# Log files. See docs/guides/logs.md.
logs:
  # The format (text or json) of the supervisor's and the console's logs.
  format: text
  # To let a log shipper read the logs, store them outside the state directory and give them the shipper's group.
  # dir: /var/log/vedette/mymaster
  # group: adm
  # Each log is rotated at maxSize, and keep is the number of rotated files to retain.
  maxSize: 10mb
  keep: 5

# In a failover, writes that the old master accepted but the new master never received are saved for
# \`vedette lost-writes\`. These keys limit their size per failover and how long they are kept.
lostWrites:
  maxSize: 1gb
  keep: 30d

# The limits that a failure drill must meet to pass.
slo:
  # The longest allowed time without an acknowledged write.
  writeGap: 10s
  # The number of acknowledged writes that may be lost.
  lostWrites: 0

# An HAProxy instance that gives clients without Sentinel support a fixed address for the current master. It is
# disabled by default. \`proxy: on\` enables it with the default ports. See docs/guides/proxy.md.
# proxy:
#   # The addresses to listen on. A non-loopback address requires security.auth.
#   bind: 127.0.0.1
#   # Forwards to the current master, and to no node while there is no master.
#   writePort: 6400
#   # Forwards to replicas that are connected to the master. Set to off to disable.
#   readPort: 6401
#   # The interval between health checks of each node and Sentinel.
#   checkInterval: 500ms
#   # Only with hosts: an unused address that keepalived assigns to a host with a working proxy.
#   virtualIp: 10.0.0.100

# The web console, which shows the cluster status. \`console: off\` disables it. See docs/guides/console.md.
console:
  # A non-loopback address requires \`security: on\`. If authentication is enabled, the console requires a login
  # even on loopback.
  bind: 127.0.0.1
  port: 6500

# The monitoring services, which all listen on 127.0.0.1. \`monitoring: off\` disables all of them;
# \`prometheus: off\` and \`grafana: off\` disable one service. See docs/guides/monitoring.md.
monitoring:
  exporters:
    # The port of the first exporter. Each data node, then each Sentinel, has an exporter on consecutive ports.
    port: 9121
  supervisor:
    # The port of the supervisor's metrics endpoint.
    port: 9120
  # Also serve the supervisor's and the exporters' metrics on this address, for a Prometheus on another host.
  # Requires authentication, and each request needs a bearer token.
  # metricsBind: 0.0.0.0
  prometheus:
    port: 9092
    scrapeInterval: 5s
    # Metrics are deleted after the retention time, or oldest first when they exceed maxSize.
    retention: 15d
    maxSize: 1gb
  grafana:
    port: 3001
    # A file that contains the Grafana admin password. By default, a password is generated.
    # passwordFile: ./grafana-password
  # Sends alert notifications. Disabled by default; it needs at least one webhook, email or Slack receiver.
  # alertmanager:
  #   port: 9093
  #   webhook: https://example.com/alerts
  #   webhookFile: ./webhook-url
  #   email:
  #     to: ops@example.com
  #     from: redis@example.com
  #     smarthost: mail.example.com:587
  #     username: redis
  #     passwordFile: ./smtp-password
  #   slack:
  #     channel: '#redis'
  #     urlFile: ./slack-url
  # Per-alert overrides. Set an alert to off, or change its threshold or its \`for\` duration (how long the
  # condition must hold before the alert fires).
  alerts:
    # RedisMemoryHigh:
    #   for: 10m
    #   threshold: 0.8
  # Multiplies every duration in the alert rules. To test alerts, use 0.05, so that they fire within seconds.
  timeScale: 1
  # The base URL at which you publish docs/runbooks or your own runbooks. Each alert links to AlertName.md under
  # it. By default, Prometheus serves the runbooks on this host.
  # runbooks: https://wiki.example.com/redis

# Container images for the docker and kubernetes runtimes. Each image must have a fixed tag.
# images:
#   # The image for data nodes and Sentinels. The default depends on docker.engine.
#   redis: ${ENGINE_IMAGES.redis}
#   # The images for the proxy and the monitoring services. See docs/reference/supported-versions.md.
#   proxy: ${AUX_SERVICE_IMAGES.proxy}
#   exporter: ${AUX_SERVICE_IMAGES.exporter}
#   prometheus: ${AUX_SERVICE_IMAGES.prometheus}
#   alertmanager: ${AUX_SERVICE_IMAGES.alertmanager}
#   grafana: ${AUX_SERVICE_IMAGES.grafana}

# Resource limits of each Redis container, for the docker and kubernetes runtimes. On Kubernetes,
# kubernetes.resources takes precedence.
# resources:
#   # The default memory limit is twice maxmemory plus 128mb, to allow for copy-on-write during saves.
#   memory: 640mb
#   cpus: 2

# Settings for the docker runtime. See docs/guides/docker.md.
docker:
  # The network mode.
  #   bridge  a dedicated Docker network in which each node has its own IP address
  #   host    the host's network (Linux only)
  network: bridge
  # The subnet of the bridge network, from /16 to /24. Data node addresses start at .10, and Sentinel addresses
  # at .120.
  subnet: 172.28.0.0/24
  # The server that the image contains, either redis or valkey.
  engine: redis

# Settings for the kubernetes runtime. See docs/guides/kubernetes.md.
kubernetes:
  # The kubectl context and namespace. The defaults are the current context and its namespace.
  # context: production
  # namespace: data
  # When this is off, pods use ephemeral volumes, and the data is lost if all data pods are deleted.
  persistence: on
  # The StorageClass of all volumes. By default, the Kubernetes default StorageClass is used.
  # storageClass: fast-ssd
  # The volume size of each data node.
  storage: 8Gi
  # The volume size of the supervisor pod, where backups are created and stored.
  supervisorStorage: 8Gi
  # The Vedette image. Required, because no image is published yet: build it with \`docker build\` in a clone.
  # vedetteImage: registry.example/vedette:0.1.0
  # Existing Secrets with the passwords, the TLS certificate, and environment variables for the supervisor pod
  # (such as S3 credentials).
  # usersSecret: redis-users
  # tlsSecret: redis-tls
  # environmentSecret: backup-credentials
  # Requests and limits of each data node. By default, they are derived from maxmemory.
  # resources: { requests: { cpu: 500m, memory: 1Gi }, limits: { memory: 2Gi } }
  # When this is on, only pods with the label NAME-client=true can connect to the nodes. NAME is the cluster name.
  networkPolicy: off
  # Additional labels for all objects.
  # labels: { team: shop }
  # Additional values for the Helm chart, which chart/README.md lists.
  # values: { nodeSelector: { disk: fast }, podAntiAffinity: hard, imagePullSecrets: [registry] }
  # Only the Helm chart sets this key, so that advice refers to its release instead of this file.
  # helmRelease: cache

# The data nodes (the master and its replicas).
redis:
  # The number of replicas, not counting the master. After the first start, Sentinel decides which node is master.
  replicas: 3
  # The port of the initial master. The replicas use the following ports.
  port: 6379
  # Store each node's data in dataDir/NODE. By default, the data is stored in the state directory.
  # dataDir: /var/lib/vedette
  # Any redis.conf directives, applied to all data nodes. To repeat a directive, use a list, as in
  # \`save: [3600 1, 300 100]\`.
  config:
    # maxmemory: 256mb
    # maxmemory-policy: allkeys-lru
    # appendfsync: everysec
    # repl-backlog-size: 64mb
  # Overrides for individual data nodes, by name (redis-master, or redis-slave-1 to redis-slave-3).
  nodes:
    # redis-slave-2:
    #   port: 6390
    #   bind: 127.0.0.1
    #   announce: 10.0.0.5
    #   dataDir: /mnt/disk2/redis
    #   config:
    #     replica-priority: 50

# The Sentinels, which monitor the master and perform failovers.
sentinel:
  # The number of Sentinels.
  count: 3
  # The port of the first Sentinel. The others use the following ports.
  port: 26379
  # The number of Sentinels that must agree that the master is down before a failover starts. The default is a
  # majority of count.
  # quorum: 2
  # How long a node must be unreachable before a Sentinel considers it down (down-after-milliseconds). The
  # minimum is periods.ping plus 200ms. A Sentinel always starts with its built-in periods, so it starts with at
  # least 1500ms; Vedette applies a lower value after it has set the periods.
  # downAfter: 5s
  # The timeout of each failover phase. A failed failover is retried after twice this time.
  # failoverTimeout: 10s
  # The number of replicas that are reconfigured for a new master at the same time.
  # parallelSyncs: 1
  # Sentinel's internal timers. Sentinel does not persist them, so Vedette sets them again after each start.
  periods:
    # ping: 1s
    # info: 10s
    # ask: 1s
    # publish: 2s
    # tilt: 30s
  # Any sentinel.conf directives, applied to all Sentinels. Omit the "sentinel" prefix and the master name.
  config:
    # notification-script: /usr/local/bin/page-someone
  # Overrides for individual Sentinels, by name (redis-sentinel-1 to redis-sentinel-3). The supported keys are
  # port, bind, announce and config.
  nodes:
    # redis-sentinel-1:
    #   port: 26400
`;
