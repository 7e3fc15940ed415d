{{- include "vedette.applyDefaults" . -}}
{{- /*
The supervisor. A StatefulSet replaces its pod only after the previous one is known to be gone. If an operator
force-deletes a pod that still runs, a Lease decides which supervisor is active.
*/}}
{{- $values := .Values.supervisor }}
{{- $pod := dict "root" . "component" "supervisor" "values" $values }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "vedette.metadata" (merge (dict "suffix" "supervisor") $pod) | nindent 2 }}
spec:
  serviceName: {{ include "vedette.fullname" . }}-pods
  replicas: 1
  # With the default policy, a rollback or a corrected value would not replace a pod that cannot start.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "vedette.selectorLabels" $pod | nindent 6 }}
  template:
    metadata:
      {{- include "vedette.podMetadata" (merge (dict "checksum" (include "vedette.configFile" . | sha256sum)) $pod) | nindent 6 }}
    spec:
      {{- include "vedette.podSettings" $pod | nindent 6 }}
      {{- include "vedette.podPlacement" $pod | nindent 6 }}
      automountServiceAccountToken: true
      enableServiceLinks: true
      # The pause container then reaps orphaned processes, which Node.js does not do.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 10
      initContainers:
        {{- with $values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "vedette.prepareContainer" $pod | nindent 8 }}
        # Backups are verified with the same server version and modules that the nodes run.
        - name: copy-server
          {{- include "vedette.containerSettings" (dict "root" . "image" "server" "resources" .Values.initContainers.resources) | nindent 10 }}
          command: [sh, /scripts/copy-server.sh, /server, /scripts/modules.txt]
          volumeMounts:
            - { name: scripts, mountPath: /scripts, readOnly: true }
            - { name: server, mountPath: /server }
      containers:
        - name: supervisor
          {{- include "vedette.containerSettings" (dict "root" . "image" "vedette" "resources" (include "vedette.supervisorResources" . | fromYaml)) | nindent 10 }}
          workingDir: /state
          command: [node, --max-semi-space-size=1, /vedette/dist/supervisor.js]
          args: [-f, /state/vedette.yaml, --runtime, kubernetes]
          env:
            - { name: HOME, value: /state }
            - { name: PATH, value: "/server/bin:/usr/local/bin:/usr/bin:/bin" }
            - name: VEDETTE_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # Distinguishes this pod from its predecessor with the same name.
            - name: VEDETTE_POD
              valueFrom: { fieldRef: { fieldPath: metadata.uid } }
            {{- if .Values.console.enabled }}
            - { name: VEDETTE_CONSOLE_PASSWORD_FILE, value: /run/vedette-console/password }
            {{- end }}
            {{- with $values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $values.environmentSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          {{- if or .Values.metrics.enabled .Values.console.enabled }}
          ports:
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: {{ int .Values.metrics.supervisorPort }}, protocol: TCP }
            {{- end }}
            {{- if .Values.console.enabled }}
            - { name: console, containerPort: 6480, protocol: TCP }
            {{- end }}
          {{- end }}
          # The probe writes to a file that the supervisor truncates every few seconds. It fails long after the Lease has
          # expired, so a supervisor that is only slow would already have exited.
          livenessProbe:
            exec:
              command: [sh, -c, '[ ! -s "$0" ] && echo probed >"$0"', /tmp/supervisor.alive]
            {{- toYaml $values.livenessProbe | nindent 12 }}
          lifecycle:
            {{- include "vedette.delayedStop" . | nindent 12 }}
          volumeMounts:
            - { name: state, mountPath: /state }
            - { name: server, mountPath: /server, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if dig "security" "users" dict .Values.config }}
            # The supervisor reports an additional user's Secret that was changed in place.
            - { name: secrets, mountPath: /secrets, readOnly: true }
            {{- end }}
            {{- include "vedette.tlsMount" . | nindent 12 }}
            {{- if .Values.console.enabled }}
            - { name: console, mountPath: /run/vedette-console, readOnly: true }
            {{- end }}
            {{- if $values.identitySecret }}
            - { name: identity, mountPath: /run/vedette-identity, readOnly: true }
            {{- end }}
            {{- with $values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "vedette.volumes" $pod | nindent 8 }}
        - name: server
          emptyDir: {}
        {{- if .Values.console.enabled }}
        - name: console
          secret:
            secretName: {{ include "vedette.consoleSecretName" . | quote }}
            items: [{ key: password, path: password }]
            defaultMode: 288 # 0440
            # Without the Secret, the console logs an error and does not start. The supervisor must start anyway.
            optional: true
        {{- end }}
        {{- with $values.identitySecret }}
        - name: identity
          secret:
            secretName: {{ quote . }}
            items: [{ key: identity, path: identity }]
            defaultMode: 288 # 0440
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - name: state
          emptyDir: {}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    {{- include "vedette.volumeClaimTemplate" (merge (dict "name" "state") $pod) | nindent 4 }}
  {{- end }}
