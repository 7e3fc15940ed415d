{{- include "vedette.applyDefaults" . -}}
{{- /* `helm test` checks that Sentinel and the master Service lead to the same master, with all replicas online. */}}
{{- $name := include "vedette.fullname" . }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "vedette.metadata" (dict "root" . "suffix" "test" "component" "test" "labels" .Values.podLabels "annotations" (merge $hook (.Values.podAnnotations | default dict))) | nindent 2 }}
spec:
  {{- include "vedette.podSettings" (dict "root" . "component" "redis" "values" .Values.replica) | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: test
      {{- include "vedette.containerSettings" (dict "root" . "image" "server" "resources" .Values.initContainers.resources) | nindent 6 }}
      {{- if .Values.auth.enabled }}
      env:
        - name: REDISCLI_AUTH
          valueFrom:
            secretKeyRef:
              name: {{ include "vedette.usersSecretName" . | quote }}
              key: {{ include "vedette.usersSecretKey" (dict "root" . "user" "operator") | quote }}
      {{- end }}
      command:
        - sh
        - -c
        - |
          query() {
            timeout 5 {{ .Values.engine }}-cli
            {{- if and .Values.auth.enabled (eq .Values.auth.mode "acl") }} --user operator{{ end }}
            {{- if .Values.tls.existingSecret }} --tls --cacert /tls/ca.crt --sni {{ $name }}-master{{ end }} "$@" 2>&1 | tr -d '\r'
          }
          port={{ include "vedette.port" (dict "root" . "component" "redis") }}
          check() {
            master=$(query -h {{ $name }}-sentinel -p {{ include "vedette.port" (dict "root" . "component" "sentinel") }} SENTINEL GET-MASTER-ADDR-BY-NAME {{ $name }} | head -n 1)
            problem="the Sentinels report no reachable master: $master"
            info=$(query -h "$master" -p "$port" INFO)
            echo "$info" | grep -qx role:master || return
            online=$(echo "$info" | grep -c '^slave[0-9]*:.*state=online')
            problem="$online of {{ int .Values.replica.replicas }} replicas are online"
            [ "$online" -ge {{ int .Values.replica.replicas }} ] || return
            problem="the Service {{ $name }}-master does not lead to the master at $master"
            query -h {{ $name }}-master -p "$port" INFO server | grep -qxF "$(echo "$info" | grep ^run_id:)"
          }
          for _ in $(seq 30); do
            {{- if include "vedette.standbyOf" . }}
            {{- /* Until its promotion, a standby has the feeder's replication ID (assets/lib/standby.sh). */}}
            if query -h {{ $name }}-replicas -p "$port" INFO replication | grep -q ^master_replid:ba5efeed; then
              echo "the standby serves the source's data at {{ $name }}-replicas"; exit
            fi
            {{- end }}
            if check; then echo "the master at $master is reachable and has $online replicas"; exit; fi
            sleep 1
          done
          echo "$problem; run: kubectl vedette -n {{ .Release.Namespace }} --cluster {{ $name }} status"
          exit 1
  {{- with .Values.tls.existingSecret }}
      volumeMounts:
        - { name: tls, mountPath: /tls, readOnly: true }
  volumes:
    - name: tls
      secret:
        secretName: {{ quote . }}
        items:
          - { key: ca.crt, path: ca.crt }
  {{- end }}
