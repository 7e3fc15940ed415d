{{- include "vedette.applyDefaults" . -}}
{{- /*
The passwords are generated once. An upgrade, or a later release with the same name, reuses them. Pods mount the Secret even
without authentication.

The Secret is a hook, so it is not in the stored manifest, from which `helm rollback` would restore rotated passwords. Helm
deletes and recreates a hook's object, so the hook is rendered only if the Secret or one of its keys is missing.
*/}}
{{- if not .Values.auth.existingSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "vedette.usersSecretName" .) }}
{{- $passwords := dig "data" dict $existing }}
{{- $isComplete := not (empty $existing) }}
{{- if .Values.auth.enabled }}
{{- range list "app" "operator" "replication" "sentinel" "exporter" "backup" }}
{{- $key := include "vedette.passwordKey" (dict "root" $ "user" .) }}
{{- if not (get $passwords $key) }}
{{- $_ := set $passwords $key (randAlphaNum 32 | b64enc) }}
{{- $isComplete = false }}
{{- end }}
{{- end }}
{{- end }}
{{- if not $isComplete }}
{{- $annotations := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation" }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "users" "annotations" $annotations) | nindent 2 }}
data:
  {{- toYaml $passwords | nindent 2 }}
{{- end }}
{{- end }}
---
{{- /*
The supervisor fills this Secret with the passwords that the nodes accept. Pods prefer them, so that they can rejoin the
cluster after another tool has changed the Secret above. The chart creates it, because the permission to create a Secret
would let the supervisor obtain the token of any ServiceAccount.
*/}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "active-passwords") | nindent 2 }}
type: Opaque
{{- if and .Values.auth.enabled (eq .Values.auth.mode "acl") }}
---
{{- /* The supervisor fills this Secret for the applications. With data here, a rollback would restore a revoked password. */}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "app-credentials") | nindent 2 }}
type: Opaque
{{- end }}
