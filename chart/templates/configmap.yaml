{{- include "vedette.applyDefaults" . -}}
{{- /* Helm keeps this ConfigMap on uninstall, so that the next release can be checked against it. */}}
{{- $annotations := dict "helm.sh/resource-policy" "keep" "vedette.io/server-image" (include "vedette.serverImage" .) "vedette.io/defaults" "3" "vedette.io/durability" (include "vedette.durability" .) }}
{{- with include "vedette.modules" . }}
{{- $_ := set $annotations "vedette.io/modules" . }}
{{- end }}
{{- $_ := set $annotations "vedette.io/chart-version" .Chart.Version }}
{{- $_ := set $annotations "vedette.io/state-format" (include "vedette.stateFormat" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "topology" "annotations" $annotations) | nindent 2 }}
data:
  vedette.yaml: {{ include "vedette.configFile" . | toYaml | nindent 4 | trim }}
  {{- with include "vedette.bootstrapDeadline" . }}
  bootstrap: "{{ . }}\n"
  {{- end }}
