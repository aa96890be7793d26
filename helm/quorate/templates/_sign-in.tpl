{{/* Not empty if the server reads this value of a setting as true. */}}
{{- define "quorate.isOn" -}}
{{- if has (toString . | trim | lower) (list "true" "yes" "on" "1") }}true{{ end -}}
{{- end }}

{{/* Login settings with which the nodes would not start or the Jobs would fail, as a JSON list of messages. */}}
{{- define "quorate.signInGuard" -}}
{{- $wrong := list -}}
{{- $management := (.Values.config).management | default dict -}}
{{- if include "quorate.isOn" $management.disable_basic_auth -}}
  {{- $users := regexSplit "\\s*[,;]\\s*" ($management.basic_auth_users | default list | join "," | trim) -1 | compact -}}
  {{- /* The name in an existing Secret may be unknown while rendering. */ -}}
  {{- if not (or (has .Values.auth.username $users) (and .Values.auth.existingSecret $users)) -}}
    {{- $wrong = append $wrong "config.management.disable_basic_auth: scale-downs, backups and helm test log in with the first user's password; add that user to config.management.basic_auth_users" -}}
  {{- end -}}
{{- end -}}
{{- /* Variables may supply what config lacks. */ -}}
{{- if and (include "quorate.isOn" $management.oauth_enabled) (not .Values.extraEnvFrom) -}}
  {{- $variables := list .Values.extraEnv .Values.overrides | toJson -}}
  {{- if not (or ((.Values.config).auth).backends_file (contains "QUORATE_AUTH_BACKENDS_FILE" $variables)) -}}
    {{- $wrong = append $wrong "config.management.oauth_enabled: no back end checks the tokens; mount a file with an [[oauth2]] section, and set config.auth.backends_file" -}}
  {{- end -}}
  {{- if not (or $management.oauth_client_id $management.oauth_resource_servers (regexMatch "QUORATE_MANAGEMENT_OAUTH_(CLIENT_ID|RESOURCE_SERVERS)" $variables)) -}}
    {{- $wrong = append $wrong "config.management.oauth_client_id: must be set with oauth_enabled" -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{/* Warnings about single sign-on, as a JSON list of messages. */}}
{{- define "quorate.signInWarnings" -}}
{{- $warnings := list -}}
{{- $management := (.Values.config).management | default dict -}}
{{- if or $management.oauth_client_secret (contains "oauth_client_secret" (toJson $management.oauth_resource_servers)) -}}
  {{- $warnings = append $warnings "config.management has a client secret, which is stored in a ConfigMap. Set that setting's variable from a Secret in extraEnv instead." -}}
{{- end -}}
{{- if include "quorate.isOn" $management.oauth_enabled -}}
  {{- if and .Values.ingress.enabled (not .Values.ingress.tlsSecret) -}}
    {{- $warnings = append $warnings "Single sign-on needs HTTPS. Set ingress.tlsSecret, unless the controller has its own certificate." -}}
  {{- end -}}
{{- else if or $management.oauth_client_id $management.oauth_resource_servers -}}
  {{- $warnings = append $warnings "config.management: the oauth_ settings have no effect without oauth_enabled." -}}
{{- end -}}
{{ toJson $warnings }}
{{- end }}
