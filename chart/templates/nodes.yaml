{{- include "vedette.applyDefaults" . -}}
{{- /*
The StatefulSets of the Sentinels and the data nodes. No pod has a fixed role: a node queries the current master at every
start. Pods start in parallel, and are replaced one at a time, each after the previous one is ready.
*/}}
{{- range $component := list "sentinel" "redis" }}
{{- $isRedis := eq $component "redis" }}
{{- $values := ternary $.Values.replica $.Values.sentinel $isRedis }}
{{- $pod := dict "root" $ "component" $component "values" $values }}
{{- $port := include "vedette.port" $pod }}
{{- $resources := ternary (include "vedette.redisResources" $ | fromYaml) $values.resources $isRedis }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- $annotations := dict "vedette.io/chart-path" (dir $.Template.BasePath) }}
  {{- include "vedette.metadata" (merge (dict "suffix" $component "annotations" $annotations) $pod) | nindent 2 }}
spec:
  serviceName: {{ include "vedette.fullname" $ }}-pods
  replicas: {{ include "vedette.nodeCount" $pod }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "vedette.selectorLabels" $pod | nindent 6 }}
  template:
    metadata:
      {{- include "vedette.podMetadata" (merge (dict "checksum" (include "vedette.serverConfigChecksum" $)) $pod) | nindent 6 }}
    spec:
      {{- include "vedette.podSettings" $pod | nindent 6 }}
      {{- include "vedette.podPlacement" $pod | nindent 6 }}
      automountServiceAccountToken: false
      # Service links provide the addresses of the other nodes, so that no node depends on DNS.
      enableServiceLinks: true
      {{- if not $isRedis }}
      terminationGracePeriodSeconds: 30
      {{- else if has (dig "redis" "config" "appendonly" "yes" $.Values.config | toString) (list "no" "off" "false") }}
      # Without an AOF, a node saves its whole data set on shutdown.
      terminationGracePeriodSeconds: 1200
      {{- else }}
      terminationGracePeriodSeconds: 120
      {{- end }}
      initContainers:
        {{- with $values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "vedette.prepareContainer" $pod | nindent 8 }}
      containers:
        - name: {{ $component }}
          {{- include "vedette.containerSettings" (dict "root" $ "image" "server" "resources" $resources) | nindent 10 }}
          command: [sh, /vedette/assets/node-runner.sh, /data/vedette, serve]
          {{- with $values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: {{ $component }}, containerPort: {{ $port }}, protocol: TCP }
          # A node that waits for the Sentinels may start late, or only after an operator intervenes. Kubernetes must not
          # kill it for that.
          startupProbe:
            {{- include "vedette.listeningProbe" $pod | nindent 12 }}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 2147483647
          readinessProbe:
            {{- if $isRedis }}
            exec:
              command: [test, -e, /data/vedette/ready]
            {{- else }}
            {{- include "vedette.listeningProbe" $pod | nindent 12 }}
            {{- end }}
            {{- toYaml $values.readinessProbe | nindent 12 }}
          # This probe is deliberately slow. The Sentinels replace an unresponsive master much sooner, and a restart on an
          # overloaded host would add to the load.
          livenessProbe:
            exec:
              command: [sh, /vedette/assets/node-runner.sh, /data/vedette, started]
            {{- toYaml $values.livenessProbe | nindent 12 }}
          lifecycle:
            preStop:
              exec:
                command: [sh, /vedette/assets/node-runner.sh, /data/vedette, pre-stop]
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: scripts, mountPath: /vedette/assets, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- include "vedette.tlsMount" $ | nindent 12 }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- if $.Values.metrics.enabled }}
        {{- include "vedette.exporterContainer" $pod | nindent 8 }}
        {{- end }}
        {{- with $values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "vedette.volumes" $pod | nindent 8 }}
        # Only the init container mounts this volume, which holds a copy of all passwords.
        - name: state
          emptyDir: {}
        {{- if include "vedette.standbyOf" $ }}
        # A pod with a new volume learns of a promotion from the supervisor's records.
        - name: records
          configMap:
            name: {{ include "vedette.fullname" $ }}-state
            items: [{ key: standby.json, path: standby.json }]
            optional: true
        {{- end }}
        {{- if $.Values.metrics.enabled }}
        {{- include "vedette.exporterVolumes" $ | nindent 8 }}
        {{- end }}
        {{- if not $.Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
  {{- if $.Values.persistence.enabled }}
  volumeClaimTemplates:
    {{- include "vedette.volumeClaimTemplate" (merge (dict "name" "data") $pod) | nindent 4 }}
  {{- end }}
{{- end }}
