{{- include "vedette.applyDefaults" . -}}
{{- /*
Refuses values that cannot work, and reports all of them at once. values.schema.json checks each value by itself. This
template renders no objects. The init containers check the remaining rules of `vedette.yaml`.
*/}}
{{- $name := include "vedette.fullname" . }}
{{- $errors := list }}

{{- if not .Values.vedette.image.repository }}
{{- $errors = append $errors (printf "vedette.image.repository: no Vedette image is published yet. In a clone of Vedette, run `docker build -t REGISTRY/vedette:%[1]s .` and `docker push REGISTRY/vedette:%[1]s`, then set this value to REGISTRY/vedette" .Chart.AppVersion) }}
{{- end }}

{{- range $section := list "auth" "console" }}
{{- $values := get $.Values $section }}
{{- if and $values.enabled (not $values.existingSecret) (not (include "vedette.canLookUp" $)) }}
{{- $errors = append $errors (printf "%s.existingSecret: this value is required without access to Kubernetes (`helm template`, Argo CD), because every render would generate new passwords. Set it to a Secret that you create. To preview a Helm release, pass --dry-run=server" $section) }}
{{- end }}
{{- end }}

{{- /* A StatefulSet's name may have 52 characters, and a Service's name must start with a letter. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,39}[a-z0-9])?$" $name) }}
{{- $errors = append $errors (printf "fullnameOverride: the cluster name %s must start with a letter and consist of at most 41 lowercase letters, digits and dashes. Set this value, or use another release name" $name) }}
{{- end }}

{{- if and (regexMatch "^(latest(-.*)?|alpine[0-9.]*|bookworm|trixie)$" (.Values.image.tag | default "")) (not .Values.image.digest) }}
{{- $errors = append $errors (printf "image.tag: %s names no version, so a recreated pod could run a server whose data the other nodes cannot load. Use a version tag, or pin the image with a digest" .Values.image.tag) }}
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

{{- with .Values.networkPolicy }}
{{- if and (not .enabled) (or (not .allowExternalEgress) .egress) }}
{{- $errors = append $errors "networkPolicy.enabled: the chart restricts egress only if this value is true (`kubernetes.networkPolicy: on` in vedette.yaml)" }}
{{- end }}
{{- if and .extraEgress .allowExternalEgress (not .egress) }}
{{- $errors = append $errors "networkPolicy.extraEgress: these rules would have no effect. Set networkPolicy.allowExternalEgress to false" }}
{{- end }}
{{- end }}

{{- if and .Values.metrics.serviceMonitor.enabled (not .Values.metrics.enabled) }}
{{- $errors = append $errors "metrics.serviceMonitor.enabled: this value requires metrics.enabled" }}
{{- end }}

{{- /* The interval also limits the scrape timeout, and the rule redis:node_up recognizes a hung node by a scrape of over 4.5 s. */}}
{{- with .Values.metrics.serviceMonitor.interval }}
{{- $seconds := trimAll "sm" . | int | mul (hasSuffix "m" . | ternary 60 1) }}
{{- if or (lt $seconds 5) (gt $seconds 120) }}
{{- $errors = append $errors (printf "metrics.serviceMonitor.interval: the alerts do not work with %s. Choose a value from 5s to 2m" .) }}
{{- end }}
{{- end }}

{{- range $key := list "relabelings" "metricRelabelings" }}
{{- range index $.Values.metrics.serviceMonitor $key }}
{{- if has .targetLabel (list "job" "instance" "cluster" "namespace") }}
{{- $errors = append $errors (printf "metrics.serviceMonitor.%s: the alerts need the chart's own value of the label %s. Choose another targetLabel" $key .targetLabel) | uniq }}
{{- end }}
{{- end }}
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

{{- range $section := list "auth" "console" }}
{{- if eq ((get $.Values $section).existingSecret | default "") (printf "%s-app-credentials" $name) }}
{{- $errors = append $errors (printf "%s.existingSecret: the name %s-app-credentials is reserved for the Secret that applications read. Choose another name" $section $name) }}
{{- end }}
{{- end }}

{{- /* The pods would refuse these directives too, but only after the password is stored in a ConfigMap that Helm keeps. */}}
{{- $config := toRawJson .Values.config }}
{{- range regexFindAll `(?i)"(requirepass|masterauth|primaryauth|auth-pass|sentinel-pass|tls-(client-|alt-)?key-file-pass)":` $config -1 | uniq }}
{{- $errors = append $errors (printf "config: the directive %s would store a password in a ConfigMap. Remove it. To choose the passwords, set auth.existingSecret" (trimAll `":` .)) }}
{{- end }}
{{- if regexMatch `(?i)"user":\[?("[^"]*",)*"[^"]* >` $config }}
{{- $errors = append $errors "config: the directive user would store a plaintext password in a ConfigMap. Replace >PASSWORD with #HASH, or define the user in config.security.users, which reads the password from a Secret" }}
{{- end }}

{{- /* These rules follow src/config/settings/user-keys.ts and validatePassword. A pod cannot start without the Secrets. */}}
{{- range $user, $settings := dig "security" "users" dict .Values.config }}
{{- $path := printf "config.security.users.%s" $user }}
{{- if not (and $.Values.auth.enabled (eq $.Values.auth.mode "acl")) }}
{{- $errors = append $errors "config.security.users: this value requires auth.enabled and auth.mode acl" | uniq }}
{{- end }}
{{- $lines := dig "redis" "config" "user" list $.Values.config | toRawJson }}
{{- if or (eq $user (dig "security" "application" "name" "app" $.Values.config)) (contains (printf `"%s ` $user) $lines) }}
{{- $errors = append $errors (printf "%s: the application or a line of config.redis.config.user already has this name. Choose another name, or remove that line" $path) }}
{{- end }}
{{- if regexMatch `(?i)(^|\s)\(?([<>#!]|(on|off|nopass|resetpass|reset)\)?(\s|$))` $settings.rules }}
{{- $errors = append $errors (printf "%s.rules: this value must contain only permissions. Remove passwords, hashes, on, off, nopass, resetpass and reset" $path) }}
{{- end }}
{{- if include "vedette.canLookUp" $ }}
{{- $secret := $settings.passwordSecret }}
{{- $password := lookup "v1" "Secret" $.Release.Namespace $secret | dig "data" "password" "" | b64dec }}
{{- if not $password }}
{{- $errors = append $errors (printf "%s.passwordSecret: the Secret %s or its key password is missing or empty. Run `kubectl -n %s create secret generic %[2]s --from-file=password=FILE`" $path $secret $.Release.Namespace) }}
{{- else if not (regexMatch `^[^\s\v\pZ\x00\x{FEFF}\x{FFFD}"'\\]+(\r?\n)?$` $password) }}
{{- $errors = append $errors (printf "%s.passwordSecret: the password in the Secret %s must be one line of UTF-8 without spaces, quotes or backslashes. Replace it, for example with a hexadecimal string" $path $secret) }}
{{- end }}
{{- end }}
{{- end }}

{{- range regexFindAll `"(backupdirname|bind|cluster-enabled|daemonize|dir|include|logfile|pidfile|port|preload-file|replicaof|slaveof|supervised)":` (dig "redis" "config" dict .Values.config | toRawJson) -1 }}
{{- $errors = append $errors (printf "config.redis.config.%s: Vedette manages each node's role, address and files. Remove this directive" (trimAll `":` .)) }}
{{- end }}

{{- /* These rules follow VALUE_FORMATS in src/config/reserved-directives.ts. YAML reads yes and no as booleans. */}}
{{- range regexFindAll `"(rdbcompression|forkless-policy)":\[*"?[^",\]}]*` (dig "redis" dict .Values.config | toRawJson | lower) -1 }}
{{- if not (regexMatch `^"rdbcompression":\W*(yes|no|true|false|null)$|^"forkless-policy":\W*(require-fork|null)$` .) }}
{{- $errors = append $errors (printf "config.redis: %s, because Vedette cannot read the files that the server would write" (contains "rdbcompression" . | ternary "rdbcompression must be yes or no" "forkless-policy must be require-fork")) }}
{{- end }}
{{- end }}

{{- if regexMatch `"bitmap-default-roaring":\W*(yes|true)` (dig "redis" dict .Values.config | toRawJson | lower) }}
{{- $errors = append $errors "config.redis: bitmap-default-roaring must be no, because Vedette cannot replay the commands that the server would record" }}
{{- end }}

{{- if contains `"maxmemory":` (dig "redis" "nodes" dict .Values.config | toRawJson) }}
{{- $errors = append $errors "config.redis.nodes: all data pods have the same memory limit, so set maxmemory in config.redis.config instead" }}
{{- end }}

{{- /* The console's Service, the viewer port and `vedette console` use these ports of the supervisor's pod. */}}
{{- if and .Values.metrics.enabled (has (int .Values.metrics.supervisorPort) (list 6480 6490 6500)) }}
{{- $errors = append $errors "metrics.supervisorPort: the ports 6480, 6490 and 6500 are reserved in the supervisor's pod" }}
{{- end }}

{{- if .Values.metrics.enabled }}
{{- $ports := list (include "vedette.port" (dict "root" . "component" "redis") | int) (include "vedette.port" (dict "root" . "component" "sentinel") | int) }}
{{- range $key := list "exporterPort" "supervisorPort" }}
{{- $port := get $.Values.metrics $key | int }}
{{- if has $port $ports }}
{{- $errors = append $errors (printf "metrics.%s: Redis, Sentinel or the exporter already uses port %d" $key $port) }}
{{- end }}
{{- $ports = append $ports $port }}
{{- end }}
{{- end }}

{{- with .Values.auth.existingSecretKeys }}
{{- $keys := dict }}
{{- range list "app" "operator" "replication" "sentinel" "exporter" "backup" }}
{{- $user := dict "root" $ "user" . }}
{{- $_ := set $keys (include "vedette.passwordKey" $user) (include "vedette.usersSecretKey" $user) }}
{{- end }}
{{- if not $.Values.auth.existingSecret }}
{{- $errors = append $errors "auth.existingSecretKeys: this value requires auth.existingSecret" }}
{{- end }}
{{- if lt (values $keys | uniq | len) (len $keys) }}
{{- $errors = append $errors "auth.existingSecretKeys: two users would share a password. Give each user its own key" }}
{{- end }}
{{- range $default, $key := . }}
{{- if not (hasKey $keys $default) }}
{{- $errors = append $errors (printf "auth.existingSecretKeys.%s: the keys that can be renamed are %s" $default (keys $keys | sortAlpha | join ", ")) }}
{{- else if hasPrefix "active-" $key }}
{{- $errors = append $errors (printf "auth.existingSecretKeys.%s: the prefix active- is reserved. Choose another name" $default) }}
{{- end }}
{{- end }}
{{- end }}

{{- if not (or .Values.serviceAccount.create .Values.serviceAccount.name) }}
{{- $errors = append $errors "serviceAccount.name: this value is required if serviceAccount.create is false" }}
{{- end }}

{{- $containers := list "prepare" "copy-server" "redis" "sentinel" "supervisor" "exporter" }}
{{- $volumes := list "config" "secrets" "scripts" "tmp" "tls" "state" "data" "server" "console" "exporter-tmp" "exporter-credentials" }}
{{- range $section := list "replica" "sentinel" "supervisor" }}
{{- range $key := list "checksum/config" "kubectl.kubernetes.io/default-container" }}
{{- if or (index $.Values $section "podAnnotations" | default dict | dig $key "") ($.Values.podAnnotations | default dict | dig $key "") }}
{{- $errors = append $errors (printf "podAnnotations: the chart sets the annotation %s itself. Remove it" $key) | uniq }}
{{- end }}
{{- end }}
{{- range $key, $reserved := dict "sidecars" $containers "extraInitContainers" $containers "extraVolumes" $volumes }}
{{- range index $.Values $section $key }}
{{- if has .name $reserved }}
{{- $errors = append $errors (printf "%s.%s: the chart uses the name %s itself. Choose another name" $section $key .name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- range .Values.supervisor.extraEnv }}
{{- if has .name (list "HOME" "PATH" "VEDETTE_NAMESPACE" "VEDETTE_POD" "VEDETTE_CONSOLE_PASSWORD_FILE") }}
{{- $errors = append $errors (printf "supervisor.extraEnv: the chart sets the variable %s itself. Remove it" .name) }}
{{- end }}
{{- end }}

{{- if and .Values.extraObjects .Values.configFile }}
{{- $errors = append $errors "extraObjects: without a Helm release, nothing would track or delete these objects. Create them with `kubectl apply`" }}
{{- end }}

{{- with include "vedette.redisResources" . | fromYaml | dig "limits" "memory" "" }}
{{- $maxmemory := include "vedette.maxmemory" $ | int64 }}
{{- if le (include "vedette.toBytes" . | int64) $maxmemory }}
{{- $errors = append $errors (printf "replica.resources.limits.memory: %v is not above maxmemory (%dMi), so Kubernetes would kill a full node. Raise the limit, or lower size or config.redis.config.maxmemory" . (div $maxmemory 1048576)) }}
{{- end }}
{{- end }}

{{- /* Helm merges most `resources` with their defaults, so a raised request can exceed a default limit. */}}
{{- range $section := list "replica" "sentinel" "supervisor" "roleLabeler" "initContainers" "metrics" }}
{{- $resources := (get $.Values $section).resources | default dict }}
{{- range $resource, $converter := dict "cpu" "vedette.toMillicores" "memory" "vedette.toBytes" }}
{{- $request := get ($resources.requests | default dict) $resource }}
{{- $limit := get ($resources.limits | default dict) $resource }}
{{- if and $request $limit (gt (include $converter $request | int64) (include $converter $limit | int64)) }}
{{- $errors = append $errors (printf "%s.resources.requests.%s: %v is above the limit of %v. Raise %[1]s.resources.limits.%[2]s too" $section $resource $request $limit) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* `vedette up` keeps the deployed sizes itself. */}}
{{- if and .Values.persistence.enabled (not .Values.configFile) (not (include "vedette.canLookUp" .)) }}
{{- range $component, $section := dict "redis" "replica" "supervisor" "supervisor" }}
{{- if not (get $.Values $section).persistence.size }}
{{- $errors = append $errors (printf "%s.persistence.size: this value is required without access to Kubernetes, because the size must stay the same when maxmemory changes. Set it to the deployed size, or to %s for a new cluster" $section (include "vedette.derivedVolumeSize" (dict "root" $ "component" $component))) }}
{{- end }}
{{- end }}
{{- end }}

{{- $profiles := toJson .Values.config.profile }}
{{- if and (contains `"store"` $profiles) (contains `"cache"` $profiles) }}
{{- $errors = append $errors "config.profile: `cache` evicts keys and `store` does not. Choose one of them" }}
{{- end }}

{{- if or (ne (.Values.config.durability | default "async") "async") (contains `"store"` $profiles) }}
{{- if not .Values.persistence.enabled }}
{{- $errors = append $errors "persistence.enabled: deleting the data pods would lose all data, despite config.durability or the profile `store`. Enable persistence, or remove that setting if the cluster is a cache" }}
{{- end }}
{{- if gt (dig "redis" "config" "min-replicas-to-write" 1 .Values.config | int) (int .Values.replica.replicas) }}
{{- $errors = append $errors "replica.replicas: no write would be accepted, because config.durability or the profile `store` requires more replicas. Add replicas, or remove that setting" }}
{{- end }}
{{- end }}

{{- /* `vedette up` always passes the name of the application's user. */}}
{{- if and (dig "security" "application" "" .Values.config) (not .Values.configFile) (not (and .Values.auth.enabled (eq .Values.auth.mode "acl"))) }}
{{- $errors = append $errors "config.security.application: this value requires auth.enabled and auth.mode acl" }}
{{- end }}

{{- range $key := list "podSecurityContext" "containerSecurityContext" }}
{{- if hasKey (index $.Values $key | default dict) "enabled" }}
{{- $errors = append $errors (printf "%s.enabled: Kubernetes has no such field. Remove it; to omit a default field, set that field to null" $key) }}
{{- end }}
{{- end }}

{{- $securityContext := mergeOverwrite (include "vedette.podSecurityContext" . | fromYaml) (.Values.containerSecurityContext | default dict) }}
{{- if and $securityContext.runAsNonRoot (eq (toString $securityContext.runAsUser) "0") }}
{{- $errors = append $errors (printf "%sSecurityContext.runAsUser: Kubernetes starts no container as root while runAsNonRoot is true. Choose another user ID" (hasKey (.Values.containerSecurityContext | default dict) "runAsUser" | ternary "container" "pod")) }}
{{- end }}

{{- if and (eq .Values.engine "redis") (has (.Values.image.repository | default "redis") (list "redis" "library/redis")) (regexMatch "^[1-6]([.-]|$)" (.Values.image.tag | default "")) }}
{{- $errors = append $errors (printf "image.tag: Vedette requires Redis 7.0 or later, but the tag is %s" .Values.image.tag) }}
{{- end }}

{{- /* This rule follows checkServerHasModules in src/config/rules/module-rules.ts. */}}
{{- if and (include "vedette.modules" .) (or (ne .Values.engine "redis") (regexMatch `(^|/)redis:[1-7]([.@-]|$)` (include "vedette.serverImage" .))) }}
{{- $errors = append $errors (printf "config.redis.modules: the image %s does not contain the modules of Redis 8. Use an official image of Redis 8, or remove this value and load other modules with config.redis.config.loadmodule" (include "vedette.serverImage" .)) }}
{{- end }}

{{- $errors = concat $errors (include "vedette.upgradeErrors" . | fromJsonArray) }}

{{- if $errors }}
{{- $errors = append $errors (include "vedette.evictionConsent" .) | compact }}
{{- fail (printf "\n\nInvalid values; nothing was changed:\n\n- %s" (join "\n- " $errors)) }}
{{- end }}
