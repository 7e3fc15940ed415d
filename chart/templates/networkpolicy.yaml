{{- include "vedette.applyDefaults" . -}}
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
{{- if or (not .Values.networkPolicy.allowExternalEgress) .Values.networkPolicy.egress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "egress") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" .) | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "vedette.selectorLabels" (dict "root" .) | nindent 14 }}
    # No selector matches every DNS server, such as a cache on the Kubernetes node.
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    # A policy sees the port behind a Service, which differs on OpenShift.
    - to:
        - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: openshift-dns } }
      ports:
        - { port: 5353, protocol: UDP }
        - { port: 5353, protocol: TCP }
    {{- with concat (.Values.networkPolicy.extraEgress | default list) (.Values.networkPolicy.egress | default list) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- /* A rule with an empty list of ports would allow everything. */}}
{{- with .Values.networkPolicy.kubeAPIServerPorts }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "vedette.metadata" (dict "root" $ "suffix" "api-egress") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "vedette.selectorLabels" (dict "root" $) | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [supervisor, role-labeler, uninstall] }
  policyTypes: [Egress]
  egress:
    # No selector matches the API server, and its addresses can change.
    - ports:
        {{- range . }}
        - { port: {{ int . }}, protocol: TCP }
        {{- end }}
{{- end }}
{{- end }}
{{- end }}
