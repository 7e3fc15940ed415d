{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- if $v.networkPolicy }}
---
apiVersion: "networking.k8s.io/v1"
kind: "NetworkPolicy"
metadata:
  name: "{{ $v.name }}-ingress"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
  policyTypes:
    - "Ingress"
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: "vedette"
              app.kubernetes.io/instance: "{{ $v.name }}"
    - from:
        - podSelector:
            matchLabels:
              {{ $v.name }}-client: "true"
      ports:
        - port: {{ toJson $v.redis.port }}
          protocol: "TCP"
        - port: {{ toJson $v.sentinel.port }}
          protocol: "TCP"
    {{- if $v.metrics }}
    - ports:
        - port: 9121
          protocol: "TCP"
        - port: 9120
          protocol: "TCP"
    {{- end }}
{{- end }}
