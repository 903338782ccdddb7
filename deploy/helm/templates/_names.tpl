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

{{/* A setting. Helm reads whole numbers as float64 and would print large ones with an exponent. */}}
{{- define "millrace.value" -}}
{{- if kindIs "float64" . }}{{ if eq . (floor .) }}{{ int64 . }}{{ else }}{{ . }}{{ end }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* The port of a pod outside the Kubernetes cluster. Takes a list of .Values.external and the number of the pod. */}}
{{- define "millrace.externalPort" -}}
{{- $external := first . -}}
{{- if eq $external.type "NodePort" }}{{ add $external.firstNodePort (last .) }}{{ else }}9094{{ end }}
{{- end }}

{{/* The addresses of all pods outside the Kubernetes cluster, separated by commas. */}}
{{- define "millrace.externalAddresses" -}}
{{- range $at, $host := .Values.external.hosts }}
{{- if $at }},{{ end }}{{ $host }}:{{ include "millrace.externalPort" (list $.Values.external $at) }}
{{- end }}
{{- end }}
