{{- include "vedette.applyDefaults" . -}}
{{- /* Grafana's Helm charts discover dashboards by the label `grafana_dashboard`. */}}
{{- if .Values.metrics.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
{{- $suffix := base $path | trimSuffix ".json" | printf "dashboard-%s" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vedette.metadata" (dict "root" $ "suffix" $suffix "labels" (dict "grafana_dashboard" "1")) | nindent 2 }}
data:
  {{ base $path }}: {{ $.Files.Get $path | toJson }}
{{- end }}
{{- end }}
