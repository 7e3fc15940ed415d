{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "ingress") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" .) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "vedette.selectorLabels" (dict "root" .) | nindent 14 }}
    - from:
        - podSelector:
            matchLabels:
              {{ include "vedette.fullname" . }}-client: "true"
        {{- with .Values.networkPolicy.clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - { port: {{ include "vedette.port" (dict "root" . "component" "redis") }}, protocol: TCP }
        - { port: {{ include "vedette.port" (dict "root" . "component" "sentinel") }}, protocol: TCP }
    {{- if .Values.metrics.enabled }}
    - from:
        {{- toYaml .Values.networkPolicy.metricsClients | nindent 8 }}
      ports:
        - { port: {{ int .Values.metrics.exporterPort }}, protocol: TCP }
        - { port: {{ int .Values.metrics.supervisorPort }}, protocol: TCP }
    {{- end }}
    {{- if .Values.console.enabled }}
    - from:
        {{- toYaml .Values.networkPolicy.consoleClients | nindent 8 }}
      ports:
        - { port: 6480, protocol: TCP }
    {{- end }}
{{- end }}
