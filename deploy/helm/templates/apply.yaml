{{- /* With --reuse-values, the values of an older chart have no `apply`. */}}
{{- if (.Values.apply).file }}
{{- $name := include "millrace.name" . }}
{{- $domain := include "millrace.domain" . }}
{{- $apply := .Values.apply }}
{{- if and (include "millrace.isSecured" .) (not $apply.secret) }}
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
  {{- $owner := include "millrace.owner" . }}
  {{- $owner | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    # The Job's log has the plan, so the Job stays if it has an owner with which it is uninstalled.
    helm.sh/hook-delete-policy: before-hook-creation{{ if not $owner }},hook-succeeded{{ end }}
spec:
  # A rolling upgrade can interrupt it. The next attempt makes the remaining changes.
  backoffLimit: 3
  {{- if not $owner }}
  ttlSecondsAfterFinished: 3600
  {{- end }}
  activeDeadlineSeconds: {{ int (default 1800 $apply.timeoutSeconds) }}
  template:
    metadata:
      {{- include "millrace.hookPodMetadata" (list . "apply") | nindent 6 }}
    spec:
      {{- include "millrace.hookPodSettings" . | nindent 6 }}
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
              value: {{ include "millrace.podAddresses" . | quote }}
            {{- with .Values.schemaRegistryPort }}
            - name: MILLRACE_REGISTRY
              value: "{{ include "millrace.scheme" $ }}://{{ $name }}-0.{{ $domain }}:{{ int . }}"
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
