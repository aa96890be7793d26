{{- define "quorate.prometheusRule" -}}
{{- $pods := printf "namespace=%q,pod=~%q" .Release.Namespace (printf "%s-[0-9]+" (include "quorate.fullname" .)) -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) .Values.metrics.rules.labels) | nindent 2 }}
spec:
  {{- /* Comments of the file are for its readers. */}}
  {{- $rules := regexReplaceAll "(?m)^#.*\n" (.Files.Get "files/alerts.yaml") "" }}
  {{- $hours := int (.Values.metrics.rules.backupHours | default 36) }}
  {{- $rules = replace "> 36 * 3600" (printf "> %d * 3600" $hours) $rules }}
  {{- $rules | replace "NODES" $pods | replace "INSTANCE" "{{ $labels.pod }}" | trim | nindent 2 }}
        {{- if (.Values.backup).schedule }}
        {{- /* Not in the file, because only the chart knows that backups are expected. */}}
        - alert: QuorateBackupMissing
          expr: absent(quorate_backup_last_timestamp_seconds{ {{- $pods -}} })
          for: {{ $hours }}h
          labels: { severity: warning }
          annotations: { summary: "No backup has been completed. Check the pods of the CronJob {{ include "quorate.fullname" . }}." }
        {{- end }}
{{- end }}
{{- if .Values.metrics.rules.enabled }}
{{- include "quorate.object" (list . "prometheusRule" (include "quorate.prometheusRule" .)) }}
{{- end }}
