{{- /* Passwords are generated once. An upgrade, or a later release with the same name, reuses them. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- if not .Values.auth.usersExistingSecret }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $v.usersSecret | default dict }}
{{- $application := dig "security" "application" "name" "app" .Values.config }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ toJson $v.usersSecret }}
  annotations:
    helm.sh/resource-policy: keep
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: vedette
    app.kubernetes.io/instance: {{ toJson $v.name }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- if .Values.auth.enabled }}
data:
  {{- range prepend (include "vedette.defaults" $ | fromJson).passwords $application }}
  {{ toJson . }}: {{ dig "data" . (randAlphaNum 32 | b64enc) $secret }}
  {{- end }}
{{- end }}
{{- end }}
