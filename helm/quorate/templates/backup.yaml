{{- define "quorate.backupCronJob" -}}
{{- $backup := .Values.backup -}}
{{- $rate := dig "rate" "20MiB" $backup -}}
{{- $rate = kindIs "string" $rate | ternary $rate (int64 $rate | toString) -}}
{{- $args := list "ctl" "backup" "create" "/backups" "--keep" (dig "keep" 7 $backup | int | toString) "--rate" $rate -}}
{{- if $backup.compress -}}
  {{- $args = append $args "--compress" -}}
{{- end -}}
{{- range $backup.recipients -}}
  {{- $args = concat $args (list "--recipient" .) -}}
{{- end -}}
{{- $pod := include "quorate.tool" (dict "root" . "args" $args) | fromYaml -}}
{{- $container := first $pod.containers -}}
{{- $_ := set $container "volumeMounts" (append ($container.volumeMounts | default list) (dict "name" "backups" "mountPath" "/backups")) -}}
{{- $_ = set $pod "volumes" (append ($pod.volumes | default list) (merge (dict "name" "backups") ($backup.volume | default dict))) -}}
apiVersion: batch/v1
kind: CronJob
{{- /* Its name may have 52 characters, which leaves no room for a suffix. */}}
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .)) | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  {{- if not .Values.replicas }}
  suspend: true
  {{- end }}
  jobTemplate:
    spec:
      backoffLimit: 2
      {{- /* Without it, one pod that never starts would stop all later backups. */}}
      activeDeadlineSeconds: {{ dig "deadlineSeconds" 82800 $backup | int }}
      template:
        metadata: {{- include "quorate.toolMetadata" . | nindent 10 }}
        spec: {{- toYaml $pod | nindent 10 }}
{{- end }}

{{- if (.Values.backup).schedule }}
{{- include "quorate.object" (list . "backupCronJob" (include "quorate.backupCronJob" .)) }}
{{- end }}
