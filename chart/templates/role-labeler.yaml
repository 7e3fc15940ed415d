{{- include "vedette.applyDefaults" . -}}
{{- /*
The role labeler keeps the master Service up to date while the supervisor's Kubernetes node is lost. That node may also have
run the master, and Kubernetes starts no new supervisor while the old one might still be running. The role labeler is
stateless and makes no decisions, so several of its pods can safely run at the same time. Two pods avoid each other, because
one could not avoid the supervisor: its volume can bring it to any Kubernetes node later.
*/}}
{{- $values := merge (pick .Values.supervisor "podLabels" "podAnnotations" "nodeSelector" "tolerations") .Values.roleLabeler }}
{{- $pod := dict "root" . "component" "role-labeler" "values" $values "mayShareHost" true }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "vedette.metadata" (merge (dict "suffix" "role-labeler") $pod) | nindent 2 }}
spec:
  replicas: 2
  # Keeps the previous pod during an update, which also replaces the supervisor and may move the master. The new pod takes
  # time to connect to the Sentinels, and does not know a master that a scale-down removes.
  minReadySeconds: 20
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
      terminationGracePeriodSeconds: 1
      initContainers:
        {{- include "vedette.prepareContainer" $pod | nindent 8 }}
      containers:
        - name: role-labeler
          {{- include "vedette.containerSettings" (dict "root" . "image" "vedette" "resources" $values.resources) | nindent 10 }}
          workingDir: /state
          command: [node, --max-semi-space-size=1, /vedette/dist/role-labeler.js]
          env:
            - { name: HOME, value: /state }
            - name: VEDETTE_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
          volumeMounts:
            - { name: state, mountPath: /state }
            - { name: secrets, mountPath: /secrets, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- include "vedette.tlsMount" . | nindent 12 }}
      volumes:
        {{- include "vedette.volumes" $pod | nindent 8 }}
        - name: state
          emptyDir: {}
