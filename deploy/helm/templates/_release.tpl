{{/* With --reuse-values, the values that an older chart lacked are missing, so the templates repeat their defaults. */}}

{{- define "millrace.isSecured" -}}
{{ if or .Values.security.secret .Values.security.tlsSecret }}true{{ end }}
{{- end }}

{{- define "millrace.scheme" -}}
http{{ if include "millrace.isSecured" . }}s{{ end }}
{{- end }}

{{- define "millrace.rackLabel" -}}
{{ if (.Values.rack).enabled }}{{ default "topology.kubernetes.io/zone" .Values.rack.label }}{{ end }}
{{- end }}

{{/* The number of controllers. Where lookup is unavailable, the upgrade check refuses a wrong guess. */}}
{{- define "millrace.controllers" -}}
{{- $nodes := int .Values.nodes }}
{{- $count := ternary $nodes 3 (has $nodes (list 1 3 5)) }}
{{- with (lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .)).data }}
{{- $count = get . "server.properties" | regexFind "controller.quorum.voters=.*" | splitList "," | len }}
{{- end }}
{{- $count = default $count (int .Values.controllers) }}
{{- if lt $nodes $count }}
{{- fail (printf "nodes=%d is less than the %d controllers, so the quorum would lose voters. Keep at least %d nodes, or set controllers to 1 or 3. On a running release, first run \"millrace cluster drain ID\" and \"millrace quorum remove-controller ID --yes\" for each node that leaves." $nodes $count $count) }}
{{- end }}
{{- $count }}
{{- end }}

{{/* The interface Release of files/release.ts, as YAML. */}}
{{- define "millrace.release" -}}
{{- $security := .Values.security }}
{{- if and $security.secret $security.tlsSecret }}
{{- fail "security.secret and security.tlsSecret cannot be combined: set one of them" }}
{{- end }}
{{- if ne (empty $security.tlsSecret) (empty $security.adminSecret) }}
{{- fail "security.tlsSecret and security.adminSecret need each other: set both" }}
{{- end }}
{{- if and (.Values.rack).enabled (hasKey .Values.settings "broker.rack") }}
{{- fail "rack.enabled sets broker.rack: remove it from settings" }}
{{- end }}
{{- $overrides := list }}
{{- if include "millrace.isSecured" . }}
{{- range $key, $value := .Values.settings }}
{{- $overrides = append $overrides (printf "%s=%s" $key (include "millrace.value" $value)) }}
{{- end }}
{{- end }}
{{- with .Values.schemaRegistryPort }}{{ $overrides = append $overrides (printf "schema.registry.listener=:%d" (int .)) }}{{ end }}
{{- with .Values.consolePort }}{{ $overrides = append $overrides (printf "console.listener=:%d" (int .)) }}{{ end }}
name: {{ include "millrace.name" . | quote }}
namespace: {{ quote .Release.Namespace }}
domain: {{ include "millrace.domain" . }}
nodes: {{ .Values.nodes }}
controllers: {{ include "millrace.controllers" . }}
processes: {{ .Values.processes }}
security: {{ if $security.secret }}properties{{ else if $security.tlsSecret }}certificates{{ else }}none{{ end }}
external: {{ if .Values.external.type }}{{ include "millrace.externalAddresses" . | splitList "," | toJson }}{{ else }}[]{{ end }}
rackLabel: {{ include "millrace.rackLabel" . | quote }}
overrides: {{ toJson $overrides }}
{{- end }}

{{/* The settings that all nodes share. With security.secret, the nodes use the files of that Secret instead. */}}
{{- define "millrace.properties" -}}
{{- $controllers := include "millrace.controllers" . | int }}
{{- $external := .Values.external.type }}
{{- $voters := list }}
{{- range $at := until $controllers }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" (add1 $at) (include "millrace.name" $) $at (include "millrace.domain" $)) }}
{{- end -}}
process.roles=broker,controller
controller.quorum.voters={{ join "," $voters }}
http.listener=:8080
log.dirs=/var/lib/millrace/data
{{- if .Values.security.tlsSecret }}
listeners=CLIENTS://:9092,NODES://:9093{{ if $external }},EXTERNAL://:9094{{ end }}
listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SSL{{ if $external }},EXTERNAL:SASL_SSL{{ end }}
controller.listener.names=NODES
ssl.keystore.type=PEM
ssl.keystore.location=/etc/millrace/node.pem
ssl.truststore.type=PEM
ssl.truststore.location=/etc/millrace/ca.pem
sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin
{{- else }}
listeners=PLAINTEXT://:9092,CONTROLLER://:9093{{ if $external }},EXTERNAL://:9094{{ end }}
{{- if $external }}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT
{{- end }}
controller.listener.names=CONTROLLER
{{- range $key, $value := .Values.settings }}
{{ $key }}={{ include "millrace.value" $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The data of a ConfigMap with the chart's program and its input. */}}
{{- define "millrace.chartFiles" -}}
server.properties: |
  {{- include "millrace.properties" . | nindent 2 }}
release.json: {{ include "millrace.release" . | fromYaml | toJson | toJson }}
package.json: '{ "type": "module" }'
{{ (.Files.Glob "files/*.ts").AsConfig }}
{{- end }}

{{/* Refuses changes that Kubernetes would reject halfway through an upgrade, or that would abandon the volumes. */}}
{{- define "millrace.checkInstalled" -}}
{{- $name := include "millrace.name" . }}
{{- $kubectl := printf "kubectl --namespace %s" .Release.Namespace }}
{{- if not (hasKey (default dict .Values.affinity) "podAntiAffinity") }}
{{- $machines := list }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if and (regexMatch (printf "^%s-\\d+$" $name) .metadata.name) .spec.nodeName }}{{ $machines = append $machines .spec.nodeName }}{{ end }}
{{- end }}
{{- if lt (len (uniq $machines)) (len $machines) }}
{{- fail (printf "Pods of %s share a machine, so its failure can lose acknowledged records, and a pod that restarts would find no place. Move them to separate machines, or accept this with --set-json 'affinity.podAntiAffinity={}'." $name) }}
{{- end }}
{{- end }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $labels := default dict .metadata.labels }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (regexMatch (printf "^%s-\\d+\\." $.Chart.Name) (get $labels "helm.sh/chart")) }}
{{- if or (ne .metadata.name $name) (ne (get $labels "app.kubernetes.io/name") (default "millrace" $.Values.nameOverride)) }}
{{- fail (printf "The StatefulSet %s cannot be renamed, because its volumes are bound to its name. Restore nameOverride and fullnameOverride." .metadata.name) }}
{{- end }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- $size := $.Values.storage.size }}
{{- if ne (include "millrace.bytes" $claim.resources.requests.storage) (include "millrace.bytes" $size) }}
{{- fail (printf "Kubernetes cannot change storage.size of a StatefulSet from %s to %s. To enlarge the volumes while the pods keep running:\n  1. For each pod N: %s patch pvc data-%s-N --patch '{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"%s\"}}}}'\n  2. %s delete statefulset %s --cascade=orphan\n  3. Repeat this upgrade." $claim.resources.requests.storage $size $kubectl $name $size $kubectl $name) }}
{{- end }}
{{- if ne (default "" $claim.storageClassName) (default "" $.Values.storage.className) }}
{{- fail (printf "Kubernetes cannot change storage.className of a StatefulSet. To use it for new volumes, run \"%s delete statefulset %s --cascade=orphan\", which keeps the pods running, and repeat this upgrade." $kubectl $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Converts a quantity to bytes, because Kubernetes stores 1024Gi as 1Ti. */}}
{{- define "millrace.bytes" -}}
{{- $unit := regexFind "[kKMGTP]i?$" . }}
{{- $bytes := trimSuffix $unit . | float64 }}
{{- range until (get (dict "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trunc 1 $unit | upper) | int) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- int64 $bytes }}
{{- end }}
