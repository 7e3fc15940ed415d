{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- range $redis := until (int $v.redis.count) }}
---
apiVersion: "v1"
kind: "Service"
metadata:
  name: "{{ $v.name }}-redis-{{ $redis }}"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
  annotations:
    helm.sh/resource-policy: "keep"
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: "{{ $v.name }}-redis-{{ $redis }}"
  ports:
    - name: "redis"
      port: {{ toJson $v.redis.port }}
      targetPort: {{ toJson $v.redis.port }}
      protocol: "TCP"
{{- end }}
{{- range $sentinel := until (int $v.sentinel.count) }}
---
apiVersion: "v1"
kind: "Service"
metadata:
  name: "{{ $v.name }}-sentinel-{{ $sentinel }}"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "sentinel"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
  annotations:
    helm.sh/resource-policy: "keep"
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: "{{ $v.name }}-sentinel-{{ $sentinel }}"
  ports:
    - name: "sentinel"
      port: {{ toJson $v.sentinel.port }}
      targetPort: {{ toJson $v.sentinel.port }}
      protocol: "TCP"
{{- end }}
---
apiVersion: "v1"
kind: "Service"
metadata:
  name: "{{ $v.name }}-master"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  selector:
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    vedette.io/role: "master"
  ports:
    - name: "redis"
      port: {{ toJson $v.redis.port }}
      targetPort: {{ toJson $v.redis.port }}
      protocol: "TCP"
---
apiVersion: "v1"
kind: "Service"
metadata:
  name: "{{ $v.name }}-replicas"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  selector:
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    vedette.io/role: "replica"
  ports:
    - name: "redis"
      port: {{ toJson $v.redis.port }}
      targetPort: {{ toJson $v.redis.port }}
      protocol: "TCP"
---
apiVersion: "v1"
kind: "Service"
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
  selector:
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "sentinel"
  ports:
    - name: "sentinel"
      port: {{ toJson $v.sentinel.port }}
      targetPort: {{ toJson $v.sentinel.port }}
      protocol: "TCP"
---
apiVersion: "v1"
kind: "Service"
metadata:
  name: "{{ $v.name }}-pods"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  clusterIP: "None"
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
