{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
---
apiVersion: "apps/v1"
kind: "Deployment"
metadata:
  name: "{{ $v.name }}-role-labeler"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/component: "role-labeler"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "vedette"
      app.kubernetes.io/instance: "{{ $v.name }}"
      app.kubernetes.io/component: "role-labeler"
  template:
    metadata:
      labels:
        {{- with $v.labels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        app.kubernetes.io/name: "vedette"
        app.kubernetes.io/instance: "{{ $v.name }}"
        app.kubernetes.io/component: "role-labeler"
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
        - name: "role-labeler"
          image: "{{ $v.image }}"
          workingDir: "/state"
          command:
            - "/vedette/node"
            - "--max-semi-space-size=1"
            - "/vedette/dist/role-labeler.js"
          env:
            - name: "VEDETTE_NAMESPACE"
              valueFrom:
                fieldRef:
                  fieldPath: "metadata.namespace"
            - name: "HOME"
              value: "/state"
          volumeMounts:
            - name: "vedette"
              mountPath: "/vedette"
            - name: "tmp"
              mountPath: "/state"
            - name: "secrets"
              mountPath: "/secrets"
            {{- if $v.tlsSecret }}
            - name: "tls"
              mountPath: "/run/vedette-tls"
              readOnly: true
            {{- end }}
          resources:
            requests:
              cpu: "10m"
              memory: "64Mi"
            limits:
              memory: "256Mi"
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - "ALL"
            readOnlyRootFilesystem: true
      serviceAccountName: "{{ $v.name }}-role-labeler"
      terminationGracePeriodSeconds: 1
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
