{{- $name := include "millrace.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" (ne .Values.security.secret "") }}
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
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "millrace.labels" . | nindent 8 }}
      annotations:
        checksum/settings: {{ include (print $.Template.BasePath "/settings.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "millrace.podSettings" . | trim | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "millrace.selector" . | nindent 20 }}
      containers:
        - name: millrace
          {{- include "millrace.containerSettings" . | nindent 10 }}
          # The node ID is derived from the pod's ordinal. exec makes the node PID 1, so that it receives SIGTERM.
          command: ["/bin/sh", "-c"]
          args:
            - >-
              {{- if .Values.external.type }}
              set -- {{ include "millrace.externalAddresses" . | replace "," " " }} && shift ${HOSTNAME##*-} &&
              {{- end }}
              {{- if .Values.security.secret }}
              exec millrace server --config /etc/millrace/node-$((${HOSTNAME##*-} + 1)).properties
              {{- if .Values.external.type }}
              --override "advertised.listeners=CLIENTS://$HOSTNAME.$DOMAIN:9092,NODES://$HOSTNAME.$DOMAIN:9093,EXTERNAL://$1"
              {{- end }}
              {{- range $key, $value := .Values.settings }}
              --override {{ printf "%s=%s" $key (include "millrace.value" $value) | replace "'" "'\\''" | squote }}
              {{- end }}
              {{- else }}
              exec millrace server --config /etc/millrace/server.properties
              --override node.id=$((${HOSTNAME##*-} + 1))
              --override "advertised.listeners=PLAINTEXT://$HOSTNAME.$DOMAIN:9092,CONTROLLER://$HOSTNAME.$DOMAIN:9093{{ if .Values.external.type }},EXTERNAL://$1{{ end }}"
              {{- end }}
              {{- with .Values.schemaRegistryPort }}
              --override schema.registry.listener=:{{ int . }}
              {{- end }}
              {{- with .Values.consolePort }}
              --override console.listener=:{{ int . }}
              {{- end }}
              {{- if ne (toString .Values.processes) "1" }}
              --nodes {{ .Values.processes }}
              {{- end }}
          env:
            - { name: DOMAIN, value: {{ include "millrace.domain" . | quote }} }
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
            - { name: settings, mountPath: /etc/millrace }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: settings
          {{- if .Values.security.secret }}
          secret: { secretName: {{ .Values.security.secret }}, defaultMode: 0440 }
          {{- else }}
          configMap: { name: {{ $name }} }
          {{- end }}
        - name: tmp
          emptyDir: {}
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
