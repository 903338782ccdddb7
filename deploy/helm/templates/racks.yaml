{{- with $label := include "millrace.rackLabel" . }}
{{- $name := include "millrace.name" $ }}
{{- $role := printf "%s:%s" $.Release.Namespace $name }}
{{- $machines := (lookup "v1" "Node" "" "").items }}
{{- $isKnown := empty $machines }}
{{- range $machines }}{{ $isKnown = or $isKnown (hasKey .metadata.labels $label) }}{{ end }}
{{- if not $isKnown }}
{{- fail (printf "No Kubernetes node has the label %s, so no pod could start. Label the nodes, or change rack.label." $label) }}
{{- end }}
# A pod reads its zone from its Kubernetes node. Only the init container gets the token.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ default $name $.Values.serviceAccountName | quote }}, namespace: {{ quote $.Release.Namespace }} }
{{- if not $.Values.serviceAccountName }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
{{- end }}
{{- end }}
