{{- /* helm test: publishes to a replicated queue, consumes from it, and sees a user without permissions refused. */}}
{{- define "quorate.testPod" -}}
apiVersion: v1
kind: Pod
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- $pod := include "quorate.toolMetadata" . | fromYaml }}
metadata: {{- include "quorate.metadata" (list . (printf "%s-test" (include "quorate.fullname" .)) $pod.labels (merge $hook ($pod.annotations | default dict))) | nindent 2 }}
spec:
  {{- $env := list (dict "name" "QUORATE_TEST_AMQP" "value" (include "quorate.amqpAddress" .)) }}
  {{- include "quorate.tool" (dict "root" . "args" (list "helm-test") "env" $env) | nindent 2 }}
{{- end }}
{{- include "quorate.object" (list . "testPod" (include "quorate.testPod" .)) }}
