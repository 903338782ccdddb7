{{- /* With --reuse-values, the values of an older chart have no `apply`. */}}
{{- if (.Values.apply).file }}
{{- $name := include "millrace.name" . }}
{{- $domain := include "millrace.domain" . }}
{{- $apply := .Values.apply }}
{{- if and .Values.security.secret (not $apply.secret) }}
{{- fail "apply.secret must name a Secret with admin.properties, because the cluster requires authentication" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-apply
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  cluster.yaml: {{ toJson $apply.file }}
  {{- /* A key of a ConfigMap cannot contain a slash. */}}
  {{- range $path, $text := $apply.files }}
  file-{{ sha1sum $path }}: {{ toJson $text }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-apply
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # The Job stays until the next upgrade, because its log has the plan.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  # A rolling upgrade can interrupt it. The next attempt makes the remaining changes.
  backoffLimit: 3
  activeDeadlineSeconds: {{ int (default 1800 $apply.timeoutSeconds) }}
  template:
    metadata:
      # The Services and the disruption budget must not select this pod.
      labels:
        app.kubernetes.io/name: millrace-apply
        app.kubernetes.io/instance: {{ .Release.Name }}
    spec:
      restartPolicy: Never
      {{- include "millrace.podSettings" . | trim | nindent 6 }}
      containers:
        - name: apply
          {{- include "millrace.containerSettings" . | nindent 10 }}
          workingDir: /etc/millrace-apply
          # New topics need all their brokers.
          command:
            - /bin/sh
            - -c
            - >-
              IFS=, ; for broker in $MILLRACE_BOOTSTRAP; do
              until millrace topic list --bootstrap "$broker" >/dev/null; do sleep 2; done; done;
              exec millrace apply cluster.yaml --yes "$@"
            - apply
          args: {{ toJson (default list $apply.args) }}
          env:
            - name: MILLRACE_BOOTSTRAP
              value: "{{ range $at := until (int .Values.nodes) }}{{ if $at }},{{ end }}{{ $name }}-{{ $at }}.{{ $domain }}:9092{{ end }}"
            {{- with .Values.schemaRegistryPort }}
            - name: MILLRACE_REGISTRY
              value: "{{ ternary "https" "http" (ne $.Values.security.secret "") }}://{{ $name }}-0.{{ $domain }}:{{ int . }}"
            {{- end }}
            {{- if $apply.secret }}
            - { name: MILLRACE_COMMAND_CONFIG, value: /etc/millrace-admin/admin.properties }
            {{- end }}
          {{- with $apply.environmentSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 1Gi }
          volumeMounts:
            - { name: files, mountPath: /etc/millrace-apply }
            {{- if $apply.secret }}
            - { name: admin, mountPath: /etc/millrace-admin }
            {{- end }}
      volumes:
        - name: files
          configMap:
            name: {{ $name }}-apply
            items:
              - { key: cluster.yaml, path: cluster.yaml }
              {{- range $path, $text := $apply.files }}
              - { key: file-{{ sha1sum $path }}, path: {{ quote $path }} }
              {{- end }}
        {{- with $apply.secret }}
        - name: admin
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
{{- end }}
