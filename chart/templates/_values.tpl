{{- /* Builds vedette.yaml from the chart values. Empty values are omitted, so that Vedette's defaults apply. */}}
{{- define "vedette.topology" }}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if not (regexMatch "^[a-z0-9]([a-z0-9-]{0,39}[a-z0-9])?$" $name) }}
{{- fail (printf "%s: the release name (or fullnameOverride) must consist of at most 41 lowercase letters, digits and dashes" $name) }}
{{- end }}
{{- if and (dig "redis" "config" "maxmemory" "" .Values.config) (not .Values.resources) }}
{{- fail "config.redis.config.maxmemory: resources must also be set; the memory limit of a node should be twice maxmemory plus 128Mi" }}
{{- end }}
{{- $image := "" }}
{{- with .Values.image }}
{{- if or .registry .repository .tag }}
{{- $usual := get (include "vedette.defaults" $ | fromJson).images $.Values.engine | splitList ":" }}
{{- $image = printf "%s:%s" (.repository | default (first $usual)) (.tag | default (last $usual)) }}
{{- $image = list .registry $image | compact | join "/" }}
{{- end }}
{{- end }}
{{- $silence := "" }}
{{- with .Values.sentinel.downAfterMilliseconds }}
{{- $silence = printf "%dms" (int .) }}
{{- end }}
{{- $pods := dict }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
{{- with get $.Values $key }}
{{- $_ := set $pods $key . }}
{{- end }}
{{- end }}
{{- $watched := "" }}
{{- if .Values.metrics.enabled }}
{{- $settings := dict }}
{{- range $key := list "alerts" "runbooks" }}
{{- with get $.Values.metrics $key }}
{{- $_ := set $settings $key . }}
{{- end }}
{{- end }}
{{- $watched = $settings | default "on" }}
{{- end }}
{{- $file := dict "name" $name "runtime" "kubernetes" }}
{{- range $path, $value := dict
  "docker.engine" .Values.engine
  "images.exporter" .Values.metrics.image
  "images.redis" $image
  "kubernetes.image" .Values.vedette.nodeImage
  "kubernetes.labels" .Values.commonLabels
  "kubernetes.networkPolicy" (ternary "on" "off" .Values.networkPolicy.enabled)
  "kubernetes.pods" $pods
  "kubernetes.resources" .Values.resources
  "kubernetes.storage" .Values.replica.persistence.size
  "kubernetes.environmentSecret" .Values.vedette.environmentSecret
  "kubernetes.supervisorStorage" .Values.vedette.storage
  "kubernetes.storageClass" .Values.replica.persistence.storageClass
  "kubernetes.tlsSecret" .Values.tls.existingSecret
  "kubernetes.usersSecret" .Values.auth.usersExistingSecret
  "kubernetes.vedetteImage" .Values.vedette.image
  "monitoring" $watched
  "redis.replicas" .Values.replica.replicas
  "security.auth" (ternary "acl" "off" .Values.auth.enabled)
  "security.tls" (ternary "" "on" (empty .Values.tls.existingSecret))
  "sentinel.count" .Values.sentinel.replicas
  "sentinel.downAfter" $silence
  "sentinel.quorum" .Values.sentinel.quorum
  "size" .Values.size
}}
{{- if not (has (toJson $value) (list "null" "\"\"" "{}")) }}
{{- range $key := splitList "." $path | reverse }}
{{- $value = dict $key $value }}
{{- end }}
{{- $file = mergeOverwrite $file $value }}
{{- end }}
{{- end }}
{{- mergeOverwrite $file (deepCopy .Values.config) | toYaml }}
{{- end }}

{{- /* Returns the inputs of the object templates as JSON: mostly the settings in that vedette.yaml, or their defaults. */}}
{{- define "vedette.values" }}
{{- $file := include "vedette.topology" . | trim }}
{{- $said := fromYaml $file }}
{{- $usual := include "vedette.defaults" . | fromJson }}
{{- $there := $said.kubernetes }}
{{- $servers := omit $said "backup" "logs" "lostWrites" "monitoring" "production" "slo" "supervisor" }}
{{- $_ := set $servers "pointInTime" (dig "backup" "pointInTime" false $said) }}
{{- $sentinels := dig "sentinel" "count" $usual.sentinel.count $said }}
{{- $policy := dig "redis" "config" "maxmemory-policy" "" $said }}
{{- if not $policy }}
{{- $policy = dig "profile" "" $said | toString | contains "store" | ternary "noeviction" "allkeys-lru" }}
{{- end }}
{{- $alerts := dict }}
{{- $disabledAlerts := list }}
{{- range $name, $wanted := .Values.metrics.alerts }}
{{- if kindIs "map" $wanted }}
{{- $_ := set $alerts $name $wanted }}
{{- else if has (toString $wanted) (list "off" "false") }}
{{- $disabledAlerts = append $disabledAlerts $name }}
{{- end }}
{{- end }}
{{- $bundle := printf "%s %s" .Chart.AppVersion .Values.vedette.image }}
{{- dict
  "name" $said.name
  "file" (printf "%s\n" $file)
  "redis" (dict "count" (dig "redis" "replicas" $usual.redis.replicas $said | add1) "port" (dig "redis" "port" $usual.redis.port $said))
  "sentinel" (dict "count" $sentinels "port" (dig "sentinel" "port" $usual.sentinel.port $said))
  "image" (dig "images" "redis" (get $usual.images .Values.engine) $said)
  "nodeImage" ($there.vedetteImage | default $there.image | default $usual.nodeImage)
  "vedetteImage" $there.vedetteImage
  "storage" ($there.storage | default $usual.storage)
  "supervisorStorage" ($there.supervisorStorage | default $usual.supervisorStorage)
  "storageClass" $there.storageClass
  "environmentSecret" $there.environmentSecret
  "tlsSecret" $there.tlsSecret
  "usersSecret" ($there.usersSecret | default (printf "%s-users" $said.name))
  "resources" ($there.resources | default (get $usual.resources $said.size))
  "secondsToEnd" (ternary 1200 120 (regexMatch "appendonly: \"?(no|false)" $file))
  "networkPolicy" .Values.networkPolicy.enabled
  "metrics" .Values.metrics.enabled
  "operator" (and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1"))
  "alertmanagerConfig" (and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1alpha1"))
  "runbooks" (regexReplaceAll "/+$" .Values.metrics.runbooks "")
  "exporterImage" (.Values.metrics.image | default $usual.images.exporter)
  "majority" (div $sentinels 2 | add1)
  "alerts" $alerts
  "disabledAlerts" $disabledAlerts
  "keepsKeys" (hasPrefix "allkeys-" $policy | not)
  "labels" $there.labels
  "pods" $there.pods
  "budgets" (.Capabilities.APIVersions.Has "policy/v1" | ternary "policy/v1" "policy/v1beta1")
  "bundle" (sha256sum $bundle | trunc 16)
  "topology" (sha256sum $file | trunc 16)
  "configuration" (print $bundle (toJson $servers) | sha256sum | trunc 16)
| toJson }}
{{- end }}

{{- /* Returns the end of the bootstrap period (Unix seconds), during which the cluster counts as new and empty. Set only on an install that can query the Kubernetes API and finds no volume of a Redis node. */}}
{{- define "vedette.bootstrap" }}
{{- if and .Release.IsInstall (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
{{- $disk := printf "data-%s-redis-" (.Values.fullnameOverride | default .Release.Name) }}
{{- $disks := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if hasPrefix $disk .metadata.name }}{{ $disks = append $disks .metadata.name }}{{ end }}
{{- end }}
{{- if not $disks }}{{ now | unixEpoch | int64 | add 300 }}{{ end }}
{{- end }}
{{- end }}
