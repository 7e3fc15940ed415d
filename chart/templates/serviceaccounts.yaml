{{- include "vedette.applyDefaults" . -}}
{{- if .Values.serviceAccount.create }}
{{- range list "redis" "supervisor" "role-labeler" }}
{{- $name := include "vedette.serviceAccountName" (dict "root" $ "component" .) }}
{{- $annotations := eq . "supervisor" | ternary $.Values.serviceAccount.annotations dict }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "vedette.metadata" (dict "root" $ "name" $name "annotations" $annotations) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
{{- end }}
