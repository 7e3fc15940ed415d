{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- if $v.operator }}
---
apiVersion: "monitoring.coreos.com/v1"
kind: "PodMonitor"
metadata:
  name: "{{ $v.name }}-pods"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
  podMetricsEndpoints:
    {{- if $v.metrics }}
    - port: "exporter"
      interval: "5s"
      relabelings:
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "redis"
          targetLabel: "job"
          replacement: "redis"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "sentinel"
          targetLabel: "job"
          replacement: "redis-sentinel"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "supervisor"
          targetLabel: "job"
          replacement: "vedette"
        - sourceLabels:
            - "__meta_kubernetes_pod_name"
          regex: "{{ $v.name }}-(.*?)"
          targetLabel: "instance"
          replacement: "$1"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "supervisor"
          targetLabel: "instance"
          replacement: "supervisor"
        - targetLabel: "cluster"
          replacement: "{{ $v.name }}"
      metricRelabelings:
        - sourceLabels:
            - "slave_ip"
            - "slave_port"
          regex: "(.+);(.+)"
          targetLabel: "replica"
          replacement: "$1:$2"
        - sourceLabels:
            - "master_address"
          regex: "(.+)"
          targetLabel: "master_node"
          replacement: "$1"
    {{- end }}
    {{- if $v.metrics }}
    - port: "metrics"
      interval: "5s"
      relabelings:
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "redis"
          targetLabel: "job"
          replacement: "redis"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "sentinel"
          targetLabel: "job"
          replacement: "redis-sentinel"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "supervisor"
          targetLabel: "job"
          replacement: "vedette"
        - sourceLabels:
            - "__meta_kubernetes_pod_name"
          regex: "{{ $v.name }}-(.*?)"
          targetLabel: "instance"
          replacement: "$1"
        - sourceLabels:
            - "__meta_kubernetes_pod_label_app_kubernetes_io_component"
          regex: "supervisor"
          targetLabel: "instance"
          replacement: "supervisor"
        - targetLabel: "cluster"
          replacement: "{{ $v.name }}"
      metricRelabelings:
        - sourceLabels:
            - "slave_ip"
            - "slave_port"
          regex: "(.+);(.+)"
          targetLabel: "replica"
          replacement: "$1:$2"
        - sourceLabels:
            - "master_address"
          regex: "(.+)"
          targetLabel: "master_node"
          replacement: "$1"
    {{- end }}
{{- end }}
