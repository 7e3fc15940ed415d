{{/*
The `vedette.yaml` that all pods read, and the values that are derived from it.
*/}}

{{/* The text of `vedette.yaml`. Empty values are omitted, so that Vedette's defaults apply. */}}
{{- define "vedette.configFile" -}}
{{- with .Values }}
{{- if .configFile }}
{{- .configFile }}
{{- else }}
{{- $settings := dict
  "name" (include "vedette.fullname" $)
  "runtime" "kubernetes"
  "size" .size
  "engine" .engine
  "images.redis" (include "vedette.serverImage" $ | splitList "@" | first)
  "redis.replicas" .replica.replicas
  "sentinel.count" .sentinel.replicas
  "sentinel.quorum" .sentinel.quorum
  "sentinel.downAfter" (and .sentinel.downAfterMilliseconds (printf "%dms" (int .sentinel.downAfterMilliseconds)))
  "security.auth" (ternary .auth.mode "off" .auth.enabled)
  "security.tls" (and .tls.existingSecret "on")
  "kubernetes.usersSecret" .auth.existingSecret
  "kubernetes.usersSecretKeys" .auth.existingSecretKeys
  "kubernetes.tlsSecret" .tls.existingSecret
  "kubernetes.identitySecret" .supervisor.identitySecret
  "kubernetes.helmRelease" $.Release.Name
  "kubernetes.labels" .commonLabels
  "kubernetes.persistence" (ternary "on" "off" .persistence.enabled)
}}
{{- if .metrics.enabled }}
{{- $_ := merge $settings (dict
  "monitoring.alerts" .metrics.alerts
  "monitoring.runbooks" .metrics.runbooks
  "monitoring.exporters.port" .metrics.exporterPort
  "monitoring.supervisor.port" .metrics.supervisorPort
) }}
{{- end }}
{{- $file := deepCopy .config }}
{{- range $path, $value := $settings }}
{{- if not (has (toJson $value) (list "null" `""` "{}")) }}
{{- range splitList "." $path | reverse }}
{{- $value = dict . $value }}
{{- end }}
{{- $file = mergeOverwrite $file (deepCopy $value) }}
{{- end }}
{{- end }}
{{- /* Helm reads an unquoted `on` or `off` as a boolean. */}}
{{- range $section := list $file.failover $file.supervisor (dig "monitoring" "alerts" dict $file) }}
{{- range $key, $value := $section }}
{{- if kindIs "bool" $value }}
{{- $_ := set $section $key (ternary "on" "off" $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq (toJson ($file.backup | default dict).schedule) "false" }}
{{- $_ := set $file.backup "schedule" "off" }}
{{- end }}
{{- toYaml $file }}
{{ end }}
{{- end }}
{{- end }}

{{/*
A hash of the settings that the nodes read at startup. Other settings, such as `lostWrites`, replace only the supervisor and the
role labeler, whose checksums cover the whole file.
*/}}
{{- define "vedette.serverConfigChecksum" -}}
{{- $file := include "vedette.configFile" . | fromYaml }}
{{- with $file.Error }}
{{- fail (printf "configFile: Helm cannot parse vedette.yaml: %s" .) }}
{{- end }}
{{- $settings := omit $file "backup" "kubernetes" "logs" "lostWrites" "monitoring" "production" "slo" "supervisor" }}
{{- $pointInTime := dig "pointInTime" false ($file.backup | default dict) }}
{{- list $settings $pointInTime | toJson | sha256sum }}
{{- end }}

{{/* Not empty if `backup.pointInTime` is set. */}}
{{- define "vedette.pointInTime" -}}
{{- if ((include "vedette.configFile" . | fromYaml).backup | default dict).pointInTime }}true{{ end }}
{{- end }}

{{/* The setting `standby.of`, or nothing. A promoted cluster can still have it. */}}
{{- define "vedette.standbyOf" -}}
{{- ((include "vedette.configFile" . | fromYaml).standby | default dict).of | default "" }}
{{- end }}

{{/* The `maxmemory` of a data node in bytes, or 0 if it is unlimited. */}}
{{- define "vedette.maxmemory" -}}
{{- $preset := get (dict "dev" "256mb" "small" "1gb" "medium" "4gb" "large" "16gb") .Values.size }}
{{- include "vedette.toBytes" (dig "redis" "config" "maxmemory" $preset .Values.config) }}
{{- end }}

{{/*
The volume size that `maxmemory` calls for, for the `component` redis or supervisor. A data node needs 3 times its data for
the RDB file and an AOF that doubles between rewrites, 3 times for a safety copy, and twice for a restore or a rewrite. The
supervisor also stores logs and lost writes. Unlimited memory counts as 1gb.
*/}}
{{- define "vedette.derivedVolumeSize" -}}
{{- $gibibyte := 1073741824 }}
{{- $bytes := include "vedette.maxmemory" .root | int64 | default $gibibyte | mul 8 }}
{{- div (add $bytes $gibibyte -1) $gibibyte | add (eq .component "supervisor" | ternary 2 0) }}Gi
{{- end }}

{{/* The size in a claim template. That template is immutable, so the deployed size takes precedence over a derived one. */}}
{{- define "vedette.volumeSize" -}}
{{- $deployed := lookup "apps/v1" "StatefulSet" .root.Release.Namespace (printf "%s-%s" (include "vedette.fullname" .root) .component) }}
{{- $size := dig "spec" "volumeClaimTemplates" (list dict) $deployed | first | dig "spec" "resources" "requests" "storage" "" }}
{{- coalesce .values.persistence.size $size (include "vedette.derivedVolumeSize" .) }}
{{- end }}

{{/* The requests and limits of a data node. A fork for a save can double the memory use. */}}
{{- define "vedette.redisResources" -}}
{{- $mebibytes := div (include "vedette.maxmemory" . | add 1048575) 1048576 }}
{{- if .Values.replica.resources }}
{{- toYaml .Values.replica.resources }}
{{- else -}}
requests:
  cpu: 100m
  memory: {{ $mebibytes | default 128 }}Mi
limits:
  cpu: "2"
  {{- if $mebibytes }}
  memory: {{ mul $mebibytes 2 | add 128 }}Mi
  {{- end }}
{{- end }}
{{- end }}

{{/* The requests and limits of the supervisor, which must be able to load a backup. */}}
{{- define "vedette.supervisorResources" -}}
{{- $mebibytes := div (include "vedette.maxmemory" . | add 1048575) 1048576 }}
{{- if .Values.supervisor.resources }}
{{- toYaml .Values.supervisor.resources }}
{{- else -}}
requests:
  cpu: 50m
  memory: {{ ternary 224 128 .Values.console.enabled | add $mebibytes }}Mi
limits:
  cpu: "1"
  {{- with include "vedette.redisResources" . | fromYaml | dig "limits" "memory" "" }}
  memory: {{ div (include "vedette.toBytes" .) 1048576 | max 640 (div (mul $mebibytes 11) 10 | add 352) }}Mi
  {{- end }}
{{- end }}
{{- end }}

{{/*
The end of the bootstrap period (Unix seconds), during which the first master does not wait for the other nodes to confirm
that they have no data. Set only on an install that can query Kubernetes and finds no volume of a data node.
*/}}
{{- define "vedette.bootstrapDeadline" -}}
{{- if and .Release.IsInstall (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
{{- $prefix := printf "data-%s-redis-" (include "vedette.fullname" .) }}
{{- $hasVolume := false }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- $hasVolume = or $hasVolume (hasPrefix $prefix .metadata.name) }}
{{- end }}
{{- if not $hasVolume }}
{{- now | unixEpoch | add 300 }}
{{- end }}
{{- end }}
{{- end }}
