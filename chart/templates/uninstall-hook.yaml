{{- include "vedette.applyDefaults" . -}}
{{- /*
Before `helm uninstall` deletes the pods, this hook makes the nodes reject writes and archives the last ones, as `vedette down`
does. If it fails, Helm deletes nothing. It ends within Helm's default timeout of 5 minutes. `helm template` omits it, because
`kubectl apply` would run it at once.
*/}}
{{- if and (include "vedette.pointInTime" .) (include "vedette.canLookUp" .) }}
{{- $values := pick .Values.supervisor "podLabels" "podAnnotations" "nodeSelector" "tolerations" }}
{{- $pod := dict "root" . "component" "uninstall" "values" $values }}
{{- $hook := dict "helm.sh/hook" "pre-delete" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "vedette.metadata" (merge (dict "suffix" "uninstall" "annotations" $hook) $pod) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "vedette.podMetadata" (merge (dict "checksum" "") $pod) | nindent 6 }}
    spec:
      {{- include "vedette.podSettings" (dict "root" . "component" "supervisor" "values" $values) | nindent 6 }}
      automountServiceAccountToken: true
      restartPolicy: Never
      containers:
        - name: uninstall
          {{- include "vedette.containerSettings" (dict "root" . "image" "vedette" "resources" .Values.initContainers.resources) | nindent 10 }}
          command: [node, /vedette/dist/uninstall-hook.js]
          args: [{{ quote .Release.Namespace }}, {{ include "vedette.fullname" . }}-supervisor-0]
{{- end }}
