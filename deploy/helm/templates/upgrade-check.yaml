{{- if not .Values.skipUpgradeCheck }}
{{- $name := include "millrace.name" . }}
# The check compares these new files with the release's ConfigMap, which Helm has not changed yet.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-check
  labels: {{- include "millrace.labels" . | nindent 4 }}
  {{- include "millrace.owner" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{- include "millrace.chartFiles" . | nindent 2 }}
{{- range $job, $kind := dict "check" "upgrade" "undo" "rollback" }}
---
# With podManagementPolicy Parallel, Kubernetes stops the last pod even if an earlier one is down, and ignores the disruption budget.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $job }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
  {{- include "millrace.owner" $ | nindent 2 }}
  annotations:
    helm.sh/hook: pre-{{ $kind }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
      {{- /* The first revision's hooks have no owner, so a failed Job is deleted if Helm can print its log. */}}
      {{- if and (eq $kind "rollback") (semverCompare ">=3.18.0-0" $.Capabilities.HelmVersion.Version) }},hook-failed{{ end }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "millrace.hookPodMetadata" (list $ "check") | nindent 6 }}
    spec:
      {{- include "millrace.hookPodSettings" $ | nindent 6 }}
      containers:
        - name: check
          {{- include "millrace.containerSettings" $ | nindent 10 }}
          command: [node, /etc/millrace-chart/main.ts, {{ $kind }}]
          # A Secret that a variable refers to may not exist before the upgrade.
          env:
            {{- range $.Values.extraEnv }}
            {{- if not .valueFrom }}
            - {{ toJson . }}
            {{- end }}
            {{- end }}
          {{- with $.Values.environmentSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }}, optional: true }
          {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { cpu: 500m, memory: 256Mi }
          volumeMounts:
            - { name: chart, mountPath: /etc/millrace-chart }
            - { name: installed, mountPath: /etc/millrace-installed }
            - { name: secrets, mountPath: /etc/millrace-secrets }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: chart, configMap: { name: {{ $name }}-check } }
        - { name: installed, configMap: { name: {{ $name }}, optional: true } }
        - {{- include "millrace.secretsVolume" (dict "root" $ "optional" true) | nindent 10 }}
        - { name: tmp, emptyDir: { medium: Memory } }
{{- end }}
{{- end }}
