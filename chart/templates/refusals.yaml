{{- /* Pods that are too many end together, and lose their addresses at once: a master among them might hand over to one that leaves as well. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- $there := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-redis" $v.name) }}
{{- $had := dig "spec" "replicas" 0 $there | int }}
{{- if gt $had (int $v.redis.count) }}
{{- range untilStep (int $v.redis.count) $had 1 }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-redis-%d" $v.name .) }}
{{- if eq (dig "metadata" "labels" "vedette.io/role" "" $pod) "master" }}
{{- fail (printf "redis-%d is master, and would go with fewer replicas; nothing was touched. First: kubectl vedette -n %s --cluster %s switchover --to redis-0" . $.Release.Namespace $v.name) }}
{{- end }}
{{- end }}
{{- end }}
