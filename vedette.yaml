# yaml-language-server: $schema=schema/vedette.schema.json
# The cluster that `make up` starts, for trying Vedette: a 256 MB LRU cache without a password.
# Edit this file, and run `make up` to apply it. All keys: docs/reference/configuration.md.
# For data that you must keep, start from `vedette init` in another directory instead.

# The data nodes are redis-master and redis-slave-1 to redis-slave-3. A node keeps its name after a failover.
naming: roles

# Every user of this host has full access. Without this line, clients need a generated password; on also adds TLS.
security: off

# The maxmemory of each node: dev (256mb), small (1gb), medium (4gb) or large (16gb).
size: dev
# Evict the least recently used keys when memory is full. Without this line, a full cluster rejects writes.
profile: cache

monitoring:
  # A cache is meant to be full, so it has these alerts only if the file names them.
  alerts: { RedisMemoryHigh: on, RedisMemoryFillingUp: on, RedisEvicting: on }
  # Send alerts to a receiver. See docs/guides/monitoring.md.
  # alertmanager: { webhook: "https://example.com/alerts" }

# The number of replicas, the first port, and any redis.conf directives.
# redis: { replicas: 3, port: 6379, config: { appendfsync: everysec } }
# The number of Sentinels, and the first port.
# sentinel: { count: 3, port: 26379 }

# Run the nodes in containers instead of local processes. See docs/guides/docker.md.
# runtime: docker

# A cache has no backups unless the file schedules them. See docs/guides/backups.md.
# backup: { schedule: "0 2 * * *" }
