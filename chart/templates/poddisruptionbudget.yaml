{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "{{ $v.budgets }}"
kind: "PodDisruptionBudget"
metadata:
  name: "{{ $v.name }}-redis"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "redis"
---
apiVersion: "{{ $v.budgets }}"
kind: "PodDisruptionBudget"
metadata:
  name: "{{ $v.name }}-sentinel"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "sentinel"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "sentinel"
