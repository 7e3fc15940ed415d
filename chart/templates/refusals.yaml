{{- /* Rejects changes that `vedette up` would refuse or prepare for (src/runtimes/kubernetes/deployment-checks.ts). Works only if Helm can query the Kubernetes API for the current state. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- $in := .Release.Namespace }}
{{- $had := lookup "apps/v1" "StatefulSet" $in (printf "%s-redis" $v.name) | dig "spec" "replicas" 0 | int }}
{{- $ran := lookup "v1" "ConfigMap" $in (printf "%s-topology" $v.name) | dig "data" "vedette.yaml" "" | fromYaml }}
{{- $usual := include "vedette.defaults" . | fromJson }}

{{- if $ran }}
{{- range $kind := list "redis" "sentinel" }}
{{- $port := dig $kind "port" (get $usual $kind).port $ran | int }}
{{- if ne $port (int (get $v $kind).port) }}
{{- fail (printf "config.%s.port: the port cannot be changed, because the nodes have stored each other's addresses with port %d; nothing was changed. To use other ports, install a new release and migrate to it with vedette adopt" $kind $port) }}
{{- end }}
{{- end }}
{{- $replicas := dig "redis" "replicas" $usual.redis.replicas $ran | int }}
{{- if and (not $had) (ge $replicas (int $v.redis.count)) }}
{{- fail (printf "replica.replicas: the master of the existing cluster may be one of the nodes that would be removed; nothing was changed. Install with %d replicas first, then run helm upgrade. To start over without the existing data, run vedette clean" $replicas) }}
{{- end }}
{{- end }}

{{- if and $had $ran }}
{{- range $key, $value := dict "storage" "replica.persistence.size" "storageClass" "replica.persistence.storageClass" "supervisorStorage" "vedette.storage" }}
{{- if ne (dig "kubernetes" $key (get $usual $key) $ran | toString) (get $v $key | default "" | toString) }}
{{- fail (printf "%s: Kubernetes does not allow changes to the volumes of a StatefulSet; nothing was changed. Revert this value. To expand a volume, edit its PersistentVolumeClaim (kubectl edit pvc)" $value) }}
{{- end }}
{{- end }}
{{- range $key, $value := dict "auth" "auth.enabled" "tls" "tls.existingSecret" }}
{{- if ne (dig "security" $key "" $ran | toString) (fromYaml $v.file | dig "security" $key "" | toString) }}
{{- fail (printf "%s: this setting cannot be changed in a rolling update, because the new pods could not communicate with the old ones; nothing was changed. Run helm uninstall, then helm install; volumes and passwords are kept" $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* On a scale-down, the surplus pods terminate together with the last remaining pod. A master among them could switch over to a pod that is being removed. */}}
{{- if gt $had (int $v.redis.count) }}
{{- range untilStep 1 $had 1 }}
{{- if eq (lookup "v1" "Pod" $in (printf "%s-redis-%d" $v.name .) | dig "metadata" "labels" "vedette.io/role" "") "master" }}
{{- fail (printf "replica.replicas: redis-%d is the master and could switch over to a pod that is being removed; nothing was changed. First run: kubectl vedette -n %s --cluster %s switchover --to redis-0" . $in $v.name) }}
{{- end }}
{{- end }}
{{- end }}
