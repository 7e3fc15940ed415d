{{- include "vedette.applyDefaults" . -}}
{{- if .Values.podDisruptionBudget.enabled }}
{{- range list "redis" "sentinel" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "vedette.metadata" (dict "root" $ "suffix" . "component" .) | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: {{ $.Values.podDisruptionBudget.unhealthyPodEvictionPolicy }}
  selector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" $ "component" .) | nindent 6 }}
{{- end }}
{{- end }}
