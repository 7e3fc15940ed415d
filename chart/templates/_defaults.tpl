{{/*
Gives each missing or null value its default. `helm upgrade --reuse-values` replaces this chart's values.yaml with the
previous chart's, which lacks the newer values. Every template includes this helper first, because Helm documents no order.

A mapping such as `podSecurityContext` is one value. Its fields are not filled in, so null removes a default field.
*/}}
{{- define "vedette.applyDefaults" -}}
{{- range $path, $default := .Files.Get "files/defaults.json" | fromJson }}
{{- $keys := splitList "." $path }}
{{- $section := $.Values }}
{{- range initial $keys }}
{{- $_ := set $section . (get $section . | default dict) }}
{{- $section = get $section . }}
{{- end }}
{{- $value := index $section (last $keys) }}
{{- if kindIs "invalid" $value }}
{{- $_ := set $section (last $keys) $default }}
{{- else if and (kindIs "map" $default) $default }}
{{- include "vedette.removeNulls" $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Removes the null fields of a mapping. Helm leaves them in place with `--reuse-values`, and Kubernetes reads a null limit as 0. */}}
{{- define "vedette.removeNulls" -}}
{{- range $key, $value := . }}
{{- if kindIs "invalid" $value }}
{{- $_ := unset $ $key }}
{{- else if kindIs "map" $value }}
{{- include "vedette.removeNulls" $value }}
{{- end }}
{{- end }}
{{- end }}
