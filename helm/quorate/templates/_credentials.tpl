{{- define "quorate.adminSecret" -}}
{{- default (printf "%s-admin" (include "quorate.fullname" .)) .Values.auth.existingSecret -}}
{{- end }}

{{- define "quorate.passwordIsFromJob" -}}
{{- if and (not .Values.auth.existingSecret) (not .Values.auth.password) (include "quorate.hasSyncJobs" .) }}true{{ end -}}
{{- end }}

{{/*
The first user as JSON, {username, password}: as in the values, else in the Secret that is there, else with a new password, which is empty if the Job generates
it. It is made once for each rendering and remembered among the values, since several objects have it.
*/}}
{{- define "quorate.credentials" -}}
{{- if not (hasKey .Values "credentials") -}}
  {{- $there := lookup "v1" "Secret" .Release.Namespace (include "quorate.adminSecret" .) | default dict | dig "data" dict -}}
  {{- $login := dict "username" .Values.auth.username "password" (.Values.auth.password | default (get $there "password" | b64dec) | default (randAlphaNum 32)) -}}
  {{- if .Values.auth.existingSecret -}}
    {{- $login = dict "username" (get $there "username" | b64dec) "password" (get $there "password" | b64dec) -}}
  {{- else if include "quorate.passwordIsFromJob" . -}}
    {{- $_ := set $login "password" "" -}}
  {{- end -}}
  {{- $_ := set .Values "credentials" $login -}}
{{- end -}}
{{ toJson .Values.credentials }}
{{- end }}

{{/* The first user's name. auth.username stands in for that of an existing Secret which cannot be read. */}}
{{- define "quorate.firstUser" -}}
{{ (include "quorate.credentials" . | fromJson).username | default .Values.auth.username }}
{{- end }}

{{/* "true" if a monitor needs a token, and the token stays the same in the next rendering. Nodes read it only at startup, and refuse a wrong one. */}}
{{- define "quorate.hasMetricsToken" -}}
{{- $isKept := or ((.Values.config).management).metrics_token (include "quorate.canLookUp" .) (include "quorate.hasSyncJobs" .) -}}
{{- if and $isKept (or .Values.metrics.serviceMonitor.enabled .Values.metrics.podMonitor.enabled) }}true{{ end -}}
{{- end }}

{{- define "quorate.inUri" -}}
{{ urlquery . | replace "+" "%20" }}
{{- end }}

{{/* The first virtual host as the end of a URI: nothing for "/", which all clients take by default. */}}
{{- define "quorate.vhostPath" -}}
{{- $vhost := dig "defaults" "vhost" "/" .Values.config | default "/" | toString -}}
{{- if ne $vhost "/" }}/{{ include "quorate.inUri" $vhost }}{{ end -}}
{{- end }}
