{{- if and (gt (int .Values.nodes) 1) (not .Values.skipUpgradeCheck) }}
{{- $name := include "millrace.name" . }}
# With podManagementPolicy Parallel, Kubernetes stops the last pod even if an earlier one is down, and ignores the disruption budget.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      # The Services and the disruption budget must not select this pod.
      labels:
        app.kubernetes.io/name: millrace-check
        app.kubernetes.io/instance: {{ .Release.Name }}
    spec:
      restartPolicy: Never
      {{- include "millrace.podSettings" . | trim | nindent 6 }}
      containers:
        - name: check
          {{- include "millrace.containerSettings" . | nindent 10 }}
          command: [node, --input-type=module, --eval, {{ .Files.Get "files/upgrade-check.mjs" | toJson }}]
          args:
            {{- range $at := until (int .Values.nodes) }}
            - {{ $name }}-{{ $at }}.{{ include "millrace.domain" $ }}:8080
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { cpu: 500m, memory: 128Mi }
{{- end }}
