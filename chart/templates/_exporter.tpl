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
      {{- $scheme := empty $all.tls.existingSecret | ternary "redis" "rediss" }}
      {{- $address := printf "127.0.0.1:%s" (include "vedette.port" .) }}
      {{- if $all.auth.enabled }}
      read_password() {
        { cat /run/exporter/active-password 2>/dev/null || cat /run/exporter/password; } |
          tr -d '\r\n' | od -An -v -tx1 | tr -d ' \n' | sed 's/../%&/g'
      }
      trap exit TERM
      # The exporter reads its password only at startup, so restart it after a rotation. A restart of the container
      # would make the pod unready, and so remove the master from its Service.
      while :; do
        password=$(read_password)
        REDIS_ADDR="{{ $scheme }}://{{ eq $all.auth.mode "acl" | ternary "exporter" "" }}:$password@{{ $address }}" /redis_exporter "$@" &
        exporter=$!
        { while sleep 15 && [ "$(read_password)" = "$password" ]; do :; done; kill "$exporter"; } >/dev/null 2>&1 &
        wait "$exporter"
        exit_code=$?
        kill $! 2>/dev/null
        [ "$(read_password)" != "$password" ] || exit "$exit_code"
      done
      {{- else }}
      REDIS_ADDR={{ $scheme }}://{{ $address }} exec /redis_exporter "$@"
      {{- end }}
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
            - { key: {{ include "vedette.usersSecretKey" (dict "root" . "user" "exporter") | quote }}, path: password }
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
