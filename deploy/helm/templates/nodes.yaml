{{- $name := include "millrace.name" . }}
{{- $scheme := include "millrace.scheme" . | upper }}
{{- $release := include "millrace.release" . | fromYaml }}
{{- include "millrace.checkInstalled" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.nodes }}
  # The first start needs all nodes at once. Upgrades are still rolling; see upgrade-check.yaml.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  minReadySeconds: {{ default 10 .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "millrace.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # The checksum leaves out the number of pods, so that adding a broker restarts no other.
        checksum/settings: {{ print (include "millrace.properties" .) (toJson (omit $release "nodes")) | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "millrace.podSettings" . | trim | nindent 6 }}
      {{- with .Values.serviceAccountName | default (and $release.rackLabel $name) }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- include "millrace.placement" . | nindent 6 }}
      initContainers:
        {{- with .Values.extraInitContainers }}{{ toYaml . | nindent 8 }}{{ end }}
        - {{- include "millrace.podProgram" (list . "prepare") | nindent 10 }}
            - { name: data, mountPath: /var/lib/millrace }
            {{- if $release.rackLabel }}
            - { name: account, mountPath: /etc/millrace-account }
            {{- end }}
          # A pod reserves the larger of this and its containers' resources, so these cost nothing.
          resources: {{- toYaml .Values.resources | nindent 12 }}
      containers:
        - name: millrace
          {{- include "millrace.containerSettings" . | nindent 10 }}
          command: [millrace]
          args:
            - server
            - --config
            - /etc/millrace/server.properties
            {{- range $release.overrides }}
            - --override
            - {{ toJson . }}
            {{- end }}
            {{- if ne (toString .Values.processes) "1" }}
            - --nodes
            - {{ quote .Values.processes }}
            {{- end }}
          {{- with .Values.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.environmentSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: kafka, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: http, containerPort: 8080 }
            {{- if .Values.external.type }}
            - { name: external, containerPort: 9094 }
            {{- end }}
            {{- with .Values.schemaRegistryPort }}
            - { name: schemas, containerPort: {{ int . }} }
            {{- end }}
            {{- with .Values.consolePort }}
            - { name: console, containerPort: {{ int . }} }
            {{- end }}
          # Log recovery after a crash can take a long time.
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: {{ div .Values.startupTimeoutSeconds 5 }}
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: {{ $scheme }} }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # A node becomes ready once its replicas are in sync. Only then does a rolling upgrade continue.
          # If the disks of all pods are full, they stay ready, so that clients can lower retention.
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: {{ $scheme }} }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/millrace }
            - { name: config, mountPath: /etc/millrace, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- if include "millrace.hasKeyFiles" . }}
        - {{- include "millrace.podProgram" (list . "keys") | nindent 10 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { cpu: 50m, memory: 128Mi }
        {{- end }}
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - { name: chart, configMap: { name: {{ $name }} } }
        - {{- include "millrace.secretsVolume" (dict "root" . "optional" false) | nindent 10 }}
        - { name: config, emptyDir: { medium: Memory } }
        - { name: tmp, emptyDir: {} }
        {{- if $release.rackLabel }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
