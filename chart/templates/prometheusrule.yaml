{{- include "vedette.applyDefaults" . -}}
{{- /*
Applies `metrics.alerts` and the cluster's size to the rules in files/alerts.yaml, which are the same in every runtime.
*/}}
{{- if and .Values.metrics.enabled (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
{{- $file := include "vedette.alertsFile" . | fromJson }}
{{- $replicas := int .Values.replica.replicas }}
{{- $defaultPolicy := toJson .Values.config.profile | contains `"cache"` | ternary "allkeys-lru" "noeviction" }}
{{- $isCache := dig "redis" "config" "maxmemory-policy" $defaultPolicy .Values.config | hasPrefix "allkeys-" }}
{{- /* `vedette up` puts defaults into `metrics.alerts`, so only the file shows which alerts the user has named. */}}
{{- $monitoring := (include "vedette.configFile" . | fromYaml).monitoring }}
{{- $named := kindIs "map" $monitoring | ternary $monitoring dict | dig "alerts" dict | default dict }}
{{- $rules := $file.recordingRules }}
{{- range $file.alerts }}
{{- $setting := get ($.Values.metrics.alerts | default dict) .rule.alert }}
{{- if not (or (has (toString $setting) (list "off" "false")) (and .requiresReplicas (eq $replicas 0)) (and .omittedForCache $isCache (not (hasKey $named .rule.alert)))) }}
{{- $overrides := kindIs "map" $setting | ternary $setting dict }}
{{- if contains "." ($overrides.for | default "") }}
{{- fail (printf "metrics.alerts.%s.for: Prometheus does not accept fractions such as %s. Use a smaller unit" .rule.alert $overrides.for) }}
{{- end }}
{{- $_ := set .rule "expr" (and $isCache .cacheExpr | default .rule.expr
  | replace "${threshold}" (dig "threshold" .threshold $overrides | toJson)
  | replace "${replicas}" (max 1 $replicas | toString)
  | replace "${majority}" (div $.Values.sentinel.replicas 2 | add1 | toString)
) }}
{{- $rules = append $rules (mergeOverwrite .rule (pick $overrides "for")) }}
{{- end }}
{{- end }}
{{- range append $rules $file.testAlert }}
{{- if and .alert $.Values.metrics.runbooks }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s" (regexReplaceAll "/+$" $.Values.metrics.runbooks "") (get $file.runbooks .alert)) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "rules") | nindent 2 }}
spec:
  groups:
    - name: redis-alerts
      # The Prometheus default is too long for RedisWritesFailing.
      interval: 5s
      rules:
        {{- toYaml $rules | nindent 8 }}
    - name: vedette-test
      rules:
        {{- list $file.testAlert | toYaml | nindent 8 }}
{{- end }}
