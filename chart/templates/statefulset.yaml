{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "apps/v1"
kind: "StatefulSet"
metadata:
  name: "{{ $v.name }}-sentinel"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "sentinel"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  serviceName: "{{ $v.name }}-pods"
  replicas: {{ toJson $v.sentinel.count }}
  podManagementPolicy: "Parallel"
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "sentinel"
  template:
    metadata:
      labels:
        {{- with $v.labels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        app.kubernetes.io/name: "vedette"
        app.kubernetes.io/instance: "{{ $v.name }}"
        app.kubernetes.io/component: "sentinel"
      annotations:
        vedette.io/configuration: "{{ $v.configuration }}"
    spec:
      enableServiceLinks: true
      automountServiceAccountToken: false
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: "OnRootMismatch"
        seccompProfile:
          type: "RuntimeDefault"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "sentinel"
                topologyKey: "kubernetes.io/hostname"
            - weight: 50
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "sentinel"
                topologyKey: "topology.kubernetes.io/zone"
      initContainers:
        - name: "prepare"
          image: "{{ $v.nodeImage }}"
          command:
            - "sh"
            - "-c"
            - "if [ -e /parts/bundle-0 ]; then cat /parts/bundle-* | tar -xz -C /shared; else cp -R /vedette/. /shared; fi && exec node /shared/dist/pod.js"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          resources:
            requests:
              cpu: "50m"
              memory: "32Mi"
            limits:
              memory: "512Mi"
          volumeMounts:
            - name: "data"
              mountPath: "/data"
            - name: "tmp"
              mountPath: "/state"
            - name: "vedette"
              mountPath: "/shared"
            - name: "parts"
              mountPath: "/parts"
            - name: "secrets"
              mountPath: "/secrets"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
      containers:
        - name: "sentinel"
          image: "{{ $v.image }}"
          command:
            - "sh"
            - "/vedette/assets/node-runner.sh"
            - "/data/vedette"
            - "serve"
          ports:
            - name: "sentinel"
              containerPort: {{ toJson $v.sentinel.port }}
              protocol: "TCP"
          startupProbe:
            tcpSocket:
              port: {{ toJson $v.sentinel.port }}
            periodSeconds: 1
            failureThreshold: 2147483647
          readinessProbe:
            tcpSocket:
              port: {{ toJson $v.sentinel.port }}
            periodSeconds: 5
          livenessProbe:
            exec:
              command:
                - "sh"
                - "/vedette/assets/node-runner.sh"
                - "/data/vedette"
                - "started"
            periodSeconds: 60
            timeoutSeconds: 30
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command:
                  - "sleep"
                  - "3"
          resources:
            requests:
              cpu: "50m"
              memory: "32Mi"
            limits:
              memory: "128Mi"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: "data"
              mountPath: "/data"
            - name: "vedette"
              mountPath: "/vedette"
            - name: "tmp"
              mountPath: "/tmp"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
        {{- if $v.metrics }}
        - name: "exporter"
          image: "{{ $v.exporterImage }}"
          command:
            - "sh"
            - "-c"
            - "touch /tmp/exporter-started; tls=; [ ! -e /run/vedette-tls/ca.crt ] || tls=s; login=; [ ! -s /run/secrets/exporter_password ] || login=\"exporter:$(tr -d '\\r\\n' </run/secrets/exporter_password | od -An -v -tx1 | tr -d ' \\n' | sed 's/../%&/g')@\"; REDIS_ADDR=\"redis$tls://${login}127.0.0.1:{{ toJson $v.sentinel.port }}\" exec /redis_exporter \"$@\""
            - "exporter"
          args:
            - "-config-command=INFO"
            {{- if $v.tlsSecret }}
            - "-tls-ca-cert-file=/run/vedette-tls/ca.crt"
            {{- end }}
            {{- if $v.tlsSecret }}
            - "-tls-client-cert-file=/run/vedette-tls/tls.crt"
            {{- end }}
            {{- if $v.tlsSecret }}
            - "-tls-client-key-file=/run/vedette-tls/tls.key"
            {{- end }}
            - "-web.listen-address=:9121"
            - "-connection-timeout=4s"
            - "-log-format=txt"
          env:
            - name: "REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS"
              value: "true"
          livenessProbe:
            exec:
              command:
                - "sh"
                - "-c"
                - "[ ! /run/secrets/exporter_password -nt /tmp/exporter-started ]"
            periodSeconds: 60
            failureThreshold: 1
            timeoutSeconds: 30
          ports:
            - name: "exporter"
              containerPort: 9121
              protocol: "TCP"
          volumeMounts:
            - name: "tmp"
              mountPath: "/tmp"
            - name: "exporter"
              mountPath: "/run/secrets"
              readOnly: true
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
          resources:
            requests:
              cpu: "10m"
              memory: "32Mi"
            limits:
              memory: "64Mi"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
        {{- end }}
      terminationGracePeriodSeconds: 30
      volumes:
        - name: "vedette"
          emptyDir: {}
        - name: "tmp"
          emptyDir: {}
        - name: "parts"
          projected:
            sources:
              - configMap:
                  name: "{{ $v.name }}-topology"
              {{- if not $v.vedetteImage }}
              - configMap:
                  name: "{{ $v.name }}-vedette-0"
              - configMap:
                  name: "{{ $v.name }}-vedette-1"
              - configMap:
                  name: "{{ $v.name }}-vedette-2"
              - configMap:
                  name: "{{ $v.name }}-vedette-3"
              {{- end }}
        - name: "secrets"
          secret:
            secretName: "{{ $v.usersSecret }}"
            defaultMode: 288
        {{- if $v.tlsSecret }}
        - name: "tls"
          secret:
            secretName: "{{ $v.tlsSecret }}"
            defaultMode: 288
        {{- end }}
        {{- if $v.metrics }}
        - name: "exporter"
          secret:
            secretName: "{{ $v.usersSecret }}"
            defaultMode: 288
            optional: true
            items:
              - key: "exporter"
                path: "exporter_password"
        {{- end }}
      {{- with $v.pods }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: "v1"
      kind: "PersistentVolumeClaim"
      metadata:
        name: "data"
        labels:
          app.kubernetes.io/name: "vedette"
          app.kubernetes.io/instance: "{{ $v.name }}"
          app.kubernetes.io/component: "sentinel"
      spec:
        accessModes:
          - "ReadWriteOnce"
        {{- if $v.storageClass }}
        storageClassName: "{{ $v.storageClass }}"
        {{- end }}
        resources:
          requests:
            storage: "64Mi"
---
apiVersion: "apps/v1"
kind: "StatefulSet"
metadata:
  name: "{{ $v.name }}-redis"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "redis"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  serviceName: "{{ $v.name }}-pods"
  replicas: {{ toJson $v.redis.count }}
  podManagementPolicy: "Parallel"
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "redis"
  template:
    metadata:
      labels:
        {{- with $v.labels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        app.kubernetes.io/name: "vedette"
        app.kubernetes.io/instance: "{{ $v.name }}"
        app.kubernetes.io/component: "redis"
      annotations:
        vedette.io/configuration: "{{ $v.configuration }}"
    spec:
      enableServiceLinks: true
      automountServiceAccountToken: false
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: "OnRootMismatch"
        seccompProfile:
          type: "RuntimeDefault"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "redis"
                topologyKey: "kubernetes.io/hostname"
            - weight: 50
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "redis"
                topologyKey: "topology.kubernetes.io/zone"
      initContainers:
        - name: "prepare"
          image: "{{ $v.nodeImage }}"
          command:
            - "sh"
            - "-c"
            - "if [ -e /parts/bundle-0 ]; then cat /parts/bundle-* | tar -xz -C /shared; else cp -R /vedette/. /shared; fi && exec node /shared/dist/pod.js"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          resources:
            requests:
              cpu: "50m"
              memory: "32Mi"
            limits:
              memory: "512Mi"
          volumeMounts:
            - name: "data"
              mountPath: "/data"
            - name: "tmp"
              mountPath: "/state"
            - name: "vedette"
              mountPath: "/shared"
            - name: "parts"
              mountPath: "/parts"
            - name: "secrets"
              mountPath: "/secrets"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
      containers:
        - name: "redis"
          image: "{{ $v.image }}"
          command:
            - "sh"
            - "/vedette/assets/node-runner.sh"
            - "/data/vedette"
            - "serve"
          ports:
            - name: "redis"
              containerPort: {{ toJson $v.redis.port }}
              protocol: "TCP"
          startupProbe:
            tcpSocket:
              port: {{ toJson $v.redis.port }}
            periodSeconds: 1
            failureThreshold: 2147483647
          readinessProbe:
            exec:
              command:
                - "test"
                - "-e"
                - "/data/vedette/ready"
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            exec:
              command:
                - "sh"
                - "/vedette/assets/node-runner.sh"
                - "/data/vedette"
                - "started"
            periodSeconds: 60
            timeoutSeconds: 30
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command:
                  - "sh"
                  - "/vedette/assets/node-runner.sh"
                  - "/data/vedette"
                  - "switchover"
          resources: {{ toJson $v.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: "data"
              mountPath: "/data"
            - name: "vedette"
              mountPath: "/vedette"
            - name: "tmp"
              mountPath: "/tmp"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
        {{- if $v.metrics }}
        - name: "exporter"
          image: "{{ $v.exporterImage }}"
          command:
            - "sh"
            - "-c"
            - "touch /tmp/exporter-started; tls=; [ ! -e /run/vedette-tls/ca.crt ] || tls=s; login=; [ ! -s /run/secrets/exporter_password ] || login=\"exporter:$(tr -d '\\r\\n' </run/secrets/exporter_password | od -An -v -tx1 | tr -d ' \\n' | sed 's/../%&/g')@\"; REDIS_ADDR=\"redis$tls://${login}127.0.0.1:{{ toJson $v.redis.port }}\" exec /redis_exporter \"$@\""
            - "exporter"
          args:
            - "-config-command=INFO"
            {{- if $v.tlsSecret }}
            - "-tls-ca-cert-file=/run/vedette-tls/ca.crt"
            {{- end }}
            {{- if $v.tlsSecret }}
            - "-tls-client-cert-file=/run/vedette-tls/tls.crt"
            {{- end }}
            {{- if $v.tlsSecret }}
            - "-tls-client-key-file=/run/vedette-tls/tls.key"
            {{- end }}
            - "-web.listen-address=:9121"
            - "-connection-timeout=4s"
            - "-log-format=txt"
          livenessProbe:
            exec:
              command:
                - "sh"
                - "-c"
                - "[ ! /run/secrets/exporter_password -nt /tmp/exporter-started ]"
            periodSeconds: 60
            failureThreshold: 1
            timeoutSeconds: 30
          ports:
            - name: "exporter"
              containerPort: 9121
              protocol: "TCP"
          volumeMounts:
            - name: "tmp"
              mountPath: "/tmp"
            - name: "exporter"
              mountPath: "/run/secrets"
              readOnly: true
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
          resources:
            requests:
              cpu: "10m"
              memory: "32Mi"
            limits:
              memory: "64Mi"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
        {{- end }}
      terminationGracePeriodSeconds: {{ toJson $v.secondsToEnd }}
      volumes:
        - name: "vedette"
          emptyDir: {}
        - name: "tmp"
          emptyDir: {}
        - name: "parts"
          projected:
            sources:
              - configMap:
                  name: "{{ $v.name }}-topology"
              {{- if not $v.vedetteImage }}
              - configMap:
                  name: "{{ $v.name }}-vedette-0"
              - configMap:
                  name: "{{ $v.name }}-vedette-1"
              - configMap:
                  name: "{{ $v.name }}-vedette-2"
              - configMap:
                  name: "{{ $v.name }}-vedette-3"
              {{- end }}
        - name: "secrets"
          secret:
            secretName: "{{ $v.usersSecret }}"
            defaultMode: 288
        {{- if $v.tlsSecret }}
        - name: "tls"
          secret:
            secretName: "{{ $v.tlsSecret }}"
            defaultMode: 288
        {{- end }}
        {{- if $v.metrics }}
        - name: "exporter"
          secret:
            secretName: "{{ $v.usersSecret }}"
            defaultMode: 288
            optional: true
            items:
              - key: "exporter"
                path: "exporter_password"
        {{- end }}
      {{- with $v.pods }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: "v1"
      kind: "PersistentVolumeClaim"
      metadata:
        name: "data"
        labels:
          app.kubernetes.io/name: "vedette"
          app.kubernetes.io/instance: "{{ $v.name }}"
          app.kubernetes.io/component: "redis"
      spec:
        accessModes:
          - "ReadWriteOnce"
        {{- if $v.storageClass }}
        storageClassName: "{{ $v.storageClass }}"
        {{- end }}
        resources:
          requests:
            storage: "{{ $v.storage }}"
---
apiVersion: "apps/v1"
kind: "StatefulSet"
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
spec:
  serviceName: "{{ $v.name }}-pods"
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "supervisor"
  template:
    metadata:
      labels:
        {{- with $v.labels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        app.kubernetes.io/name: "vedette"
        app.kubernetes.io/instance: "{{ $v.name }}"
        app.kubernetes.io/component: "supervisor"
      annotations:
        vedette.io/bundle: "{{ $v.bundle }}"
        vedette.io/topology: "{{ $v.topology }}"
    spec:
      enableServiceLinks: true
      automountServiceAccountToken: true
      shareProcessNamespace: true
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: "OnRootMismatch"
        seccompProfile:
          type: "RuntimeDefault"
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "supervisor"
                topologyKey: "kubernetes.io/hostname"
            - weight: 50
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: "vedette"
                    app.kubernetes.io/instance: "{{ $v.name }}"
                    app.kubernetes.io/component: "supervisor"
                topologyKey: "topology.kubernetes.io/zone"
      initContainers:
        - name: "prepare"
          image: "{{ $v.nodeImage }}"
          command:
            - "sh"
            - "-c"
            - "if [ -e /parts/bundle-0 ]; then cat /parts/bundle-* | tar -xz -C /shared; else cp -R /vedette/. /shared; fi && exec node /shared/dist/pod.js"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          resources:
            requests:
              cpu: "50m"
              memory: "32Mi"
            limits:
              memory: "512Mi"
          volumeMounts:
            - name: "state"
              mountPath: "/state"
            - name: "vedette"
              mountPath: "/shared"
            - name: "parts"
              mountPath: "/parts"
            - name: "secrets"
              mountPath: "/secrets"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
      containers:
        - name: "supervisor"
          image: "{{ $v.image }}"
          workingDir: "/state"
          command:
            - "/vedette/node"
            - "--max-semi-space-size=1"
            - "/vedette/dist/supervisor.js"
            - "-f"
            - "/state/vedette.yaml"
            - "--runtime"
            - "kubernetes"
          env:
            - name: "VEDETTE_NAMESPACE"
              valueFrom:
                fieldRef:
                  fieldPath: "metadata.namespace"
            - name: "VEDETTE_POD"
              valueFrom:
                fieldRef:
                  fieldPath: "metadata.uid"
            - name: "HOME"
              value: "/state"
          {{- if $v.environmentSecret }}
          envFrom:
            - secretRef:
                name: "{{ $v.environmentSecret }}"
          {{- end }}
          livenessProbe:
            exec:
              command:
                - "sh"
                - "-c"
                - "[ ! -e \"$0\" ] || { [ ! -s \"$0\" ] && echo asked >\"$0\"; }"
                - "/tmp/supervisor.alive"
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 4
          lifecycle:
            preStop:
              exec:
                command:
                  - "sleep"
                  - "3"
          {{- if $v.metrics }}
          ports:
            - name: "metrics"
              containerPort: 9120
              protocol: "TCP"
          {{- end }}
          resources:
            requests:
              cpu: "50m"
              memory: "128Mi"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
          volumeMounts:
            - name: "state"
              mountPath: "/state"
            - name: "vedette"
              mountPath: "/vedette"
            - name: "tmp"
              mountPath: "/tmp"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
      serviceAccountName: "{{ $v.name }}-supervisor"
      terminationGracePeriodSeconds: 10
      {{- with $v.pods }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
      volumes:
        - name: "vedette"
          emptyDir: {}
        - name: "tmp"
          emptyDir: {}
        - name: "parts"
          projected:
            sources:
              - configMap:
                  name: "{{ $v.name }}-topology"
              {{- if not $v.vedetteImage }}
              - configMap:
                  name: "{{ $v.name }}-vedette-0"
              - configMap:
                  name: "{{ $v.name }}-vedette-1"
              - configMap:
                  name: "{{ $v.name }}-vedette-2"
              - configMap:
                  name: "{{ $v.name }}-vedette-3"
              {{- end }}
        - name: "secrets"
          secret:
            secretName: "{{ $v.usersSecret }}"
            defaultMode: 288
        {{- if $v.tlsSecret }}
        - name: "tls"
          secret:
            secretName: "{{ $v.tlsSecret }}"
            defaultMode: 288
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: "v1"
      kind: "PersistentVolumeClaim"
      metadata:
        name: "state"
        labels:
          app.kubernetes.io/name: "vedette"
          app.kubernetes.io/instance: "{{ $v.name }}"
          app.kubernetes.io/component: "supervisor"
      spec:
        accessModes:
          - "ReadWriteOnce"
        {{- if $v.storageClass }}
        storageClassName: "{{ $v.storageClass }}"
        {{- end }}
        resources:
          requests:
            storage: "{{ $v.supervisorStorage }}"
