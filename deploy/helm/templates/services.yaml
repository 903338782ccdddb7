{{- $name := include "millrace.name" . }}
# Gives each pod a stable name. Pods that are not ready have one too, because nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    - { name: controller, port: 9093, targetPort: controller }
    - { name: metrics, port: 8080, targetPort: http, appProtocol: {{ include "millrace.scheme" . }} }
---
# The bootstrap address for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  selector: {{- include "millrace.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- with .Values.schemaRegistryPort }}
    - { name: schemas, port: {{ int . }}, targetPort: schemas }
    {{- end }}
{{- with .Values.consolePort }}
---
# Any node forwards a request to the node with its session. Affinity only saves that hop.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels: {{- include "millrace.labels" $ | nindent 4 }}
spec:
  selector: {{- include "millrace.selector" $ | nindent 4 }}
  sessionAffinity: ClientIP
  ports:
    - { name: console, port: {{ int . }}, targetPort: console }
{{- end }}
