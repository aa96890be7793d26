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

{{/* The definitions in an object of the cluster, as text: (list $ "Secret" name). Empty if it cannot be read. */}}
{{- define "quorate.storedDefinitions" -}}
{{- $root := first . -}}
{{- $text := lookup "v1" (index . 1) $root.Release.Namespace (last .) | default dict | dig "data" $root.Values.definitions.key "" -}}
{{ eq (index . 1) "Secret" | ternary (b64dec $text) $text | trimPrefix "\ufeff" }}
{{- end }}

{{/*
What definitions do to the login in the first user's Secret: (list $ text). "breaks" if they give that user another password or no administrator tag, "may
break" if the passwords cannot be compared, else nothing.
*/}}
{{- define "quorate.effectOnFirstUser" -}}
{{- $root := first . -}}
{{- $name := include "quorate.firstUser" $root -}}
{{- $password := (include "quorate.credentials" $root | fromJson).password -}}
{{- $users := (last . | fromJson | default dict).users -}}
{{- $effect := "" -}}
{{- range kindIs "slice" $users | ternary $users list -}}
  {{- if and (kindIs "map" .) (eq (toString .name) $name) -}}
    {{- /* Four bytes of salt, then the hash of salt and password. */ -}}
    {{- $hash := .password_hash | default "" | toString | b64dec -}}
    {{- $isSha256 := and (eq (len $hash) 36) (.hashing_algorithm | default "sha256" | toString | lower | hasSuffix "sha256") -}}
    {{- if not (contains "administrator" (toJson .tags)) -}}
      {{- $effect = "breaks" -}}
    {{- else if or (not $password) (and $hash (not $isSha256)) -}}
      {{- $effect = "may break" -}}
    {{- else if $hash -}}
      {{- $effect = eq (substr 4 36 $hash | printf "%x") (print (substr 0 4 $hash) $password | sha256sum) | ternary "" "breaks" -}}
    {{- else -}}
      {{- $effect = eq (toString .password) $password | ternary "" "breaks" -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ $effect }}
{{- end }}

{{/* The message for such definitions: (list $ effect). */}}
{{- define "quorate.firstUserIsReplaced" -}}
{{- $root := first . -}}
definitions: they replace the first user, {{ include "quorate.firstUser" $root }}, which {{ last . }} the login of backups, scale-downs and helm test.
{{- print " Remove that user from them, or make it an administrator with the password in " ($root.Values.auth.existingSecret | empty | ternary "auth.password" "auth.existingSecret") "." -}}
{{- end }}
