{{/* Definitions of the values as JSON text, without a byte-order mark; empty without any. */}}
{{- define "quorate.definitions" -}}
{{- with .Values.definitions.inline -}}
{{- if kindIs "string" . }}{{ trimPrefix "\ufeff" . }}{{ else }}{{ toRawJson . }}{{ end -}}
{{- end -}}
{{- end }}

{{- define "quorate.hasDefinitions" -}}
{{- with .Values.definitions }}{{ if or .inline .existingSecret .existingConfigMap }}true{{ end }}{{ end -}}
{{- end }}

{{- define "quorate.definitionsVolume" -}}
{{- with .Values.definitions -}}
{{- if .existingConfigMap -}}
configMap: { name: {{ .existingConfigMap | quote }} }
{{- else -}}
secret: { secretName: {{ default (printf "%s-import" (include "quorate.fullname" $)) .existingSecret | quote }} }
{{- end -}}
{{- end -}}
{{- end }}
