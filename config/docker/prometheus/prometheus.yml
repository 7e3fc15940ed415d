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
          - redis-exporter-master:9121
        labels:
          instance: redis-master
      - targets:
          - redis-exporter-slave-1:9122
        labels:
          instance: redis-slave-1
      - targets:
          - redis-exporter-slave-2:9123
        labels:
          instance: redis-slave-2
      - targets:
          - redis-exporter-slave-3:9124
        labels:
          instance: redis-slave-3
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
    metric_relabel_configs:
      - source_labels:
          - slave_ip
          - slave_port
        regex: 172\.28\.0\.10;6379
        target_label: replica
        replacement: redis-master
      - source_labels:
          - slave_ip
          - slave_port
        regex: 172\.28\.0\.11;6380
        target_label: replica
        replacement: redis-slave-1
      - source_labels:
          - slave_ip
          - slave_port
        regex: 172\.28\.0\.12;6381
        target_label: replica
        replacement: redis-slave-2
      - source_labels:
          - slave_ip
          - slave_port
        regex: 172\.28\.0\.13;6382
        target_label: replica
        replacement: redis-slave-3
  - job_name: redis-sentinel
    static_configs:
      - targets:
          - redis-exporter-sentinel-1:9125
        labels:
          instance: redis-sentinel-1
      - targets:
          - redis-exporter-sentinel-2:9126
        labels:
          instance: redis-sentinel-2
      - targets:
          - redis-exporter-sentinel-3:9127
        labels:
          instance: redis-sentinel-3
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
    metric_relabel_configs:
      - source_labels:
          - master_address
        regex: \[?172\.28\.0\.10\]?:6379
        target_label: master_node
        replacement: redis-master
      - source_labels:
          - master_address
        regex: \[?172\.28\.0\.11\]?:6380
        target_label: master_node
        replacement: redis-slave-1
      - source_labels:
          - master_address
        regex: \[?172\.28\.0\.12\]?:6381
        target_label: master_node
        replacement: redis-slave-2
      - source_labels:
          - master_address
        regex: \[?172\.28\.0\.13\]?:6382
        target_label: master_node
        replacement: redis-slave-3
  - job_name: vedette
    dns_sd_configs:
      - names:
          - supervisor
        type: A
        port: 9120
    relabel_configs:
      - target_label: cluster
        replacement: mymaster
      - target_label: instance
        replacement: supervisor
  - job_name: prometheus
    static_configs:
      - targets:
          - localhost:9092
