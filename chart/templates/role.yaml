{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "rbac.authorization.k8s.io/v1"
kind: "Role"
metadata:
  name: "{{ $v.name }}-supervisor"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "supervisor"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
rules:
  - apiGroups:
      - ""
    resources:
      - "pods"
    verbs:
      - "get"
      - "list"
      - "watch"
  - apiGroups:
      - ""
    resources:
      - "pods/log"
    verbs:
      - "get"
  - apiGroups:
      - ""
    resources:
      - "pods"
    resourceNames:
      {{- range $redis := until (int $v.redis.count) }}
      - "{{ $v.name }}-redis-{{ $redis }}"
      {{- end }}
      {{- range $sentinel := until (int $v.sentinel.count) }}
      - "{{ $v.name }}-sentinel-{{ $sentinel }}"
      {{- end }}
    verbs:
      - "delete"
      - "patch"
  - apiGroups:
      - ""
    resources:
      - "secrets"
    resourceNames:
      - "{{ $v.usersSecret }}"
    verbs:
      - "patch"
  - apiGroups:
      - ""
    resources:
      - "pods/exec"
    resourceNames:
      {{- range $redis := until (int $v.redis.count) }}
      - "{{ $v.name }}-redis-{{ $redis }}"
      {{- end }}
      {{- range $sentinel := until (int $v.sentinel.count) }}
      - "{{ $v.name }}-sentinel-{{ $sentinel }}"
      {{- end }}
    verbs:
      - "get"
      - "create"
  - apiGroups:
      - "coordination.k8s.io"
    resources:
      - "leases"
    resourceNames:
      - "{{ $v.name }}-supervisor"
    verbs:
      - "get"
      - "create"
      - "update"
  - apiGroups:
      - ""
    resources:
      - "configmaps"
    resourceNames:
      - "{{ $v.name }}-state"
    verbs:
      - "create"
      - "patch"
---
apiVersion: "rbac.authorization.k8s.io/v1"
kind: "Role"
metadata:
  name: "{{ $v.name }}-role-labeler"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "role-labeler"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
rules:
  - apiGroups:
      - ""
    resources:
      - "pods"
    verbs:
      - "get"
      - "list"
  - apiGroups:
      - ""
    resources:
      - "pods/log"
    verbs:
      - "get"
  - apiGroups:
      - ""
    resources:
      - "pods"
    resourceNames:
      {{- range $redis := until (int $v.redis.count) }}
      - "{{ $v.name }}-redis-{{ $redis }}"
      {{- end }}
    verbs:
      - "patch"
