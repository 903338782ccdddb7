{{/* Takes a list of two maps, and replaces keys of the first with those of the second. A null removes a key. */}}
{{- define "millrace.override" -}}
{{- $result := first . }}
{{- range $key, $value := last . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $result $key }}{{ else }}{{ $_ := set $result $key $value }}{{ end }}
{{- end }}
{{- toYaml $result }}
{{- end }}

{{/* What the pods of the nodes and of the hooks have in common. */}}
{{- define "millrace.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.platformAssignsUser }}
{{- $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end }}
securityContext: {{- include "millrace.override" (list $context .Values.podSecurityContext) | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with index $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "millrace.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{- include "millrace.override" (list $context .Values.containerSecurityContext) | nindent 2 }}
{{- end }}

{{/* Spreads the nodes' pods over machines and zones. */}}
{{- define "millrace.placement" -}}
{{- $selector := dict "matchLabels" (include "millrace.selector" . | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- $affinity := dict "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $apart)) }}
{{- $rack := include "millrace.rackLabel" . }}
{{- $zones := dict "maxSkew" 1 "topologyKey" (default "topology.kubernetes.io/zone" $rack) }}
{{- $_ := set $zones "whenUnsatisfiable" (ternary "ScheduleAnyway" "DoNotSchedule" (empty $rack)) -}}
affinity: {{- include "millrace.override" (list $affinity .Values.affinity) | nindent 2 }}
topologySpreadConstraints:
  {{- range default (list $zones) .Values.topologySpreadConstraints }}
  - {{- include "millrace.override" (list (dict "labelSelector" $selector) .) | nindent 4 }}
  {{- end }}
{{- end }}

{{/* A container in a node's pod that runs files/main.ts. Takes a list of the root and the command. Ends with its mounts. */}}
{{- define "millrace.podProgram" -}}
name: {{ last . }}
{{ include "millrace.containerSettings" (first .) }}
command: [node, /etc/millrace-chart/main.ts, {{ last . }}]
env:
  - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
  - { name: POD_IPS, valueFrom: { fieldRef: { fieldPath: status.podIPs } } }
  - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
volumeMounts:
  - { name: chart, mountPath: /etc/millrace-chart }
  - { name: secrets, mountPath: /etc/millrace-secrets }
  - { name: config, mountPath: /etc/millrace }
{{- end }}

{{/* The volume with the keys of all nodes. Takes a map with `root` and `optional`. */}}
{{- define "millrace.secretsVolume" -}}
{{- $security := .root.Values.security -}}
name: secrets
{{- if $security.secret }}
secret: { secretName: {{ quote $security.secret }}, defaultMode: 0440, optional: {{ .optional }} }
{{- else if $security.tlsSecret }}
{{- $isPerPod := contains "{pod}" $security.tlsSecret }}
projected:
  defaultMode: 0440
  sources:
    - secret: { name: {{ quote $security.adminSecret }}, optional: {{ .optional }}, items: [{ key: password, path: password }] }
    {{- range $at := until (ternary (int .root.Values.nodes) 1 $isPerPod) }}
    - secret:
        name: {{ replace "{pod}" (printf "%s-%d" (include "millrace.name" $.root) $at) $security.tlsSecret | quote }}
        optional: {{ $.optional }}
        items:
          {{- range list "tls.key" "tls.crt" "ca.crt" }}
          - { key: {{ . }}, path: {{ if $isPerPod }}{{ $at }}.{{ end }}{{ . }} }
          {{- end }}
    {{- end }}
{{- else }}
emptyDir: {}
{{- end }}
{{- end }}

{{/* Whether the Secrets may have key files, which a running node reloads. It reads a properties file only once. */}}
{{- define "millrace.hasKeyFiles" -}}
{{- if .Values.security.secret }}
{{- range $file, $_ := (lookup "v1" "Secret" .Release.Namespace .Values.security.secret).data }}
{{- if not (hasSuffix ".properties" $file) }}true{{ end }}
{{- else }}true{{ end }}
{{- else if .Values.security.tlsSecret }}true{{ end }}
{{- end }}

{{/* Takes a list of the root and the hook's name. The Services and the disruption budget must not select these pods. */}}
{{- define "millrace.hookPodMetadata" -}}
{{- $root := first . -}}
labels:
  app.kubernetes.io/name: millrace-{{ last . }}
  app.kubernetes.io/instance: {{ $root.Release.Name }}
  {{- with $root.Values.commonLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with $root.Values.hookAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "millrace.hookPodSettings" -}}
restartPolicy: Never
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{ include "millrace.podSettings" . }}
{{- end }}

{{/* Helm does not uninstall hooks, so they belong to the release's ConfigMap. It is unknown during the installation. */}}
{{- define "millrace.owner" -}}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .)).metadata -}}
ownerReferences: [{ apiVersion: v1, kind: ConfigMap, name: {{ quote .name }}, uid: {{ quote .uid }} }]
{{- end }}
{{- end }}
