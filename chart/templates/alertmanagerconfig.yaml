{{- include "vedette.applyDefaults" . -}}
{{- /* Contains only inhibition rules. It has no route, so it does not change where alerts are sent. */}}
{{- if and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1alpha1") }}
apiVersion: monitoring.coreos.com/v1alpha1
kind: AlertmanagerConfig
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "inhibit-rules") | nindent 2 }}
spec:
  inhibitRules:
    {{- (include "vedette.alertsFile" . | fromJson).inhibitRules | toYaml | nindent 4 }}
{{- end }}
