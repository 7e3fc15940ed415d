{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "rbac.authorization.k8s.io/v1"
kind: "RoleBinding"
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
roleRef:
  apiGroup: "rbac.authorization.k8s.io"
  kind: "Role"
  name: "{{ $v.name }}-supervisor"
subjects:
  - kind: "ServiceAccount"
    name: "{{ $v.name }}-supervisor"
---
apiVersion: "rbac.authorization.k8s.io/v1"
kind: "RoleBinding"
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
roleRef:
  apiGroup: "rbac.authorization.k8s.io"
  kind: "Role"
  name: "{{ $v.name }}-role-labeler"
subjects:
  - kind: "ServiceAccount"
    name: "{{ $v.name }}-role-labeler"
