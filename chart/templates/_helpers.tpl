{{/*
Names, labels and images. A helper that takes a dict receives the root context as `root`.
*/}}

{{/* The cluster name: the prefix of all object names, and the master name in Sentinel. */}}
{{- define "vedette.fullname" -}}
{{- $isSubchart := contains "/charts/" .Template.BasePath }}
{{- $suffix := .Values.nameOverride | default (ternary .Chart.Name "" $isSubchart) }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if contains $suffix .Release.Name }}
{{- .Release.Name }}
{{- else }}
{{- printf "%s-%s" .Release.Name $suffix }}
{{- end }}
{{- end }}

{{/*
The labels that select a cluster's pods, or those of one `component`. Vedette finds its pods by these labels, so the name
is always `vedette`, and the instance is the cluster name.
*/}}
{{- define "vedette.selectorLabels" -}}
app.kubernetes.io/name: vedette
app.kubernetes.io/instance: {{ include "vedette.fullname" .root | quote }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* The metadata of the object NAME-`suffix`. Optional: `component`, `labels`, `annotations` and the complete `name`. */}}
{{- define "vedette.metadata" -}}
{{- $root := .root -}}
name: {{ .name | default (printf "%s-%s" (include "vedette.fullname" $root) .suffix) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "vedette.selectorLabels" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ empty $root.Values.configFile | ternary $root.Release.Service "vedette" }}
  {{- $chart := printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" }}
  {{- $versions := dict "app.kubernetes.io/version" $root.Chart.AppVersion "helm.sh/chart" $chart }}
  {{- merge dict (.labels | default dict) ($root.Values.commonLabels | default dict) $versions | toYaml | nindent 2 }}
{{- with merge dict (.annotations | default dict) ($root.Values.commonAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The reference of an `image` mapping. `repository` and `tag` are the defaults for its empty fields. */}}
{{- define "vedette.imageReference" -}}
{{- $registry := .root.Values.global.imageRegistry | default .image.registry }}
{{- $name := list $registry (.image.repository | default .repository) | compact | join "/" }}
{{- list (printf "%s:%s" $name (.image.tag | default .tag)) .image.digest | compact | join "@" }}
{{- end }}

{{- define "vedette.vedetteImage" -}}
{{- include "vedette.imageReference" (dict "root" . "image" .Values.vedette.image "tag" .Chart.AppVersion) }}
{{- end }}

{{- define "vedette.serverImage" -}}
{{- $defaults := dict
  "redis" (dict "repository" "redis" "tag" "8.12.2")
  "valkey" (dict "repository" "valkey/valkey" "tag" "9.2.2")
}}
{{- include "vedette.imageReference" (merge (dict "root" . "image" .Values.image) (get $defaults .Values.engine)) }}
{{- end }}

{{/* The ServiceAccount of a `component`. Data nodes and Sentinels share one, which has no permissions. */}}
{{- define "vedette.serviceAccountName" -}}
{{- $account := .root.Values.serviceAccount }}
{{- if and $account.name (or (not $account.create) (eq .component "supervisor")) }}
{{- $account.name }}
{{- else }}
{{- include "vedette.fullname" .root }}-{{ has .component (list "redis" "sentinel") | ternary "node" .component }}
{{- end }}
{{- end }}

{{/* Not empty if Helm can query Kubernetes. A list request has a response even if the namespace does not exist yet. */}}
{{- define "vedette.canLookUp" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* The rules in files/alerts.yaml as JSON, restricted to this release. JSON quotes a name that looks like a number. */}}
{{- define "vedette.alertsFile" -}}
{{- .Files.Get "files/alerts.yaml" | fromYaml | toRawJson | replace "${cluster}" (include "vedette.fullname" .) | replace "${namespace}" .Release.Namespace }}
{{- end }}

{{- define "vedette.usersSecretName" -}}
{{- .Values.auth.existingSecret | default (printf "%s-users" (include "vedette.fullname" .)) }}
{{- end }}

{{- define "vedette.consoleSecretName" -}}
{{- .Values.console.existingSecret | default (printf "%s-console" (include "vedette.fullname" .)) }}
{{- end }}

{{/* The key in the password Secret that a `user` authenticates with. The user `app` can be renamed in `config`. */}}
{{- define "vedette.passwordKey" -}}
{{- if eq .root.Values.auth.mode "password" -}}
password
{{- else if eq .user "app" }}
{{- dig "security" "application" "name" "app" .root.Values.config }}
{{- else }}
{{- .user }}
{{- end }}
{{- end }}

{{/* The same key after `auth.existingSecretKeys` has renamed it. The active passwords keep the default names. */}}
{{- define "vedette.usersSecretKey" -}}
{{- $key := include "vedette.passwordKey" . }}
{{- get (.root.Values.auth.existingSecretKeys | default dict) $key | default $key }}
{{- end }}

{{/* The number of pods of the `component` redis or sentinel. */}}
{{- define "vedette.nodeCount" -}}
{{- eq .component "redis" | ternary (add1 .root.Values.replica.replicas) (int .root.Values.sentinel.replicas) }}
{{- end }}

{{/* The pod names of the `component` redis or sentinel, as a JSON list. */}}
{{- define "vedette.podNames" -}}
{{- $names := list }}
{{- range until (include "vedette.nodeCount" . | int) }}
{{- $names = append $names (printf "%s-%s-%d" (include "vedette.fullname" $.root) $.component .) }}
{{- end }}
{{- toJson $names }}
{{- end }}

{{/* The port of the `component` redis or sentinel. */}}
{{- define "vedette.port" -}}
{{- dig .component "port" (eq .component "redis" | ternary 6379 26379) .root.Values.config | int }}
{{- end }}

{{/* Converts a Redis size (`2gb`) or a Kubernetes quantity (`2Gi`) to bytes. */}}
{{- define "vedette.toBytes" -}}
{{- $text := kindIs "string" . | ternary . (toJson .) | lower }}
{{- $unit := regexFind "[a-z]*$" $text }}
{{- $exponent := get (dict "k" 1 "m" 2 "g" 3 "t" 4) (trunc 1 $unit) | default 0 }}
{{- $bytes := trimSuffix $unit $text | trim | float64 }}
{{- range until $exponent }}
{{- $bytes = mulf $bytes (ge (len $unit) 2 | ternary 1024 1000) }}
{{- end }}
{{- int64 $bytes }}
{{- end }}

{{/* Converts a Kubernetes CPU quantity (`500m`, `0.5`) to millicores. */}}
{{- define "vedette.toMillicores" -}}
{{- $text := toString . }}
{{- mulf (trimSuffix "m" $text | float64) (hasSuffix "m" $text | ternary 1 1000) | int64 }}
{{- end }}
