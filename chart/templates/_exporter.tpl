{{/*
The exporter sidecar of a data node or Sentinel. It shares no volume and no process namespace with the server, so it can
read only its own password and the CA certificate.
*/}}
{{- define "vedette.exporterContainer" -}}
{{- $all := .root.Values -}}
- name: exporter
  {{- include "vedette.containerSettings" (dict "root" .root "image" "exporter" "resources" $all.metrics.resources) | nindent 2 }}
  command:
    - sh
    - -c
    # The password is part of the address. With REDIS_PASSWORD, the exporter would send it to any `/scrape?target=`.
    - |
      login=
      {{- if $all.auth.enabled }}
      file=/run/exporter/active-password
      [ -e "$file" ] || file=/run/exporter/password
      tr -d '\r\n' <"$file" | sha256sum >/tmp/password.sha256
      password=$(tr -d '\r\n' <"$file" | od -An -v -tx1 | tr -d ' \n' | sed 's/../%&/g')
      login="{{ eq $all.auth.mode "acl" | ternary "exporter" "" }}:$password@"
      {{- end }}
      export REDIS_ADDR="redis{{ if $all.tls.existingSecret }}s{{ end }}://${login}127.0.0.1:{{ include "vedette.port" . }}"
      exec /redis_exporter "$@"
    - exporter
  args:
    - -web.listen-address=:{{ int $all.metrics.exporterPort }}
    # The exporter may not run `CONFIG GET *`, which reveals passwords. `INFO GET *` returns nothing instead.
    - -config-command=INFO
    # Time out before Prometheus does, so that a hung server is reported as `redis_up 0`.
    - -connection-timeout=4s
    - -log-format=txt
    {{- if $all.tls.existingSecret }}
    - -tls-ca-cert-file=/run/exporter/ca.crt
    {{- end }}
  {{- if eq .component "sentinel" }}
  env:
    - { name: REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS, value: "true" }
  {{- end }}
  ports:
    - { name: exporter, containerPort: {{ int $all.metrics.exporterPort }}, protocol: TCP }
  # The exporter reads its password only at startup, so this probe restarts it after a rotation.
  livenessProbe:
    exec:
      command:
        - sh
        - -c
        - '[ ! -e "$0" ] || [ "$(sha256sum <"$0")" = "$(cat /tmp/password.sha256)" ]'
        - /run/exporter/active-password
    periodSeconds: 60
    timeoutSeconds: 30
    failureThreshold: 1
  volumeMounts:
    - { name: exporter-tmp, mountPath: /tmp }
    {{- if or $all.auth.enabled $all.tls.existingSecret }}
    - { name: exporter-credentials, mountPath: /run/exporter, readOnly: true }
    {{- end }}
{{- end }}

{{/* The volumes of the exporter. Takes the root context. */}}
{{- define "vedette.exporterVolumes" -}}
- name: exporter-tmp
  emptyDir: {}
{{- if or .Values.auth.enabled .Values.tls.existingSecret }}
- name: exporter-credentials
  projected:
    defaultMode: 288 # 0440
    sources:
      {{- if .Values.auth.enabled }}
      {{- $key := include "vedette.passwordKey" (dict "root" . "user" "exporter") }}
      # A missing key must not keep the server's pod from starting. The init container checks that one of them exists.
      - secret:
          name: {{ include "vedette.usersSecretName" . | quote }}
          optional: true
          items:
            - { key: {{ $key }}, path: password }
      - secret:
          name: {{ include "vedette.fullname" . }}-active-passwords
          optional: true
          items:
            - { key: active-{{ $key }}, path: active-password }
      {{- end }}
      {{- with .Values.tls.existingSecret }}
      - secret:
          name: {{ quote . }}
          items:
            - { key: ca.crt, path: ca.crt }
      {{- end }}
{{- end }}
{{- end }}
