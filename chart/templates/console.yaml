{{- include "vedette.applyDefaults" . -}}
{{- /* The supervisor's container runs the console (src/runtimes/kubernetes/pod-services.ts). */}}
{{- if .Values.console.enabled }}
{{- $values := .Values.console }}
{{- $console := dict "root" . "suffix" "console" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (merge (dict "annotations" $values.service.annotations) $console) | nindent 2 }}
spec:
  selector:
    {{- include "vedette.selectorLabels" (dict "root" . "component" "supervisor") | nindent 4 }}
  ports:
    - { name: http, port: {{ int $values.service.port }}, targetPort: console, protocol: TCP }

{{- if not $values.existingSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "vedette.consoleSecretName" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "vedette.metadata" (merge (dict "annotations" (dict "helm.sh/resource-policy" "keep")) $console) | nindent 2 }}
data:
  password: {{ dig "data" "password" "" $existing | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}

{{- if $values.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "vedette.metadata" (merge (dict "annotations" $values.ingress.annotations) $console) | nindent 2 }}
spec:
  {{- with $values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote $values.ingress.host }}]
      {{- with $values.ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote $values.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "vedette.fullname" . }}-console
                port: { name: http }
{{- end }}
{{- end }}
