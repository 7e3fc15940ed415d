# yaml-language-server: $schema=schema/vedette.schema.json
# The settings of this Redis cluster. Every key is optional; what stands here is the default.
# Check it with `vedette validate`, see every effective value and its origin with `vedette config show`.
# Durations have a unit (500ms, 5s, 2m); sizes are read as Redis reads them (1k = 1000, 1kb = 1024).

# The cluster's name, and the master's name that clients ask the Sentinels for.
name: mymaster
# Names are addresses, and stay when roles move: redis-slave-1 may be master. `numbered` calls nodes redis-1, redis-2 and so on.
# It is for a cluster that was never started: its data lies under the names.
naming: roles

# Where nodes run: local, as processes of this machine, docker, in its containers, or kubernetes, as pods on many.
# What a cluster was started with counts until `vedette clean`.
runtime: local
# Where redis-server and redis-cli are that nodes run as processes, if not on PATH. `vedette upgrade --to` writes it.
# binaries: /opt/redis-8/bin

# With true, drills and other commands that hurt ask for the name to be typed.
production: false

failover:
  # How soon Sentinel finds a master that is silent (it hangs, its host is gone).
  #   standard     after 5s, with Sentinel's own timers
  #   fast         after 1s: sets downAfter, failoverTimeout, parallelSyncs and periods of sentinel (below), unless given
  detection: standard
  # When the master's process has ended, ask Sentinel for a failover at once instead of waiting for downAfter, and tell
  # the other Sentinels of the decision at once. A hang or a dead host stays a matter of downAfter.
  onCrash: on
  # Carries what a Sentinel has decided to the others at once, also when it failed over by itself.
  propagate: on

# What a write that was acknowledged survives: docs/failover.md has what each costs and loses, measured.
#   async      as Redis does it: a master that dies may take its last writes with it
#   fenced     a master that is cut off refuses writes after at most 4 s, so that it loses no more than those
#   confirmed  for clients that ask with WAIT: what they call written is on a majority of the nodes
durability: async

# Data, logs and working copies of configuration files go to stateDir/NAME. Paths start from this file.
stateDir: .vedette

# How backups are made and kept: docs/backups.md.
backup:
  # The directory that stores backups.
  dir: backups
  # A bucket in place of dir. Credentials come from the environment or an AWS profile, never from this file.
  # s3:
  #   url: s3://my-backups/redis
  #   endpoint: https://storage.example.com # of a server other than Amazon's
  #   region: eu-central-1
  # gzip, or none where the disk is large and the processor is busy.
  compression: gzip
  # With recipients of age (https://age-encryption.org) only the owners of their keys can open backups.
  # recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]
  # The keys, where backups are to be verified and restored. Keep a copy elsewhere: without them nobody opens a backup.
  # identityFile: ./backup-identity
  # The newest of each of the last so many hours, days, weeks and months stays: vedette backup prune.
  keep: { hourly: 24, daily: 7, weekly: 4, monthly: 12 }
  # When Vedette's supervisor makes one and lets old ones go, as cron has it; never, unless set.
  # schedule: "0 2 * * *"
  # When it drills a restore in a throw-away copy of the cluster (vedette drill restore --sandbox).
  # drill: "0 3 1 * *"
  # timeZone: Europe/Berlin
  # Up to so much later, so that many clusters do not begin at the same moment.
  jitter: 1m
  # Archive append-only files as they grow, so that vedette restore --to-time goes back to any second.
  pointInTime: false
  archiveInterval: 1m
  archiveRetention: 7d

# What the cluster is for; one name or a list of those that go together.
#   cache        evicts least recently used keys when memory is full
#   store        never evicts, and refuses writes that no replica would receive
#   read-heavy   frees memory in the background
#   write-heavy  rewrites the append-only file less often, lets replicas fall further behind
# profile: store

# Memory of each node: dev 256mb, small 1gb, medium 4gb, large 16gb. The larger ones also keep more for
# replicas that were away for a while. Leave as much again free for copies made while saving.
# size: dev

# Addresses every node listens on. Anything but loopback needs `security: on`, or a password.
bind: 127.0.0.1

# The address under which peers, Sentinels and clients reach the nodes, if it is not the first of bind.
# announce: 10.0.0.5

# Who may come in, and how: docs/security.md. `security: on` is `auth: acl` and `tls: on`, and all that they need is made:
# users, passwords and certificates. To set more than that, write the keys below in place of the word.
security:
  # off, which is right on a loopback address alone: whoever reaches a node may do everything. Or password: clients,
  # replicas and Sentinels give the same one. Or acl: the application, replicas, Sentinels, exporters and Vedette each
  # have a user of their own, which may do no more than it needs. Passwords are generated, unless one of these three has
  # the application's (with password: the only) one.
  # auth: acl
  # passwordFile: ./secret
  # passwordEnv: REDIS_PASSWORD
  # passwordCommand: pass show redis

  # With auth: acl, what the application may do: everything with data, nothing with the server (+@default; add to it, such
  # as +sort).
  # application:
  #   name: app
  #   keys: ["*"]
  #   channels: ["[^_]*", "_[^_]*", "__key*"]
  #   commands: ["+@default"]

  # Everything speaks TLS on the same ports, and nothing speaks plain text. Certificates are made, unless you name yours;
  # clients need not show one (optional), must (required), or are not asked (off, as with yours).
  # tls: on
  # clientCertificates: optional
  # certificates: { ca: ./ca.crt, cert: ./redis.crt, key: ./redis.key }

supervisor:
  # A node that ends unexpectedly is restarted. After so many restarts within the window it is told as an error,
  # and tried less and less often until it has been up for the window.
  restarts: 5
  window: 60s
  # When the application overloads the cluster, the supervisor raises a finding and an alert. With on, it may also revoke the
  # application's scripting permission, flush scripts, close its connections and block it temporarily: docs/security.md.
  restrictApplication: off

logs:
  maxSize: 10mb
  keep: 5

# Writes that a master had taken and its successor never got are kept for `vedette lost-writes`: so much, for so long.
lostWrites:
  maxSize: 1gb
  keep: 30d

# The limits for a drill: the longest time without an acknowledged write, and acknowledged writes lost.
slo:
  writeGap: 10s
  lostWrites: 0

# One address that always takes writes, for clients that do not ask Sentinels: docs/proxy.md. It is HAProxy, which is
# started beside the nodes; off, unless this is here. `proxy: on` takes these ports.
# proxy:
#   # Anything but loopback needs security.auth.
#   bind: 127.0.0.1
#   # Leads to the master, or nowhere.
#   writePort: 6400
#   # Leads to replicas that follow their master, or off.
#   readPort: 6401
#   # HAProxy's own page, on 127.0.0.1; off unless it has a port.
#   statsPort: 6402
#   # Between two checks of a node or a Sentinel.
#   checkInterval: 500ms

# A page for the browser that shows how the cluster is: docs/console.md. `console: off` leaves it out.
console:
  # An address other than loopback requires `security: on`. With authentication on, the console requires a login on every address.
  bind: 127.0.0.1
  port: 6500

# What watches the cluster: docs/monitoring.md. All of it listens on 127.0.0.1. `monitoring: off` leaves it out; so
# do `prometheus: off` and `grafana: off` for these alone.
monitoring:
  exporters:
    # The first one's; there is one for each Redis node and then one for each Sentinel.
    port: 9121
  supervisor:
    # Where the supervisor tells its own figures.
    port: 9120
  prometheus:
    port: 9092
    scrapeInterval: 15s
    # Older figures go; so do the oldest ones beyond the size.
    retention: 15d
    maxSize: 1gb
  grafana:
    port: 3001
    # A file with the administrator's password; by default one is generated.
    # passwordFile: ./grafana-password
  # Tells people; off unless it has somebody to tell.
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
  # Each alert may be switched off, or have another patience or threshold.
  alerts:
    # RedisMemoryHigh:
    #   for: 10m
    #   threshold: 0.8
  # Multiplies every span of time in the rules: 0.05 has alerts fire at once, to try them out.
  timeScale: 1
  # Where the pages are that alerts link to, before /AlertName.md: where you publish docs/runbooks, or pages of your own.
  runbooks: docs/runbooks

# Container images, for runtime: docker and runtime: kubernetes.
# images:
#   # Of Redis nodes and Sentinels; the default follows from docker.engine. Only a fixed tag is taken.
#   redis: redis:7.4.12
#   # Of the proxy, and of what watches them: docs/monitoring.md tells what was tried.
#   proxy: haproxy:2.8.31
#   exporter: oliver006/redis_exporter:v1.67.0-alpine
#   prometheus: prom/prometheus:v3.1.0
#   alertmanager: prom/alertmanager:v0.28.1
#   grafana: grafana/grafana:11.4.8

# Limits of each Redis container, for runtime: docker and runtime: kubernetes (unless kubernetes.resources is set).
# resources:
#   # By default the memory is twice maxmemory and 128mb, for what a save copies.
#   memory: 640mb
#   cpus: 2

# How nodes run in containers (runtime: docker): docs/docker.md.
docker:
  # A network of their own with an address each (bridge), or the machine's (host; Linux only).
  network: bridge
  # Of that network, a /24: nodes have .10 and up, Sentinels .120 and up.
  subnet: 172.28.0.0/24
  # Whose server the image has: redis or valkey.
  engine: redis

# On which Kubernetes nodes run, and with what disks (runtime: kubernetes): docs/kubernetes.md.
kubernetes:
  # Of kubectl; by default its current context, and the namespace of that.
  # context: production
  # namespace: data
  # storageClass: fast-ssd # of all disks; by default Kubernetes' own
  storage: 8Gi # of each data node
  supervisorStorage: 8Gi # of Vedette's own pod, where backups are made and kept
  # With the Node.js that Vedette runs on; and one with Vedette in it, else its program comes with the cluster's objects.
  # image: node:24.22.3-bookworm-slim
  # vedetteImage: registry.example/vedette:1
  # Secrets of yours: the passwords, the certificate, and variables for Vedette's own pod, such as a bucket's credentials.
  # usersSecret: redis-users
  # tlsSecret: redis-tls
  # environmentSecret: backup-credentials
  # resources: { requests: { cpu: 500m, memory: 1Gi }, limits: { memory: 2Gi } } # of data nodes; else they follow from maxmemory
  # With on, only pods with the label NAME-client (true) reach the nodes. Below is what all objects and all pods have besides.
  networkPolicy: off
  # labels: { team: shop }
  # pods: { nodeSelector: { disk: fast }, tolerations: [{ key: redis, operator: Exists }], imagePullSecrets: [{ name: registry }] }

redis:
  # Beside the initial master. Who is master later is up to the Sentinels.
  replicas: 3
  # The initial master's port; replicas take the next ones.
  port: 6379
  # Each node's data goes to dataDir/NODE; the default is in stateDir.
  # dataDir: /var/lib/vedette
  # Any redis.conf directive, for all nodes. A list gives one several times: save: [3600 1, 300 100].
  config:
    # maxmemory: 256mb
    # maxmemory-policy: allkeys-lru
    # appendfsync: everysec
    # repl-backlog-size: 64mb
  # The same for one node, named redis-master or redis-slave-1 to redis-slave-3.
  nodes:
    # redis-slave-2:
    #   port: 6390
    #   bind: 127.0.0.1
    #   announce: 10.0.0.5
    #   dataDir: /mnt/disk2/redis
    #   config:
    #     replica-priority: 50

sentinel:
  count: 3
  # The first Sentinel's port; the others take the next ones.
  port: 26379
  # Sentinels that must find the master down before a failover starts; the default is a majority of count.
  # quorum: 2
  # Silence after which a Sentinel takes a node for down: at least its ping period and 200ms more. Below 1500ms it is
  # lowered once the Sentinel runs with its periods: on disk stands 1500ms, for it starts with its own.
  # downAfter: 5s
  # A limit of each phase of a failover; after a failed attempt twice this passes before the next.
  # failoverTimeout: 10s
  # Replicas that follow a new master at the same time.
  # parallelSyncs: 1
  # Sentinel's own timers; it forgets them when it stops, so they are set again after each start.
  periods:
    # ping: 1s
    # info: 10s
    # ask: 1s
    # publish: 2s
    # tilt: 30s
  # Any sentinel.conf directive; those about the master without its name.
  config:
    # notification-script: /usr/local/bin/page-someone
  # One Sentinel, named redis-sentinel-1 to redis-sentinel-3: port, bind, announce, config.
  nodes:
    # redis-sentinel-1:
    #   port: 26400
