{{- define "millrace.name" -}}
{{- $app := default "millrace" .Values.nameOverride }}
{{- default (ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name)) .Values.fullnameOverride }}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: {{ default "millrace" .Values.nameOverride }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}{{ toYaml . | nindent 0 }}{{ end }}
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

{{/* The client addresses of all pods, separated by commas. */}}
{{- define "millrace.podAddresses" -}}
{{- range $at := until (int .Values.nodes) }}
{{- if $at }},{{ end }}{{ include "millrace.name" $ }}-{{ $at }}.{{ include "millrace.domain" $ }}:9092
{{- end }}
{{- end }}
