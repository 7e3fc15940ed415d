# Runs the Redis cluster mymaster in containers. Start it with `vedette up --runtime docker` or plain `docker compose up -d`.
# It is a 256mb cache that evicts keys (allkeys-lru), without a password.
# This file and config/docker/ are generated from vedette.yaml by `vedette render --runtime docker`.
# Edit vedette.yaml instead of these files. See docs/guides/docker.md for details.

# Settings shared by all node containers. node-start.sh queries the Sentinels for the current master before it
# starts Redis, so a node that was down during a failover rejoins as a replica, no matter how it is started.
x-node: &node
  image: redis:8.12.2
  entrypoint:
    - sh
    - /vedette/node-start.sh
    - /data/vedette
  user: 999:999
  init: true
  restart: unless-stopped
  stop_signal: SIGTERM
  stop_grace_period: 2m
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  logging:
    driver: json-file
    options:
      max-size: 10m
      max-file: "6"

# Environment variables that node-start.sh needs to find the master.
x-redis: &redis
  KIND: redis
  CONF: /data/vedette/redis.conf
  PID_FILE: /tmp/node.pid
  REDIS_SERVER: redis-server
  MASTER_NAME: mymaster
  LOCAL_HOST: 127.0.0.1
  SENTINELS: |
    172.28.0.120 26379
    172.28.0.121 26380
    172.28.0.122 26381
  SENTINEL_COUNT: "3"
  MAJORITY: "2"
  QUORUM: "2"
  REDIS_NODES: |
    redis-master 172.28.0.10 6379
    redis-slave-1 172.28.0.11 6380
    redis-slave-2 172.28.0.12 6381
    redis-slave-3 172.28.0.13 6382
  PRIORITY: "100"
  MIN_REPLICAS: "0"
  MIN_REPLICAS_MAX_LAG: "10"
  FENCE: "1000"
  DATA_DIR: /data
  AOF_DIR: appendonlydir
  AOF_FILE: appendonly.aof
  RDB_FILE: dump.rdb
  REDIS_CLI: redis-cli
  WAIT_FILE: /data/vedette/wait
  HOLD_FILE: /data/vedette/hold
  FORCE_FILE: /data/vedette/force
  RESTART_GRACE: "1"

x-sentinel: &sentinel
  KIND: sentinel
  CONF: /data/vedette/sentinel.conf
  PID_FILE: /tmp/node.pid
  REDIS_SERVER: redis-server
  MASTER_NAME: mymaster
  START_DOWN_AFTER: "5000"

services:
  redis-master:
    <<: *node
    container_name: redis-master
    hostname: redis-master
    networks:
      redis-network:
        ipv4_address: 172.28.0.10
    ports:
      - 127.0.0.1:6379:6379
    environment:
      <<: *redis
      NODE: redis-master
      ADDRESS: 172.28.0.10 6379
      PORT: "6379"
      TEMPLATE: /vedette/redis-master.conf
    volumes:
      - redis-master-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 6379 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    mem_limit: 640mb
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-master

  redis-slave-1:
    <<: *node
    container_name: redis-slave-1
    hostname: redis-slave-1
    networks:
      redis-network:
        ipv4_address: 172.28.0.11
    ports:
      - 127.0.0.1:6380:6380
    environment:
      <<: *redis
      NODE: redis-slave-1
      ADDRESS: 172.28.0.11 6380
      PORT: "6380"
      TEMPLATE: /vedette/redis-slave-1.conf
    volumes:
      - redis-slave-1-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 6380 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    mem_limit: 640mb
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-1

  redis-slave-2:
    <<: *node
    container_name: redis-slave-2
    hostname: redis-slave-2
    networks:
      redis-network:
        ipv4_address: 172.28.0.12
    ports:
      - 127.0.0.1:6381:6381
    environment:
      <<: *redis
      NODE: redis-slave-2
      ADDRESS: 172.28.0.12 6381
      PORT: "6381"
      TEMPLATE: /vedette/redis-slave-2.conf
    volumes:
      - redis-slave-2-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 6381 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    mem_limit: 640mb
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-2

  redis-slave-3:
    <<: *node
    container_name: redis-slave-3
    hostname: redis-slave-3
    networks:
      redis-network:
        ipv4_address: 172.28.0.13
    ports:
      - 127.0.0.1:6382:6382
    environment:
      <<: *redis
      NODE: redis-slave-3
      ADDRESS: 172.28.0.13 6382
      PORT: "6382"
      TEMPLATE: /vedette/redis-slave-3.conf
    volumes:
      - redis-slave-3-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 6382 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    mem_limit: 640mb
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-3

  redis-sentinel-1:
    <<: *node
    container_name: redis-sentinel-1
    hostname: redis-sentinel-1
    networks:
      redis-network:
        ipv4_address: 172.28.0.120
    ports:
      - 127.0.0.1:26379:26379
    environment:
      <<: *sentinel
      NODE: redis-sentinel-1
      TEMPLATE: /vedette/sentinel-1.conf
    volumes:
      - redis-sentinel-1-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 26379 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-1

  redis-sentinel-2:
    <<: *node
    container_name: redis-sentinel-2
    hostname: redis-sentinel-2
    networks:
      redis-network:
        ipv4_address: 172.28.0.121
    ports:
      - 127.0.0.1:26380:26380
    environment:
      <<: *sentinel
      NODE: redis-sentinel-2
      TEMPLATE: /vedette/sentinel-2.conf
    volumes:
      - redis-sentinel-2-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 26380 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-2

  redis-sentinel-3:
    <<: *node
    container_name: redis-sentinel-3
    hostname: redis-sentinel-3
    networks:
      redis-network:
        ipv4_address: 172.28.0.122
    ports:
      - 127.0.0.1:26381:26381
    environment:
      <<: *sentinel
      NODE: redis-sentinel-3
      TEMPLATE: /vedette/sentinel-3.conf
    volumes:
      - redis-sentinel-3-data:/data
      - ./config/docker:/vedette:ro,z
    healthcheck:
      test:
        - CMD-SHELL
        - test "$$(redis-cli -h 127.0.0.1 -p 26381 ping)" = PONG
      interval: 10s
      timeout: 3s
      retries: 2
      start_period: 30s
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-3

  redis-exporter-master:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-master
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-master
    command:
      - -redis.addr=redis://172.28.0.10:6379
      - -web.listen-address=0.0.0.0:9121
      - -connection-timeout=4s
      - -log-format=txt
    ports:
      - 127.0.0.1:9121:9121

  redis-exporter-slave-1:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-slave-1
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-slave-1
    command:
      - -redis.addr=redis://172.28.0.11:6380
      - -web.listen-address=0.0.0.0:9122
      - -connection-timeout=4s
      - -log-format=txt
    ports:
      - 127.0.0.1:9122:9122

  redis-exporter-slave-2:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-slave-2
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-slave-2
    command:
      - -redis.addr=redis://172.28.0.12:6381
      - -web.listen-address=0.0.0.0:9123
      - -connection-timeout=4s
      - -log-format=txt
    ports:
      - 127.0.0.1:9123:9123

  redis-exporter-slave-3:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-slave-3
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-slave-3
    command:
      - -redis.addr=redis://172.28.0.13:6382
      - -web.listen-address=0.0.0.0:9124
      - -connection-timeout=4s
      - -log-format=txt
    ports:
      - 127.0.0.1:9124:9124

  redis-exporter-sentinel-1:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-sentinel-1
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-sentinel-1
    command:
      - -redis.addr=redis://172.28.0.120:26379
      - -config-command=INFO
      - -web.listen-address=0.0.0.0:9125
      - -connection-timeout=4s
      - -log-format=txt
    environment:
      REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS: "true"
    ports:
      - 127.0.0.1:9125:9125

  redis-exporter-sentinel-2:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-sentinel-2
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-sentinel-2
    command:
      - -redis.addr=redis://172.28.0.121:26380
      - -config-command=INFO
      - -web.listen-address=0.0.0.0:9126
      - -connection-timeout=4s
      - -log-format=txt
    environment:
      REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS: "true"
    ports:
      - 127.0.0.1:9126:9126

  redis-exporter-sentinel-3:
    image: oliver006/redis_exporter:v1.101.1-alpine
    container_name: redis-exporter-sentinel-3
    user: 999:999
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-exporter-sentinel-3
    command:
      - -redis.addr=redis://172.28.0.122:26381
      - -config-command=INFO
      - -web.listen-address=0.0.0.0:9127
      - -connection-timeout=4s
      - -log-format=txt
    environment:
      REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS: "true"
    ports:
      - 127.0.0.1:9127:9127

  redis-prometheus:
    image: prom/prometheus:v3.17.0
    container_name: redis-prometheus
    user: 65534:65534
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-prometheus
    command:
      - --config.file=/etc/vedette/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
      - --storage.tsdb.retention.size=1073741824B
      - --web.user-assets=/etc/vedette/docs
      - --query.lookback-delta=15s
      - --web.listen-address=0.0.0.0:9092
      - --log.level=warn
    ports:
      - 127.0.0.1:9092:9092
    volumes:
      - ./config/docker/prometheus:/etc/vedette:ro,z
      - redis-prometheus-data:/prometheus

  redis-grafana:
    image: grafana/grafana:13.4.1
    container_name: redis-grafana
    user: "472:0"
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-grafana
    entrypoint:
      - sh
      - -c
      - file=/run/secrets/grafana_password; if [ ! -s "$$file" ]; then file=/var/lib/grafana/admin-password; [ -s "$$file" ] || (umask 077; head -c 18 /dev/urandom | base64 >"$$file"); fi; if [ -f /var/lib/grafana/grafana.db ]; then read -r password <"$$file"; printf '%s\n' "$$password" | grafana cli --homepath=/usr/share/grafana --config=/etc/vedette/grafana.ini admin reset-admin-password --password-from-stdin || exit; fi; export GF_SECURITY_ADMIN_PASSWORD__FILE="$$file"; exec /run.sh
    environment:
      GF_PATHS_CONFIG: /etc/vedette/grafana.ini
      GF_PATHS_PROVISIONING: /etc/vedette/provisioning
    ports:
      - 127.0.0.1:3001:3001
    volumes:
      - ./config/docker/grafana:/etc/vedette:ro,z
      - redis-grafana-data:/var/lib/grafana
      - ./config/grafana/dashboards:/etc/vedette-dashboards:ro,z

  # Optional; started only by `docker compose --profile supervisor up -d`. Monitors the cluster, records its
  # history and corrects configuration drift. It has no access to the Docker socket, so it does not speed up failovers.
  supervisor:
    profiles:
      - supervisor
    image: vedette-supervisor:local
    container_name: redis-supervisor
    user: 1000:1000
    init: true
    restart: unless-stopped
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    networks:
      - redis-network
    volumes:
      - supervisor-state:/state
      - ./vedette.yaml:/cluster/vedette.yaml:ro,z
    logging:
      driver: json-file
      options:
        max-size: 10m
        max-file: "6"
    labels:
      io.vedette.cluster: mymaster

# Each container has a fixed IP address and listens on its published port, so the addresses that Sentinel reports
# work both in the containers and on this host. Host names are not used: Docker does not resolve the name of a
# stopped container.
networks:
  redis-network:
    name: redis-network
    ipam:
      config:
        - subnet: 172.28.0.0/24
          ip_range: 172.28.0.224/27
    labels:
      io.vedette.cluster: mymaster

# Data, and the working copies of the configuration files that Redis and Sentinel rewrite.
volumes:
  redis-master-data:
    name: redis-master-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-master
  redis-slave-1-data:
    name: redis-slave-1-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-1
  redis-slave-2-data:
    name: redis-slave-2-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-2
  redis-slave-3-data:
    name: redis-slave-3-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-slave-3
  redis-sentinel-1-data:
    name: redis-sentinel-1-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-1
  redis-sentinel-2-data:
    name: redis-sentinel-2-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-2
  redis-sentinel-3-data:
    name: redis-sentinel-3-data
    labels:
      io.vedette.cluster: mymaster
      io.vedette.node: redis-sentinel-3
  redis-prometheus-data:
    name: redis-prometheus-data
    labels:
      io.vedette.cluster: mymaster
  redis-grafana-data:
    name: redis-grafana-data
    labels:
      io.vedette.cluster: mymaster
  supervisor-state:
    name: redis-supervisor-data
    labels:
      io.vedette.cluster: mymaster
