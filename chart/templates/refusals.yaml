{{- /* Changes that `vedette up` would refuse or prepare (src/runtimes/kubernetes/deployment-checks.ts), as far as Kubernetes can be asked what runs. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- $in := .Release.Namespace }}
{{- $had := lookup "apps/v1" "StatefulSet" $in (printf "%s-redis" $v.name) | dig "spec" "replicas" 0 | int }}
{{- $ran := lookup "v1" "ConfigMap" $in (printf "%s-topology" $v.name) | dig "data" "vedette.yaml" "" | fromYaml }}
{{- $usual := include "vedette.defaults" . | fromJson }}

{{- if $ran }}
{{- range $kind := list "redis" "sentinel" }}
{{- $port := dig $kind "port" (get $usual $kind).port $ran | int }}
{{- if ne $port (int (get $v $kind).port) }}
{{- fail (printf "config.%s.port: its nodes remember one another at port %d; nothing was touched. For other ports install another release, and have it adopt this one" $kind $port) }}
{{- end }}
{{- end }}
{{- $replicas := dig "redis" "replicas" $usual.redis.replicas $ran | int }}
{{- if and (not $had) (ge $replicas (int $v.redis.count)) }}
{{- fail (printf "replica.replicas: its master may be one of the nodes that would leave; nothing was touched. Install it with %d first, then upgrade. To begin anew, without its data: vedette clean" $replicas) }}
{{- end }}
{{- end }}

{{- if and $had $ran }}
{{- range $key, $value := dict "storage" "replica.persistence.size" "storageClass" "replica.persistence.storageClass" "supervisorStorage" "vedette.storage" }}
{{- if ne (dig "kubernetes" $key (get $usual $key) $ran | toString) (get $v $key | default "" | toString) }}
{{- fail (printf "%s: Kubernetes changes the disks of no StatefulSet; nothing was touched. Put it back: a disk grows by its PersistentVolumeClaim (kubectl edit pvc)" $value) }}
{{- end }}
{{- end }}
{{- range $key, $value := dict "auth" "auth.enabled" "tls" "tls.existingSecret" }}
{{- if ne (dig "security" $key "" $ran | toString) (fromYaml $v.file | dig "security" $key "" | toString) }}
{{- fail (printf "%s: pods are replaced one by one, and new ones would not hear the others; nothing was touched. helm uninstall, then helm install: disks and passwords stay" $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Pods that are too many end together, and with them the last one that stays: a master among them might hand over to one that leaves. */}}
{{- if gt $had (int $v.redis.count) }}
{{- range untilStep 1 $had 1 }}
{{- if eq (lookup "v1" "Pod" $in (printf "%s-redis-%d" $v.name .) | dig "metadata" "labels" "vedette.io/role" "") "master" }}
{{- fail (printf "replica.replicas: redis-%d is master, and might hand over to a pod that leaves; nothing was touched. First: kubectl vedette -n %s --cluster %s switchover --to redis-0" . $in $v.name) }}
{{- end }}
{{- end }}
{{- end }}
