{{- if (.Values.serviceMonitor).enabled }}
{{- if and (include "millrace.isSecured" .) (not (.Values.serviceMonitor.endpoint).tlsConfig) }}
{{- fail "The metrics need TLS and a login: set tlsConfig and basicAuth in serviceMonitor.endpoint" }}
{{- end }}
{{- /* The alerts identify a node by `instance`, which must not change with the pod's address. */}}
{{- $instance := dict "action" "replace" "sourceLabels" (list "__meta_kubernetes_pod_name" "__meta_kubernetes_namespace") "separator" "." "targetLabel" "instance" }}
{{- $endpoint := dict "port" "metrics" "scheme" (include "millrace.scheme" .) "relabelings" (list $instance) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.override" (list (include "millrace.labels" . | fromYaml) .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  endpoints:
    - {{- include "millrace.override" (list $endpoint .Values.serviceMonitor.endpoint) | nindent 6 }}
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
{{- $runbooks := print "runbook_url: " (default "" .Values.prometheusRule.runbookBaseUrl) }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.override" (list (include "millrace.labels" . | fromYaml) .Values.prometheusRule.labels) | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yaml" | replace "runbook_url: " $runbooks | nindent 2 }}
{{- end }}
