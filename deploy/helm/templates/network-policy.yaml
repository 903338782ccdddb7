{{- if (.Values.networkPolicy).enabled }}
{{- /* Each further process of a pod adds 100 to the ports, and auto runs up to 64. */}}
{{- $offsets := untilStep 0 (mul 100 (default 64 (int .Values.processes)) | int) 100 }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/instance: {{ quote .Release.Name }} }
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [{{ default "millrace" .Values.nameOverride }}, millrace-check, millrace-apply, millrace-test]
    - from: {{ toJson (default list .Values.networkPolicy.clients) }}
      ports:
        {{- range $offsets }}
        - port: {{ add 9092 . }}
        {{- end }}
        {{- range compact (list .Values.schemaRegistryPort .Values.consolePort) }}
        - port: {{ int . }}
        {{- end }}
    - from: {{ toJson (default list .Values.networkPolicy.monitoring) }}
      ports:
        - port: 8080
        {{- if ne (toString .Values.processes) "1" }}
        {{- range $offsets }}
        - port: {{ add 8180 . }}
        {{- end }}
        {{- end }}
    {{- if .Values.external.type }}
    # Load balancers often hide the client's address, so external.sourceRanges restricts these ports instead.
    - ports:
        {{- range $offsets }}
        - port: {{ add 9094 . }}
        {{- end }}
    {{- end }}
{{- end }}
