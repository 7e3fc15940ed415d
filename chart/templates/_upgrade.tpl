{{/*
Returns the changes to an existing cluster that cannot work, as a JSON list of messages. These checks need `lookup`, so they
do not run for `helm rollback`, `helm template` or Argo CD. Except for the name, the defaults, the durability and the modules, they only refuse earlier: without them,
the affected pods wait or halt the rollout (src/runtimes/kubernetes/running-peers.ts, assets/lib/pod-termination.sh).
*/}}
{{- define "vedette.upgradeErrors" -}}
{{- $name := include "vedette.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $configMap := lookup "v1" "ConfigMap" $namespace (printf "%s-topology" $name) }}
{{- $deployed := dig "data" "vedette.yaml" "" $configMap | fromYaml }}
{{- $desired := include "vedette.configFile" . | fromYaml }}
{{- $dataNodes := lookup "apps/v1" "StatefulSet" $namespace (printf "%s-redis" $name) }}
{{- $podCount := dig "spec" "replicas" 0 $dataNodes | int }}
{{- $errors := list }}

{{- /* An operator removes the annotation if the later supervisor has never started. */}}
{{- $format := dig "metadata" "annotations" "vedette.io/state-format" "0" $configMap | int }}
{{- if gt $format (include "vedette.stateFormat" . | int) }}
{{- $errors = append $errors (printf "this is a downgrade: the cluster has state format %d, and chart %s reads formats up to %s. A migration cannot be undone, so use the deployed chart or a later one. If the deployed chart's supervisor has never started, first run `kubectl -n %s annotate configmap %s-topology vedette.io/state-format-`" $format .Chart.Version (include "vedette.stateFormat" .) $namespace $name) }}
{{- end }}

{{- /* A release can include this chart several times. The chart path, which contains the alias, identifies each one. */}}
{{- range lookup "apps/v1" "StatefulSet" $namespace "" | dig "items" list }}
{{- $isSameRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}
{{- $isSameChart := eq (dig "annotations" "vedette.io/chart-path" "" .metadata) (dir $.Template.BasePath) }}
{{- $deployedName := dig "labels" "app.kubernetes.io/instance" "" .metadata }}
{{- if and $isSameRelease $isSameChart (not $dataNodes) (ne $deployedName $name) }}
{{- $errors = append $errors (printf "fullnameOverride: renaming the cluster from %s to %s would replace it with an empty one. Set this value to %s, or install a new release and migrate to it with `vedette adopt`" $deployedName $name $deployedName) | uniq }}
{{- end }}
{{- end }}

{{- /* A ready pod proves which user can read the volumes, so reverting a halted rollout is never refused. */}}
{{- $containerUserId := dig "runAsUser" 0 (.Values.containerSecurityContext | default dict) }}
{{- $userId := $containerUserId | default (include "vedette.podSecurityContext" . | fromYaml).runAsUser | int }}
{{- $deployedUserId := dig "spec" "template" "spec" dict $dataNodes | include "vedette.userId" | int }}
{{- $firstPod := lookup "v1" "Pod" $namespace (printf "%s-redis-0" $name) }}
{{- $ownerId := dig "spec" dict $firstPod | include "vedette.userId" | int }}
{{- if and .Values.persistence.enabled $userId $ownerId (ne $userId $deployedUserId) (ne $userId $ownerId) }}
{{- range dig "status" "conditions" list $firstPod }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $errors = append $errors (printf "%sSecurityContext.runAsUser: user %d cannot read the existing volumes. Set this value to %d, or install a new release and migrate to it with `vedette adopt`" (empty $containerUserId | ternary "pod" "container") $userId $ownerId) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Kubernetes replaces the first pod last, so reverting an incomplete upgrade is not refused. */}}
{{- $image := include "vedette.serverImage" . }}
{{- $readable := include "vedette.rdbVersion" (dict "root" . "image" $image) | int }}
{{- $target := include "vedette.featureRelease" $image | split ":" }}
{{- $isFirstPodReady := false }}
{{- range dig "status" "conditions" list $firstPod }}
{{- $isFirstPodReady = or $isFirstPodReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- /* The volumes and the configuration outlive `helm uninstall`. An operator removes the annotation to skip this check. */}}
{{- $recordedImage := dig "metadata" "annotations" "vedette.io/server-image" "" $configMap }}
{{- $uninstalled := ternary (list (dict "name" "redis" "image" $recordedImage)) list .Values.persistence.enabled }}
{{- $isUninstalled := not (or $dataNodes $firstPod) }}
{{- $correction := printf ". If no volume has data from that version, run `kubectl -n %s annotate configmap %s-topology vedette.io/server-image-`" $namespace $name }}
{{- range dig "spec" "containers" (dig "spec" "template" "spec" "containers" $uninstalled $dataNodes) $firstPod }}
{{- $written := include "vedette.rdbVersion" (dict "root" $ "image" (.image | default "")) | int }}
{{- $running := include "vedette.featureRelease" (.image | default "") | split ":" }}
{{- if and (eq .name "redis") $running._1 $target._1 }}
{{- /* These rules follow canLoadRdb in src/cluster/versions/version-compatibility.ts. Redis and Valkey share RDB versions up to 11. */}}
{{- $isSameProduct := eq $running._0 $target._0 }}
{{- $isUpgrade := and $isSameProduct (semverCompare (printf ">=%s" $running._1) $target._1) }}
{{- $limit := ternary $readable (min 11 ($readable | default 11)) $isSameProduct | int }}
{{- if and (or $isFirstPodReady $isUninstalled) (not (or $isUpgrade (and $written (le $written $limit)))) }}
{{- $errors = append $errors (printf "image.tag: %s %s load the data of %s, which the cluster runs (RDB version %v). Keep that version, or restore an earlier backup into a new release%s" $image (empty $written | ternary "may be unable to" "cannot") .image ($written | default "unknown") (ternary $correction "" $isUninstalled)) }}
{{- else if and (not $.Values.image.tag) (ne $running._1 $target._1) }}
{{- $errors = append $errors (printf "image.tag: the cluster runs %s, but this chart's default is %s, and an upgrade may be irreversible. Set this value to the running version. To upgrade, run `kubectl vedette -n %s --cluster %s switchover --to redis-0`, then set it to the new version" .image $image $namespace $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* These rules follow src/config/changed-defaults.ts. */}}
{{- if and $deployed (lt (dig "metadata" "annotations" "vedette.io/defaults" "1" $configMap | int) 2) }}
{{- $profiles := toJson $desired.profile }}
{{- $directives := ($desired.redis | default dict).config | default dict }}
{{- $isCache := contains `"cache"` $profiles }}
{{- if not (or $isCache (contains `"store"` $profiles) (hasKey $directives "maxmemory-policy")) }}
{{- $errors = append $errors "config.profile: the default has changed, so a full cluster would reject writes instead of evicting keys. To keep the previous behavior, add `--set config.profile=cache`. To accept the new one, add `--set config.redis.config.maxmemory-policy=noeviction`" }}
{{- end }}
{{- if and (not $desired.durability) (not $isCache) (ge (int .Values.replica.replicas) 2) (eq (include "vedette.durability" .) "fenced") }}
{{- $errors = append $errors "config.durability: the default has changed, so a master would reject writes within 4 s of losing its last replica. To keep the previous behavior, add `--set config.durability=async`. To accept the new one, add `--set config.durability=fenced`" }}
{{- end }}
{{- range $component := ternary (list "redis" "sentinel") list (eq .Values.podAntiAffinity "spread") }}
{{- $hosts := list }}
{{- range lookup "apps/v1" "StatefulSet" $namespace (printf "%s-%s" $name $component) | dig "spec" "replicas" 0 | int | until }}
{{- $hosts = append $hosts (lookup "v1" "Pod" $namespace (printf "%s-%s-%d" $name $component .) | dig "spec" "nodeName" "") | compact }}
{{- end }}
{{- if ne (len $hosts) (uniq $hosts | len) }}
{{- $errors = append $errors "podAntiAffinity: the default has changed to `spread`, but pods share a Kubernetes node, and their volumes may be unable to leave it. Add `--set podAntiAffinity=soft`, which keeps the previous behavior; a later upgrade can change it" | uniq }}
{{- end }}
{{- end }}
{{- end }}

{{- /* An operator removes the annotation to accept a lower level. */}}
{{- $ranks := dict "async" 0 "fenced" 1 "confirmed" 2 }}
{{- $applied := dig "metadata" "annotations" "vedette.io/durability" "async" $configMap }}
{{- $durability := include "vedette.durability" . }}
{{- if lt (get $ranks $durability | int) (get $ranks $applied | int) }}
{{- $errors = append $errors (printf "config.durability: the durability would drop from %s to %s, so a failover could lose more writes. Restore that value, the profile or replica.replicas. To accept the risk, first run `kubectl -n %s annotate configmap %s-topology vedette.io/durability-`" $applied $durability $namespace $name) }}
{{- end }}

{{- /* An operator removes the annotation to accept the removal. This rule follows src/cluster/changes/module-change.ts. */}}
{{- $modules := include "vedette.modules" . | splitList "," }}
{{- range dig "metadata" "annotations" "vedette.io/modules" "" $configMap | splitList "," | compact }}
{{- if not (has . $modules) }}
{{- $errors = append $errors (printf "config.redis.modules: the nodes would no longer load %s, and a node cannot start while its files have a key, an index or a command of a missing module. Restore that value. To remove the module, delete those keys and indexes, run BGREWRITEAOF on every node, and then run `kubectl -n %s annotate configmap %s-topology vedette.io/modules-`" . $namespace $name) }}
{{- end }}
{{- end }}

{{- if $deployed }}
{{- $engine := $deployed.engine | default "redis" }}
{{- if ne $engine ($desired.engine | default "redis") }}
{{- $errors = append $errors (printf "engine: another server may be unable to load the existing data. Set this value to %s, or install a new release and migrate to it with `vedette adopt`" $engine) }}
{{- end }}

{{- range $component, $default := dict "redis" 6379 "sentinel" 26379 }}
{{- $port := dig $component "port" $default $deployed | int }}
{{- if ne $port (dig $component "port" $default $desired | int) }}
{{- $errors = append $errors (printf "config.%s.port: the nodes have stored each other's addresses with port %d. To use other ports, install a new release and migrate to it with `vedette adopt`" $component $port) }}
{{- end }}
{{- end }}

{{- $replicas := dig "redis" "replicas" 2 $deployed | int }}
{{- if and .Values.persistence.enabled (not $podCount) (gt $replicas (int .Values.replica.replicas)) }}
{{- $errors = append $errors (printf "replica.replicas: the master of the existing cluster may be one of the nodes that would be removed. Install with %d replicas first, then run `helm upgrade`. To start over without the existing data, run `kubectl -n %s delete pvc,secret,configmap,service -l app.kubernetes.io/name=vedette,app.kubernetes.io/instance=%s`" $replicas $namespace $name) }}
{{- end }}

{{- range $key, $value := dict "auth" "auth" "tls" "tls.existingSecret" }}
{{- if and $podCount (ne (dig "security" $key "" $deployed | toString) (dig "security" $key "" $desired | toString)) }}
{{- $errors = append $errors (printf "%s: a rolling update cannot change this setting, because the new pods could not communicate with the old ones. Run `helm uninstall`, then `helm install`; persistent volumes and passwords are kept" $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $component, $section := dict "redis" "replica" "sentinel" "sentinel" "supervisor" "supervisor" }}
{{- with lookup "apps/v1" "StatefulSet" $namespace (printf "%s-%s" $name $component) }}
{{- $claim := dig "spec" "volumeClaimTemplates" (list dict) . | first }}
{{- $size := dig "spec" "resources" "requests" "storage" "0" $claim }}
{{- $values := get $.Values $section }}
{{- $class := include "vedette.storageClass" (dict "root" $ "values" $values) }}
{{- $changed := list }}
{{- if ne (not (empty $claim)) $.Values.persistence.enabled }}
{{- $changed = list "persistence.enabled" }}
{{- else if $claim }}
{{- if ne (dig "spec" "storageClassName" "" $claim) $class }}
{{- $changed = append $changed (printf "%s.persistence.storageClass (or the top-level or global StorageClass)" $section) }}
{{- end }}
{{- if ne (dig "metadata" "annotations" dict $claim | toJson) ($values.persistence.annotations | default dict | toJson) }}
{{- $changed = append $changed (printf "%s.persistence.annotations" $section) }}
{{- end }}
{{- if ne (include "vedette.toBytes" $size) (include "vedette.toBytes" ($values.persistence.size | default $size)) }}
{{- $changed = append $changed (printf "%s.persistence.size" $section) }}
{{- end }}
{{- end }}
{{- range $changed }}
{{- $errors = append $errors (printf "%s: Kubernetes does not allow changes to the volumes of a StatefulSet. Revert this value. To expand or annotate a volume, run `kubectl edit pvc`" .) | uniq }}
{{- end }}
{{- end }}
{{- end }}

{{- /* All pods terminate at once, and a removed master waits only a minute for redis-0 to restart and resync. */}}
{{- if and (gt $podCount 1) (eq (int .Values.replica.replicas) 0) }}
{{- range untilStep 1 $podCount 1 }}
{{- if eq (lookup "v1" "Pod" $namespace (printf "%s-redis-%d" $name .) | dig "metadata" "labels" "vedette.io/role" "") "master" }}
{{- $errors = append $errors (printf "replica.replicas: redis-%d is the master, and no running replica would remain to take over. First run `kubectl vedette -n %s --cluster %s switchover --to redis-0`" . $namespace $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* These rules follow planStandbyDeployment in src/features/kubernetes/standby-deployment.ts. */}}
{{- $source := include "vedette.standbyOf" . }}
{{- $standby := lookup "v1" "ConfigMap" $namespace (printf "%s-state" $name) | dig "data" "standby.json" "{}" | fromJson }}
{{- if and $source $podCount (ne $source ($standby.of | default "")) (ne $source (($deployed.standby | default dict).of | default "")) }}
{{- $errors = append $errors "config.standby.of: a running cluster cannot become a standby or change its source. Run `helm uninstall`, then `helm install`; persistent volumes and passwords are kept" }}
{{- else if and (not $source) $standby.of (ne $standby.phase "promoted") }}
{{- $errors = append $errors (printf "config.standby.of: the cluster is a standby, and only `vedette promote` ends that. Set this value to %s" $standby.of) }}
{{- end }}

{{- toJson $errors }}
{{- end }}

{{/* The format of the supervisor's state that this chart's version of Vedette writes. */}}
{{- define "vedette.stateFormat" -}}
{{- .Files.Get "files/state-format.txt" | trim }}
{{- end }}

{{/*
Describes the consent that new memory settings need, or is empty. A replaced pod checks them against the running master
(assertPodKeepsKeys in src/runtimes/kubernetes/running-peers.ts). Helm sees neither the data nor the consent, so this text
only accompanies a refusal. The commands cover every node, because the master changes during a rollout.
*/}}
{{- define "vedette.evictionConsent" -}}
{{- $name := include "vedette.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $deployed := lookup "v1" "ConfigMap" $namespace (printf "%s-topology" $name) | dig "data" "vedette.yaml" "" | fromYaml }}
{{- $desired := include "vedette.configFile" . | fromYaml }}
{{- $podCount := lookup "apps/v1" "StatefulSet" $namespace (printf "%s-redis" $name) | dig "spec" "replicas" 0 | int }}
{{- $commands := list }}
{{- if and $deployed .Values.persistence.enabled }}
{{- range until $podCount }}
{{- $node := printf "redis-%d" . }}
{{- $from := include "vedette.memorySettings" (dict "file" $deployed "node" $node) | fromJson }}
{{- $to := include "vedette.memorySettings" (dict "file" $desired "node" $node) | fromJson }}
{{- /* These rules follow describeEviction in src/cluster/changes/memory-change.ts, for data of an unknown size. */}}
{{- $isLower := or (eq $from.limit "0") (lt (int64 $to.limit) (int64 $from.limit)) }}
{{- $isWider := and (hasPrefix "volatile-" $from.policy) (not (hasPrefix "volatile-" $to.policy)) }}
{{- if and (ne $to.policy "noeviction") (or (eq $from.policy "noeviction") (and (ne $to.limit "0") (or $isLower $isWider))) }}
{{- $commands = append $commands (printf "kubectl vedette -n %s --cluster %s connect %s -- CONFIG SET maxmemory %s maxmemory-policy %s" $namespace $name $node $to.limit $to.policy) }}
{{- end }}
{{- end }}
{{- end }}
{{- with $commands -}}
size, config.profile or config.redis: the new maxmemory or maxmemory-policy could evict keys. The rollout halts if the policy leaves noeviction or the data does not fit. Restore those values. To accept the loss, first run these commands, which evict the keys that do not fit:
    {{ join "\n    " . }}
{{- end }}
{{- end }}

{{/* The `limit` in bytes and the eviction `policy` that the parsed vedette.yaml `file` gives a `node`, as JSON. */}}
{{- define "vedette.memorySettings" -}}
{{- $redis := .file.redis | default dict }}
{{- $override := get ($redis.nodes | default dict) .node | default dict }}
{{- $directives := merge dict ($override.config | default dict) ($redis.config | default dict) }}
{{- $defaultPolicy := toJson .file.profile | contains `"cache"` | ternary "allkeys-lru" "noeviction" }}
{{- $limit := include "vedette.maxmemory" (dict "Values" (dict "size" (.file.size | default "dev") "config" (dict "redis" (dict "config" ($redis.config | default dict))))) }}
{{- dict "limit" $limit "policy" (dig "maxmemory-policy" $defaultPolicy $directives | toString | lower) | toJson }}
{{- end }}

{{/* The effective durability level, as in getEffectiveDurability (src/cluster/changes/durability-change.ts). */}}
{{- define "vedette.durability" -}}
{{- $config := include "vedette.configFile" . | fromYaml }}
{{- $directives := ($config.redis | default dict).config | default dict }}
{{- $profiles := toJson $config.profile }}
{{- $replicas := dig "replicas" 2 ($config.redis | default dict) | int }}
{{- $isFencedByDefault := and (not $config.durability) (not (contains `"cache"` $profiles)) (ge $replicas 2) }}
{{- $minReplicas := dig "min-replicas-to-write" (or $isFencedByDefault (contains `"store"` $profiles) | ternary 1 0) $directives | int }}
{{- $isFenced := and $minReplicas (dig "min-replicas-max-lag" 10 $directives | int) }}
{{- $level := $config.durability | default "async" }}
{{- if and (eq $level "async") $isFenced }}fenced{{ else }}{{ $level }}{{ end }}
{{- end }}

{{/* The value of `redis.modules`, separated by commas. */}}
{{- define "vedette.modules" -}}
{{- $redis := (include "vedette.configFile" . | fromYaml).redis | default dict }}
{{- $redis.modules | default list | join "," }}
{{- end }}

{{/* The user ID that a pod spec sets for its Redis container, or 0 if it sets none. A service mesh may inject other containers. */}}
{{- define "vedette.userId" -}}
{{- $userId := dig "securityContext" "runAsUser" 0 . }}
{{- range dig "containers" list . }}
{{- if eq .name "redis" }}
{{- $userId = dig "securityContext" "runAsUser" $userId . }}
{{- end }}
{{- end }}
{{- int $userId }}
{{- end }}

{{/* The product and feature version of an image, such as `redis:8.8`. Empty if its name and tag do not show them. */}}
{{- define "vedette.featureRelease" -}}
{{- regexFind `^(redis|valkey):\d+\.\d+` (base .) }}
{{- end }}

{{/* The RDB version that an `image` named redis or valkey writes. Empty if its tag names no known release. */}}
{{- define "vedette.rdbVersion" -}}
{{- with include "vedette.featureRelease" .image }}
{{- $parts := splitList ":" . }}
{{- range get ($.root.Files.Get "files/rdb-versions.json" | fromJson) (first $parts | title) }}
{{- if semverCompare (printf "<=%s" .through) (last $parts) }}
{{- .rdb }}
{{- break }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
