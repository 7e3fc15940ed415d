{{- include "vedette.applyDefaults" . -}}
{{- /*
Grafana's Helm charts discover dashboards by the label `grafana_dashboard`, and write those of all releases into one
directory. Each release therefore has its own file names, UIDs and titles, and a tag for the links between its dashboards.
*/}}
{{- if .Values.metrics.enabled }}
{{- $scope := dict "cluster" (include "vedette.fullname" .) "namespace" .Release.Namespace }}
{{- $release := printf "%s/%s" $scope.namespace $scope.cluster }}
{{- $id := sha256sum $release | trunc 12 }}
{{- $tag := printf "vedette-%s" $id }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
{{- $name := base $path | trimSuffix ".json" }}
{{- $dashboard := $.Files.Get $path | fromJson }}
{{- $variables := list }}
{{- range $dashboard.templating.list }}
{{- $constant := dict "name" .name "type" "constant" "query" (get $scope .name) "hide" 2 }}
{{- $variables = append $variables (hasKey $scope .name | ternary $constant .) }}
{{- end }}
{{- $_ := set $dashboard.templating "list" $variables }}
{{- $_ := set $dashboard "uid" (printf "%s-%s" $dashboard.uid $id) }}
{{- $_ := set $dashboard "title" (printf "%s (%s)" $dashboard.title $release) }}
{{- $_ := set $dashboard "tags" (append $dashboard.tags $tag) }}
{{- range $dashboard.links }}
{{- $_ := set . "tags" (list $tag) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "vedette.metadata" (dict "root" $ "suffix" (printf "dashboard-%s" $name) "labels" (dict "grafana_dashboard" "1")) | nindent 2 }}
data:
  {{ $name }}-{{ $id }}.json: {{ toRawJson $dashboard | toJson }}
{{- end }}
{{- end }}
