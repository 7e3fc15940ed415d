# yaml-language-server: $schema=schema/vedette.schema.json
# The configuration of one Redis cluster. Uncomment or add keys, and run `vedette up` to apply them.
# All keys: docs/reference/configuration.md. The JSON Schema for editors: schema/vedette.schema.json. Both are
# installed with Vedette. `vedette config show` lists the effective values.

# The data nodes' names: redis-1, redis-2 (numbered), or redis-master, redis-slave-1 (roles). A node keeps its name
# after a failover. Choose this before the first start.
naming: roles

# The cluster's name, for which clients ask the Sentinels. Choose this before the first start.
# name: mymaster

# ACL users and TLS, with generated passwords and certificates. See docs/guides/security.md.
# security: on

# The maxmemory of each node: dev (256mb, the default), small (1gb), medium (4gb) or large (16gb).
# size: small
# Never evict keys. By default, the cluster is a cache.
# profile: store

# The number of replicas, the first port, and any redis.conf directives.
# redis: { replicas: 3, port: 6379, config: { appendfsync: everysec } }
# The number of Sentinels, and the first port.
# sentinel: { count: 3, port: 26379 }

# Run the nodes in containers instead of local processes. See docs/guides/docker.md.
# runtime: docker

# Create a backup every night. See docs/guides/backups.md.
# backup: { schedule: "0 2 * * *" }

# Send alerts to a receiver. See docs/guides/monitoring.md.
# monitoring: { alertmanager: { webhook: "https://example.com/alerts" } }
