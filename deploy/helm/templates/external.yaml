{{- $external := .Values.external }}
{{- if $external.type }}
{{- $name := include "millrace.name" . }}
{{- if ne (len $external.hosts) (int .Values.nodes) }}
{{- fail (printf "external.hosts needs %d hosts, one for each pod, and has %d" (int .Values.nodes) (len $external.hosts)) }}
{{- end }}
{{- if and (eq $external.type "LoadBalancer") (ne (len (uniq $external.hosts)) (len $external.hosts)) }}
{{- fail "external.hosts has a host twice, but each pod has a load balancer of its own" }}
{{- end }}
{{- if eq (toString .Values.processes) "auto" }}
{{- fail "external needs a port for each process: set processes to a number" }}
{{- end }}
{{- if not (or (include "millrace.isSecured" .) $external.allowPlaintext) }}
{{- fail "external would let anyone read and write without authentication: set security.secret, or external.allowPlaintext=true" }}
{{- end }}
{{- range $at, $host := $external.hosts }}
{{- $port := include "millrace.externalPort" (list $external $at) | int }}
---
# Clients connect to the leader of each partition, so each pod needs its own address. A pod that is not ready may still lead partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $at }}-external
  labels: {{- include "millrace.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key }}: {{ replace "{host}" $host $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  {{- if and (eq $external.type "LoadBalancer") $external.sourceRanges }}
  loadBalancerSourceRanges: {{- toYaml $external.sourceRanges | nindent 4 }}
  {{- end }}
  selector:
    {{- include "millrace.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $at }}
  ports:
    {{- range $process := until (int $.Values.processes) }}
    - name: kafka-{{ $process }}
      port: {{ add $port (mul 100 $process) }}
      targetPort: {{ add 9094 (mul 100 $process) }}
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $port (mul 100 $process) }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
