{{- /* Before an upgrade to fewer replicas, the surplus nodes move their queues to the others and leave the cluster. */}}
{{- define "quorate.scaleDownPod" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $args := list "scale-down" "--to" (toString .Values.replicas) "--name-prefix" (printf "%s-" $name) "--within" "10min" -}}
{{- /* Without lookup, the Job runs before every sync and checks the StatefulSet itself. Before the first sync, its Secrets may not exist. */ -}}
{{- $always := not (empty (include "quorate.hasSyncJobs" .)) -}}
{{- $env := ternary (list (dict "name" "QUORATE_SCALE_DOWN_STATEFUL_SET" "value" $name)) list $always -}}
{{ include "quorate.tool" (dict "root" . "args" $args "env" $env "optional" $always) }}
{{- end }}

{{- define "quorate.scaleDownJob" -}}
apiVersion: batch/v1
kind: Job
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
metadata: {{- include "quorate.metadata" (list . (printf "%s-scale-down" (include "quorate.fullname" .)) dict $hook) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 660
  template:
    metadata: {{- include "quorate.toolMetadata" . | nindent 6 }}
    spec: {{- include "quorate.scaleDownPod" . | nindent 6 }}
{{- end }}

{{- $there := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorate.fullname" .) | default dict }}
{{- if not .Values.replicas }}
{{- /* All nodes stop, and stay members. */}}
{{- else if include "quorate.hasSyncJobs" . }}
{{- include "quorate.syncJob" (dict "root" . "override" "scaleDownJob" "task" "scale-down" "seconds" 660 "pod" (include "quorate.scaleDownPod" .)) }}
{{- else if gt (dig "spec" "replicas" 0 $there | int) (int .Values.replicas) }}
{{- include "quorate.object" (list . "scaleDownJob" (include "quorate.scaleDownJob" .)) }}
{{- end }}
