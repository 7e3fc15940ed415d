{{- include "vedette.applyDefaults" . -}}
{{- /* Relabels the targets, so that the rules and dashboards see the same labels in every runtime. */}}
{{- if and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
{{- $name := include "vedette.fullname" . }}
{{- $component := "__meta_kubernetes_pod_label_app_kubernetes_io_component" }}
{{- $monitor := .Values.metrics.serviceMonitor }}
{{- $usesService := $monitor.enabled }}
{{- if $usesService }}
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "metrics" "component" "metrics") | nindent 2 }}
spec:
  clusterIP: None
  # The alerts also need the metrics of nodes that are not ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "vedette.selectorLabels" (dict "root" .) | nindent 4 }}
  ports:
    - { name: exporter, port: {{ int .Values.metrics.exporterPort }}, targetPort: exporter, protocol: TCP }
    - { name: metrics, port: {{ int .Values.metrics.supervisorPort }}, targetPort: metrics, protocol: TCP }
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: {{ ternary "ServiceMonitor" "PodMonitor" $usesService }}
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "pods" "labels" (merge (dict) ($monitor.additionalLabels | default dict) ($monitor.extraLabels | default dict))) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" . "component" (ternary "metrics" "" $usesService)) | nindent 6 }}
  {{ ternary "endpoints" "podMetricsEndpoints" $usesService }}:
    {{- range list "exporter" "metrics" }}
    - port: {{ . }}
      interval: {{ $monitor.interval }}
      relabelings:
        - { sourceLabels: [{{ $component }}], regex: redis, targetLabel: job, replacement: redis }
        - { sourceLabels: [{{ $component }}], regex: sentinel, targetLabel: job, replacement: redis-sentinel }
        - { sourceLabels: [{{ $component }}], regex: supervisor, targetLabel: job, replacement: vedette }
        - { sourceLabels: [__meta_kubernetes_pod_name], regex: "{{ $name }}-(.*?)", targetLabel: instance, replacement: $1 }
        - { sourceLabels: [{{ $component }}], regex: supervisor, targetLabel: instance, replacement: supervisor }
        - { targetLabel: cluster, replacement: {{ quote $name }} }
        {{- with $monitor.relabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      # Redis identifies other nodes by their Service addresses, so these labels hold addresses instead of names.
      metricRelabelings:
        - { sourceLabels: [slave_ip, slave_port], regex: "(.+);(.+)", targetLabel: replica, replacement: "$1:$2" }
        - { sourceLabels: [master_address], regex: (.+), targetLabel: master_node, replacement: $1 }
        {{- with $monitor.metricRelabelings }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- end }}
{{- end }}
