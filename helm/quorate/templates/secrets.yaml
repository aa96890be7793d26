{{- /* The first user, in the form of servicebinding.io. */}}
{{- define "quorate.adminSecretObject" -}}
{{- $login := include "quorate.credentials" . | fromJson -}}
{{- $address := include "quorate.amqpAddress" . | urlParse -}}
{{- /* The Job replaces the placeholder. */ -}}
{{- $user := printf "%s:%s" (include "quorate.inUri" $login.username) (include "quorate.inUri" $login.password | default "{password}") -}}
{{- $uri := printf "%s://%s@%s%s" $address.scheme $user $address.host (include "quorate.vhostPath" .) -}}
apiVersion: v1
kind: Secret
type: servicebinding.io/rabbitmq
{{- /* The volumes may outlive the release, and their cluster knows this password. */}}
{{- $annotations := ternary (dict "helm.sh/resource-policy" "keep") dict (eq .Values.persistence.whenDeleted "Retain") }}
metadata: {{- include "quorate.metadata" (list . (include "quorate.adminSecret" .) dict $annotations) | nindent 2 }}
data:
  type: {{ b64enc "rabbitmq" }}
  provider: {{ b64enc "quorate" }}
  host: {{ include "quorate.host" . | b64enc }}
  port: {{ $address.host | splitList ":" | last | b64enc }}
  username: {{ $login.username | b64enc | quote }}
  password: {{ $login.password | b64enc | quote }}
  connection_string: {{ b64enc $uri }}
  uri: {{ b64enc $uri }}
{{- end }}
{{- if not (or .Values.auth.existingSecret (include "quorate.passwordIsFromJob" .)) }}
{{- include "quorate.object" (list . "adminSecret" (include "quorate.adminSecretObject" .)) }}
{{- end }}

{{- define "quorate.topologySecret" -}}
{{- $login := include "quorate.credentials" . | fromJson -}}
apiVersion: v1
kind: Secret
metadata: {{- include "quorate.metadata" (list . (printf "%s-topology" (include "quorate.fullname" .))) | nindent 2 }}
data:
  uri: {{ include "quorate.httpAddress" . | b64enc }}
  username: {{ $login.username | b64enc | quote }}
  password: {{ $login.password | b64enc | quote }}
{{- end }}
{{- if and .Values.topologyOperator.enabled (not (include "quorate.passwordIsFromJob" .)) }}
{{- include "quorate.object" (list . "topologySecret" (include "quorate.topologySecret" .)) }}
{{- end }}

{{- define "quorate.definitionsSecret" -}}
apiVersion: v1
kind: Secret
metadata: {{- include "quorate.metadata" (list . (printf "%s-import" (include "quorate.fullname" .))) | nindent 2 }}
data:
  {{ .Values.definitions.key | quote }}: {{ include "quorate.definitions" . | b64enc }}
{{- end }}
{{- if .Values.definitions.inline }}
{{- include "quorate.object" (list . "definitionsSecret" (include "quorate.definitionsSecret" .)) }}
{{- end }}
