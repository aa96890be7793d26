{{/* Where the cluster is found from within Kubernetes. */}}
{{- define "quorate.host" -}}
{{ include "quorate.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* With TLS only where there is nothing else: for TLS one needs to know the authority. */}}
{{- define "quorate.amqpAddress" -}}
{{ ternary "amqp" "amqps" .Values.tls.plaintext }}://{{ include "quorate.host" . }}:{{ ternary 5672 5671 .Values.tls.plaintext }}
{{- end }}

{{- define "quorate.httpAddress" -}}
{{ ternary "http" "https" .Values.tls.plaintext }}://{{ include "quorate.host" . }}:{{ ternary 15672 15671 .Values.tls.plaintext }}
{{- end }}

{{/* The ports at which a node listens only if its protocol is enabled, by their keys in [listen]. */}}
{{- define "quorate.optionalListeners" -}}
{{- if .Values.service.zeromq }}
zeromq: 5555
{{- end }}
{{- range $name, $ports := dict "mqtt" (list 1883 8883) "stomp" (list 61613 61614) }}
{{- if and (get $.Values.service $name) $.Values.tls.plaintext }}
{{ $name }}: {{ first $ports }}
{{- end }}
{{- if and (get $.Values.service $name) $.Values.tls.enabled }}
{{ $name }}s: {{ last $ports }}
{{- end }}
{{- end }}
{{- end }}

{{/* The ports of protocols other than AMQP that clients may reach, by their names. */}}
{{- define "quorate.protocolPorts" -}}
{{- include "quorate.optionalListeners" . }}
{{- if and .Values.service.streams .Values.tls.plaintext }}
stream: 5552
{{- end }}
{{- if and .Values.service.streams .Values.tls.enabled }}
stream-tls: 5551
{{- end }}
{{- end }}

{{/*
The name of the Ingress's own Service, if it has one. By default it has none if the clients' Service is customised, because ingress controllers may depend on
the type and annotations of that one.
*/}}
{{- define "quorate.managementService" -}}
{{- $isPlain := and (eq .Values.service.type "ClusterIP") (not (or .Values.service.annotations .Values.service.spec .Values.overrides.service)) -}}
{{- $isWanted := kindIs "invalid" .Values.ingress.unreadyNodes | ternary $isPlain .Values.ingress.unreadyNodes -}}
{{- $name := printf "%s-management" (include "quorate.fullname" .) -}}
{{- /* A release may have a Service of that name among its own objects. */ -}}
{{- $isTaken := regexMatch "name: .*-management" (toYaml (.Values.extraObjects | default list)) -}}
{{- if and .Values.ingress.enabled $isWanted (not $isTaken) }}{{ $name }}{{ end -}}
{{- end }}

{{/* The number of nodes that run, or that ran before all were stopped, which the seeds then keep. 0 without lookup. */}}
{{- define "quorate.lastSize" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict | dig "spec" "replicas" 0 | int -}}
{{- $seeds := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-cluster" $name) | default dict | dig "data" "seeds" "" -}}
{{ $running | default (splitList "," $seeds | compact | len) }}
{{- end }}
