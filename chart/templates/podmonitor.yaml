{{- /* Relabels the targets, so that the rules and dashboards see the same labels in every runtime. */}}
{{- if and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
{{- $name := include "vedette.fullname" . }}
{{- $component := "__meta_kubernetes_pod_label_app_kubernetes_io_component" }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "pods") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" .) | nindent 6 }}
  podMetricsEndpoints:
    {{- range list "exporter" "metrics" }}
    - port: {{ . }}
      # The alert rules assume this interval.
      interval: 5s
      relabelings:
        - { sourceLabels: [{{ $component }}], regex: redis, targetLabel: job, replacement: redis }
        - { sourceLabels: [{{ $component }}], regex: sentinel, targetLabel: job, replacement: redis-sentinel }
        - { sourceLabels: [{{ $component }}], regex: supervisor, targetLabel: job, replacement: vedette }
        - { sourceLabels: [__meta_kubernetes_pod_name], regex: "{{ $name }}-(.*?)", targetLabel: instance, replacement: $1 }
        - { sourceLabels: [{{ $component }}], regex: supervisor, targetLabel: instance, replacement: supervisor }
        - { targetLabel: cluster, replacement: {{ quote $name }} }
      # Redis identifies other nodes by their Service addresses, so these labels hold addresses instead of names.
      metricRelabelings:
        - { sourceLabels: [slave_ip, slave_port], regex: "(.+);(.+)", targetLabel: replica, replacement: "$1:$2" }
        - { sourceLabels: [master_address], regex: (.+), targetLabel: master_node, replacement: $1 }
    {{- end }}
{{- end }}
