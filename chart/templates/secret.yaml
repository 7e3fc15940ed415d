{{- /*
The passwords are generated once. An upgrade, or a later release with the same name, reuses them. Pods mount the Secret even
without authentication.
*/}}
{{- if not .Values.auth.existingSecret }}
{{- $passwords := lookup "v1" "Secret" .Release.Namespace (include "vedette.usersSecretName" .) | dig "data" dict }}
{{- if .Values.auth.enabled }}
{{- range list "app" "operator" "replication" "sentinel" "exporter" "backup" }}
{{- $key := include "vedette.passwordKey" (dict "root" $ "user" .) }}
{{- $_ := set $passwords $key (get $passwords $key | default (randAlphaNum 32 | b64enc)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "users" "annotations" (dict "helm.sh/resource-policy" "keep")) | nindent 2 }}
data:
  {{- toYaml $passwords | nindent 2 }}
{{- end }}
