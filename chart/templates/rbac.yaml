{{- include "vedette.applyDefaults" . -}}
{{- if .Values.rbac.create }}
{{- $name := include "vedette.fullname" . }}
{{- $dataPods := include "vedette.podNames" (dict "root" . "component" "redis") | fromJsonArray }}
{{- $nodePods := include "vedette.podNames" (dict "root" . "component" "sentinel") | fromJsonArray | concat $dataPods }}
{{- /*
A scale-down updates the Roles while the removed pods still run. If one of them is the master, its label must be removed
before the new master gets it. The permission therefore covers every name that the StatefulSet can use.
*/}}
{{- $possibleDataPods := list }}
{{- range until 100 }}
{{- $possibleDataPods = append $possibleDataPods (printf "%s-redis-%d" $name .) }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "supervisor" "component" "supervisor") | nindent 2 }}
rules:
  # Kubernetes cannot restrict `list` and `watch` by label.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ toJson $nodePods }}
    verbs: [delete, patch]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ toJson $possibleDataPods }}
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods/log, services]
    resourceNames: {{ toJson $nodePods }}
    verbs: [get]
  # The required verb depends on the Kubernetes version.
  - apiGroups: [""]
    resources: [pods/exec]
    resourceNames: {{ toJson $nodePods }}
    verbs: [get, create]
  {{- if include "vedette.pointInTime" . }}
  # The uninstall hook uses this account to archive the last writes.
  - apiGroups: [""]
    resources: [pods/exec]
    resourceNames: [{{ $name }}-supervisor-0]
    verbs: [get, create]
  {{- end }}
  # The supervisor compares the password Secrets, and `vedette rotate password` updates them.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "vedette.usersSecretName" . | quote }}, {{ $name }}-active-passwords, {{ $name }}-app-credentials]
    verbs: [get, patch]
  # The supervisor creates the next two objects itself, because a GitOps tool must not own them.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}-supervisor]
    verbs: [get, create, update]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-state]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "role-labeler" "component" "role-labeler") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: {{ toJson $possibleDataPods }}
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods/log]
    resourceNames: {{ toJson $nodePods }}
    verbs: [get]
---
# Allows `vedette status`, `vedette history` and a read-only console. The chart does not bind it.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "viewer") | nindent 2 }}
rules:
  # The supervisor serves the read-only commands on a loopback port. The required verb depends on the Kubernetes version.
  - apiGroups: [""]
    resources: [pods/portforward]
    resourceNames: [{{ $name }}-supervisor-0]
    verbs: [get, create]
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ $name }}-supervisor-0]
    verbs: [get]
  # `kubectl vedette` reads the configuration.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-topology]
    verbs: [get]
  # The CLI finds the cluster, and explains why its pods cannot start.
  - apiGroups: [""]
    resources: [pods, events]
    verbs: [list]
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [list]
{{- range list "supervisor" "role-labeler" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "vedette.metadata" (dict "root" $ "suffix" . "component" .) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-{{ . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "vedette.serviceAccountName" (dict "root" $ "component" .) | quote }}
{{- end }}
{{- end }}
