{{- include "vedette.applyDefaults" . -}}
{{- $redis := dict "root" . "component" "redis" }}
{{- $sentinel := dict "root" . "component" "sentinel" }}

{{- /* The supervisor sets the role label on the data pods. */}}
{{- range $suffix, $role := dict "master" "master" "replicas" "replica" }}
{{- $port := include "vedette.port" $redis }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (merge (dict "suffix" $suffix "annotations" $.Values.service.annotations) $redis) | nindent 2 }}
spec:
  type: {{ $.Values.service.type }}
  {{- with $.Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "vedette.selectorLabels" $redis | nindent 4 }}
    vedette.io/role: {{ $role }}
  ports:
    - { name: redis, port: {{ $port }}, targetPort: redis, protocol: TCP }
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (merge (dict "suffix" "sentinel") $sentinel) | nindent 2 }}
spec:
  selector:
    {{- include "vedette.selectorLabels" $sentinel | nindent 4 }}
  ports:
    {{- $port := include "vedette.port" $sentinel }}
    - { name: sentinel, port: {{ $port }}, targetPort: sentinel, protocol: TCP }
---
# The headless Service that StatefulSets require.
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "pods") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "vedette.selectorLabels" (dict "root" .) | nindent 4 }}

{{- /*
Sentinels and replicas store addresses, so each node has a Service whose address outlives its pods. Helm keeps these
Services on uninstall, because certificates contain their addresses too.
*/}}
{{- range $nodes := list $redis $sentinel }}
{{- $port := include "vedette.port" $nodes }}
{{- range include "vedette.podNames" $nodes | fromJsonArray }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "vedette.metadata" (merge (dict "name" . "annotations" (dict "helm.sh/resource-policy" "keep")) $nodes) | nindent 2 }}
spec:
  # A node needs its own address to become ready.
  publishNotReadyAddresses: true
  # The pod's name would suffice, but Amazon's policy controller admits a Service only if the policy matches this selector.
  selector:
    {{- include "vedette.selectorLabels" $nodes | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ . }}
  ports:
    # The port's name lets a new pod reach the old ones and detect that the port has changed.
    - { name: {{ $nodes.component }}, port: {{ $port }}, targetPort: {{ $nodes.component }}, protocol: TCP }
{{- end }}
{{- end }}
