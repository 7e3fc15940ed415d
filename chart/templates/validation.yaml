{{- /*
Refuses values that cannot work, and reports all of them at once. values.schema.json checks each value by itself. This
template renders no objects.
*/}}
{{- $name := include "vedette.fullname" . }}
{{- $errors := list }}

{{- if not .Values.vedette.image.repository }}
{{- $errors = append $errors (printf "vedette.image.repository: no Vedette image is published yet. In a clone of Vedette, run `docker build -t REGISTRY/vedette:%[1]s .` and `docker push REGISTRY/vedette:%[1]s`, then set this value to REGISTRY/vedette" .Chart.AppVersion) }}
{{- end }}

{{- /* A StatefulSet's name may have 52 characters, and a Service's name must start with a letter. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,39}[a-z0-9])?$" $name) }}
{{- $errors = append $errors (printf "fullnameOverride: the cluster name %s must start with a letter and consist of at most 41 lowercase letters, digits and dashes. Set this value, or use another release name" $name) }}
{{- end }}

{{- if gt (int .Values.sentinel.quorum) (int .Values.sentinel.replicas) }}
{{- $errors = append $errors (printf "sentinel.quorum: %d Sentinels can never reach a quorum of %d" (int .Values.sentinel.replicas) (int .Values.sentinel.quorum)) }}
{{- end }}

{{- if and (ne .Values.service.type "ClusterIP") (not .Values.auth.enabled) }}
{{- $errors = append $errors (printf "service.type: %s would expose Redis outside Kubernetes without authentication. Set auth.enabled" .Values.service.type) }}
{{- end }}

{{- if and .Values.service.loadBalancerSourceRanges (ne .Values.service.type "LoadBalancer") }}
{{- $errors = append $errors "service.loadBalancerSourceRanges: this value requires service.type LoadBalancer" }}
{{- end }}

{{- if and .Values.networkPolicy.enabled .Values.metrics.enabled (not .Values.networkPolicy.metricsClients) }}
{{- $errors = append $errors "networkPolicy.metricsClients: the network policy would block Prometheus. List its namespace, such as [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]" }}
{{- end }}

{{- if and .Values.networkPolicy.enabled .Values.console.enabled (not .Values.networkPolicy.consoleClients) }}
{{- $errors = append $errors "networkPolicy.consoleClients: the network policy would block the console. List the namespace of the ingress controller, such as [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: ingress-nginx } } }]" }}
{{- end }}

{{- if and .Values.console.ingress.enabled (not .Values.console.enabled) }}
{{- $errors = append $errors "console.ingress.enabled: this value requires console.enabled" }}
{{- end }}

{{- if and .Values.console.ingress.enabled (not .Values.console.ingress.host) }}
{{- $errors = append $errors "console.ingress.host: this value is required, because an Ingress without a host would receive the requests for all host names" }}
{{- end }}

{{- if and .Values.console.enabled (eq (include "vedette.consoleSecretName" .) (include "vedette.usersSecretName" .)) }}
{{- $errors = append $errors "console.existingSecret: the console needs a Secret of its own, because applications read the Secret with the Redis passwords" }}
{{- end }}

{{- /* The pods would refuse these directives too, but only after the password is stored in a ConfigMap that Helm keeps. */}}
{{- $config := toRawJson .Values.config }}
{{- range regexFindAll `(?i)"(requirepass|masterauth|auth-pass|sentinel-pass|tls-(client-)?key-file-pass)":` $config -1 | uniq }}
{{- $errors = append $errors (printf "config: the directive %s would store a password in a ConfigMap. Remove it. To choose the passwords, set auth.existingSecret" (trimAll `":` .)) }}
{{- end }}
{{- if regexMatch `(?i)"user":\[?("[^"]*",)*"[^"]* >` $config }}
{{- $errors = append $errors "config: the directive user would store a plaintext password in a ConfigMap. Replace >PASSWORD with #HASH, from: printf %s PASSWORD | sha256sum" }}
{{- end }}

{{- /* The console's Service, the viewer port and `vedette console` use these ports of the supervisor's pod. */}}
{{- if and .Values.metrics.enabled (has (int .Values.metrics.supervisorPort) (list 6480 6490 6500)) }}
{{- $errors = append $errors "metrics.supervisorPort: the ports 6480, 6490 and 6500 are reserved in the supervisor's pod" }}
{{- end }}

{{- if not (or .Values.serviceAccount.create .Values.serviceAccount.name) }}
{{- $errors = append $errors "serviceAccount.name: this value is required if serviceAccount.create is false" }}
{{- end }}

{{- $containers := list "prepare" "copy-server" "redis" "sentinel" "supervisor" "exporter" }}
{{- $volumes := list "config" "secrets" "scripts" "tmp" "tls" "state" "data" "server" "console" "exporter-tmp" "exporter-credentials" }}
{{- range $section := list "replica" "sentinel" "supervisor" }}
{{- range $key, $reserved := dict "sidecars" $containers "extraVolumes" $volumes }}
{{- range index $.Values $section $key }}
{{- if has .name $reserved }}
{{- $errors = append $errors (printf "%s.%s: the chart uses the name %s itself. Choose another name" $section $key .name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- with include "vedette.redisResources" . | fromYaml | dig "limits" "memory" "" }}
{{- $maxmemory := include "vedette.maxmemory" $ | int64 }}
{{- if le (include "vedette.toBytes" . | int64) $maxmemory }}
{{- $errors = append $errors (printf "replica.resources.limits.memory: %v is not above maxmemory (%dMi), so Kubernetes would kill a full node. Raise the limit, or lower size or config.redis.config.maxmemory" . (div $maxmemory 1048576)) }}
{{- end }}
{{- end }}

{{- if not .Values.persistence.enabled }}
{{- if or (ne (.Values.config.durability | default "async") "async") (contains `"store"` (toJson .Values.config.profile)) }}
{{- $errors = append $errors "persistence.enabled: deleting the data pods would lose all data, despite config.durability or the profile `store`. Enable persistence, or remove that setting if the cluster is a cache" }}
{{- end }}
{{- end }}

{{- $errors = concat $errors (include "vedette.upgradeErrors" . | fromJsonArray) }}

{{- with $errors }}
{{- fail (printf "\n\nInvalid values; nothing was changed:\n\n- %s" (join "\n- " .)) }}
{{- end }}
