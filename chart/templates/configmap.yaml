{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "v1"
kind: "ConfigMap"
metadata:
  name: "{{ $v.name }}-topology"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
  annotations:
    helm.sh/resource-policy: "keep"
data:
  vedette.yaml: {{ toJson $v.file }}
  {{- with include "vedette.bootstrap" $ | trim }}
  bootstrap: "{{ . }}\n"
  {{- end }}
{{- if $v.metrics }}
---
apiVersion: "v1"
kind: "ConfigMap"
metadata:
  name: "{{ $v.name }}-dashboard-redis-cluster"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
    grafana_dashboard: "1"
data:
  redis-cluster.json: {{ toJson (trim ($.Files.Get "dashboards/redis-cluster.json")) }}
{{- end }}
{{- if $v.metrics }}
---
apiVersion: "v1"
kind: "ConfigMap"
metadata:
  name: "{{ $v.name }}-dashboard-redis-node"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
    grafana_dashboard: "1"
data:
  redis-node.json: {{ toJson (trim ($.Files.Get "dashboards/redis-node.json")) }}
{{- end }}
{{- if $v.metrics }}
---
apiVersion: "v1"
kind: "ConfigMap"
metadata:
  name: "{{ $v.name }}-dashboard-redis-sentinels"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
    grafana_dashboard: "1"
data:
  redis-sentinels.json: {{ toJson (trim ($.Files.Get "dashboards/redis-sentinels.json")) }}
{{- end }}
