{{- include "vedette.applyDefaults" . -}}
{{- range .Values.extraObjects }}
---
{{ toYaml . }}
{{- end }}
