{{- $name := include "millrace.name" . }}
{{- $domain := include "millrace.domain" . }}
{{- $nodes := int .Values.nodes }}
{{- $voters := list }}
{{- range $at := until $nodes }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" (add1 $at) $name $at $domain) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  server.properties: |
    process.roles=broker,controller
    controller.quorum.voters={{ join "," $voters }}
    {{- if .Values.external.type }}
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093,EXTERNAL://:9094
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT
    {{- else }}
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093
    {{- end }}
    controller.listener.names=CONTROLLER
    http.listener=:8080
    log.dirs=/var/lib/millrace/data
    {{- if not (hasKey .Values.settings "default.replication.factor") }}
    default.replication.factor={{ min 3 $nodes }}
    {{- end }}
    {{- if not (hasKey .Values.settings "min.insync.replicas") }}
    min.insync.replicas={{ ternary 1 2 (eq $nodes 1) }}
    {{- end }}
    {{- range $key, $value := .Values.settings }}
    {{ $key }}={{ include "millrace.value" $value }}
    {{- end }}
