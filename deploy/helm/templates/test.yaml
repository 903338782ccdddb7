{{- $name := include "millrace.name" . }}
{{- $login := (.Values.apply).secret }}
{{- $metadata := include "millrace.hookPodMetadata" (list . "test") | fromYaml }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
# The pod stays after the test, because `helm test --logs` reads its log.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  {{- merge $metadata (dict "annotations" $hook) | toYaml | nindent 2 }}
  {{- include "millrace.owner" . | nindent 2 }}
spec:
  {{- include "millrace.hookPodSettings" . | nindent 2 }}
  containers:
    - name: test
      {{- include "millrace.containerSettings" . | nindent 6 }}
      command: [node, /etc/millrace-chart/main.ts, test]
      {{- if $login }}
      env:
        - { name: MILLRACE_COMMAND_CONFIG, value: /etc/millrace-admin/admin.properties }
      {{- end }}
      resources:
        requests: { cpu: 100m, memory: 128Mi }
        limits: { cpu: 500m, memory: 256Mi }
      volumeMounts:
        - { name: chart, mountPath: /etc/millrace-chart }
        {{- if $login }}
        - { name: admin, mountPath: /etc/millrace-admin }
        {{- end }}
  volumes:
    - { name: chart, configMap: { name: {{ $name }} } }
    {{- with $login }}
    - { name: admin, secret: { secretName: {{ quote . }}, defaultMode: 0440 } }
    {{- end }}
