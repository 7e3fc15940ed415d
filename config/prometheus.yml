# Generated from vedette.yaml. Edit that file instead of this one. See docs/guides/monitoring.md for details.

global:
  scrape_interval: 5s
  scrape_timeout: 5s
  evaluation_interval: 5s
rule_files:
  - rules.yml
scrape_configs:
  - job_name: redis
    static_configs:
      - targets:
          - 127.0.0.1:9121
        labels:
          instance: redis-master
      - targets:
          - 127.0.0.1:9122
        labels:
          instance: redis-slave-1
      - targets:
          - 127.0.0.1:9123
        labels:
          instance: redis-slave-2
      - targets:
          - 127.0.0.1:9124
        labels:
          instance: redis-slave-3
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
    metric_relabel_configs:
      - source_labels:
          - slave_ip
          - slave_port
        regex: 127\.0\.0\.1;6379
        target_label: replica
        replacement: redis-master
      - source_labels:
          - slave_ip
          - slave_port
        regex: 127\.0\.0\.1;6380
        target_label: replica
        replacement: redis-slave-1
      - source_labels:
          - slave_ip
          - slave_port
        regex: 127\.0\.0\.1;6381
        target_label: replica
        replacement: redis-slave-2
      - source_labels:
          - slave_ip
          - slave_port
        regex: 127\.0\.0\.1;6382
        target_label: replica
        replacement: redis-slave-3
  - job_name: redis-sentinel
    static_configs:
      - targets:
          - 127.0.0.1:9125
        labels:
          instance: redis-sentinel-1
      - targets:
          - 127.0.0.1:9126
        labels:
          instance: redis-sentinel-2
      - targets:
          - 127.0.0.1:9127
        labels:
          instance: redis-sentinel-3
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
    metric_relabel_configs:
      - source_labels:
          - master_address
        regex: \[?127\.0\.0\.1\]?:6379
        target_label: master_node
        replacement: redis-master
      - source_labels:
          - master_address
        regex: \[?127\.0\.0\.1\]?:6380
        target_label: master_node
        replacement: redis-slave-1
      - source_labels:
          - master_address
        regex: \[?127\.0\.0\.1\]?:6381
        target_label: master_node
        replacement: redis-slave-2
      - source_labels:
          - master_address
        regex: \[?127\.0\.0\.1\]?:6382
        target_label: master_node
        replacement: redis-slave-3
  - job_name: vedette
    static_configs:
      - targets:
          - 127.0.0.1:9120
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
      - target_label: instance
        replacement: supervisor
  - job_name: prometheus
    static_configs:
      - targets:
          - localhost:9092
