{{- define "millrace.name" -}}
{{- if contains "millrace" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-millrace{{ end }}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* The domain under which each pod has a stable name. */}}
{{- define "millrace.domain" -}}
{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Formats a setting. Helm reads integers as float64 and would print large ones with an exponent. */}}
{{- define "millrace.value" -}}
{{- if kindIs "float64" . }}{{ if eq . (floor .) }}{{ int64 . }}{{ else }}{{ . }}{{ end }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* A pod's external port. Takes a list of .Values.external and the pod's ordinal. */}}
{{- define "millrace.externalPort" -}}
{{- $external := first . -}}
{{- if eq $external.type "NodePort" }}{{ add $external.firstNodePort (last .) }}{{ else }}9094{{ end }}
{{- end }}

{{/* The external addresses of all pods, separated by commas. */}}
{{- define "millrace.externalAddresses" -}}
{{- range $at, $host := .Values.external.hosts }}
{{- if $at }},{{ end }}{{ $host }}:{{ include "millrace.externalPort" (list $.Values.external $at) }}
{{- end }}
{{- end }}
