{{/*
The parts that all pod templates share. The helpers take `root`, the `component`, and that component's section of the
values as `values`.
*/}}

{{/* The metadata of a pod. Changing `checksum` replaces the pod. */}}
{{- define "vedette.podMetadata" -}}
{{- $all := .root.Values -}}
labels:
  {{- include "vedette.selectorLabels" . | nindent 2 }}
  {{- with merge dict (.values.podLabels | default dict) ($all.podLabels | default dict) ($all.commonLabels | default dict) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
annotations:
  checksum/config: {{ .checksum | quote }}
  kubectl.kubernetes.io/default-container: {{ .component }}
  {{- with merge dict (.values.podAnnotations | default dict) ($all.podAnnotations | default dict) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The security context of all pods. OpenShift assigns the IDs itself. */}}
{{- define "vedette.podSecurityContext" -}}
{{- $securityContext := .Values.podSecurityContext | default dict }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $securityContext = omit $securityContext "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
{{- toYaml $securityContext }}
{{- end }}

{{/* The fields of a pod spec for image pulls, security and scheduling. */}}
{{- define "vedette.podSettings" -}}
{{- $all := .root.Values -}}
serviceAccountName: {{ include "vedette.serviceAccountName" . | quote }}
securityContext:
  {{- include "vedette.podSecurityContext" .root | nindent 2 }}
{{- with concat ($all.global.imagePullSecrets | default list) ($all.imagePullSecrets | default list) }}
imagePullSecrets:
  {{- range . }}
  - {{ kindIs "string" . | ternary (dict "name" .) . | toJson }}
  {{- end }}
{{- end }}
{{- with $all.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .values.nodeSelector | default $all.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.tolerations | default $all.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The affinity and spread constraints of a pod, which avoids the other pods of its component. With `mayShareHost`, that is never required. */}}
{{- define "vedette.podPlacement" -}}
{{- $all := .root.Values }}
{{- $affinity := .values.affinity | default $all.affinity | default dict }}
{{- $avoided := include "vedette.selectorLabels" (dict "root" .root "component" .component) | fromYaml }}
{{- $byHost := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $avoided) }}
{{- $byZone := dict "topologyKey" "topology.kubernetes.io/zone" "labelSelector" (dict "matchLabels" $avoided) -}}
affinity:
  {{- with $affinity }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- if not (hasKey $affinity "podAntiAffinity") }}
  podAntiAffinity:
    {{- if and (eq $all.podAntiAffinity "hard") (not .mayShareHost) }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {{ toJson $byHost }}
    {{- end }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {{ toJson $byHost }}
      - weight: 50
        podAffinityTerm: {{ toJson $byZone }}
  {{- end }}
{{- $constraints := $all.topologySpreadConstraints | default list }}
{{- $hasHostRule := or (hasKey $affinity "podAntiAffinity") (toJson $constraints | contains $byHost.topologyKey) }}
{{- /* Only nodes that could run the pod count, so a cluster with one node works, and so does a drain. */}}
{{- if and (eq $all.podAntiAffinity "spread") (not .mayShareHost) (not $hasHostRule) }}
{{- $constraints = append $constraints (dict "maxSkew" 1 "topologyKey" $byHost.topologyKey "whenUnsatisfiable" "DoNotSchedule" "nodeTaintsPolicy" "Honor") }}
{{- end }}
{{- with $constraints }}
{{- $own := dict "labelSelector" (dict "matchLabels" (include "vedette.selectorLabels" $ | fromYaml)) }}
topologySpreadConstraints:
  {{- range . }}
  - {{ hasKey . "labelSelector" | ternary . (merge dict . $own) | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The fields that all containers have. `image` is vedette, server or exporter. */}}
{{- define "vedette.containerSettings" -}}
{{- $all := .root.Values }}
{{- if eq .image "vedette" -}}
image: {{ include "vedette.vedetteImage" .root | quote }}
imagePullPolicy: {{ $all.vedette.image.pullPolicy }}
{{- else if eq .image "server" -}}
image: {{ include "vedette.serverImage" .root | quote }}
imagePullPolicy: {{ $all.image.pullPolicy }}
{{- else -}}
image: {{ include "vedette.imageReference" (dict "root" .root "image" $all.metrics.image) | quote }}
imagePullPolicy: {{ $all.metrics.image.pullPolicy }}
{{- end }}
securityContext:
  {{- toYaml $all.containerSecurityContext | nindent 2 }}
resources:
  {{- toYaml .resources | nindent 2 }}
# Shows the end of the log in `kubectl describe pod` and `vedette status` if the container fails.
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/*
The init container of every pod (src/runtimes/kubernetes/prepare-pod.ts). It validates the configuration, writes the files
that the pod's process starts from, and copies the shell scripts out of the Vedette image.
*/}}
{{- define "vedette.prepareContainer" -}}
- name: prepare
  {{- include "vedette.containerSettings" (dict "root" .root "image" "vedette" "resources" .root.Values.initContainers.resources) | nindent 2 }}
  command: [node, /vedette/dist/pod.js]
  volumeMounts:
    - { name: config, mountPath: /config, readOnly: true }
    - { name: secrets, mountPath: /secrets, readOnly: true }
    - { name: scripts, mountPath: /scripts }
    - { name: state, mountPath: /state }
    {{- if has .component (list "redis" "sentinel") }}
    - { name: data, mountPath: /data }
    {{- if include "vedette.standbyOf" .root }}
    - { name: records, mountPath: /records, readOnly: true }
    {{- end }}
    {{- end }}
    {{- include "vedette.tlsMount" .root | nindent 4 }}
{{- end }}

{{/*
A probe that succeeds while the server listens. A TLS server logs an error for each connection without a handshake, so the
probe then looks for the port in the pod's socket tables, where 0A is the state LISTEN.
*/}}
{{- define "vedette.listeningProbe" -}}
{{- $port := include "vedette.port" . }}
{{- if .root.Values.tls.existingSecret -}}
exec:
  command: [grep, -qs, {{ printf ":%04X [0:]* 0A " (int $port) | quote }}, /proc/net/tcp, /proc/net/tcp6]
{{- else -}}
tcpSocket: { port: {{ $port }} }
{{- end }}
{{- end }}

{{/* Kubernetes updates the mounted files when the certificate is renewed. Takes the root context. */}}
{{- define "vedette.tlsMount" -}}
{{- if .Values.tls.existingSecret -}}
- { name: tls, mountPath: /run/vedette-tls, readOnly: true }
{{- end }}
{{- end }}

{{/* The volumes of every pod, except `state` and `data`. */}}
{{- define "vedette.volumes" -}}
- name: config
  configMap:
    name: {{ include "vedette.fullname" .root }}-topology
- name: secrets
  projected:
    defaultMode: 288 # 0440
    sources:
      - secret: { name: {{ include "vedette.usersSecretName" .root | quote }} }
      - secret: { name: {{ include "vedette.fullname" .root }}-active-passwords }
      {{- range $user, $settings := dig "security" "users" dict .root.Values.config }}
      - secret:
          name: {{ quote $settings.passwordSecret }}
          items: [{ key: password, path: additional-users/{{ $user }} }]
      {{- end }}
- name: scripts
  emptyDir: {}
- name: tmp
  emptyDir: {}
{{- with .root.Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ quote . }}
    defaultMode: 288 # 0440
{{- end }}
{{- with .values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The StorageClass of a component's volumes. Empty for the Kubernetes default. */}}
{{- define "vedette.storageClass" -}}
{{- $all := .root.Values }}
{{- coalesce .values.persistence.storageClass $all.persistence.storageClass $all.global.storageClass $all.global.defaultStorageClass | default "" }}
{{- end }}

{{/* The claim template of the volume `name`. It must not contain anything that changes with an upgrade. */}}
{{- define "vedette.volumeClaimTemplate" -}}
{{- /* Kubernetes adds apiVersion and kind, so GitOps tools would report drift without them. */ -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    name: {{ .name }}
    labels:
      {{- include "vedette.selectorLabels" . | nindent 6 }}
    {{- with .values.persistence.annotations }}
    annotations:
      {{- toYaml . | nindent 6 }}
    {{- end }}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with include "vedette.storageClass" . }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests:
        storage: {{ include "vedette.volumeSize" . }}
{{- end }}

{{/* A drain terminates all pods of a Kubernetes node at once. A master there needs this pod for its switchover. */}}
{{- define "vedette.delayedStop" -}}
preStop:
  exec:
    command: [sleep, "3"]
{{- end }}
