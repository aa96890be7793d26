{{/* The name that all objects of the release begin with. Kubernetes adds up to 11 characters to the name of a StatefulSet in labels, which may have 63. */}}
{{- define "quorate.fullname" -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- $full := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- default $full .Values.fullnameOverride | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "quorate.headless" -}}
{{ include "quorate.fullname" . }}-nodes
{{- end }}

{{- define "quorate.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "quorate.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end }}

{{/* What tells all pods of the release from others. */}}
{{- define "quorate.releaseLabels" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* What tells the nodes from the pods of Jobs and tests, too. A StatefulSet cannot change it. */}}
{{- define "quorate.nodeLabels" -}}
{{ include "quorate.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* The metadata of an object: (list $ "name" labels annotations), the last two as maps or left out. The chart's own labels go before those of the values. */}}
{{- define "quorate.metadata" -}}
{{- $root := index . 0 -}}
{{- $labels := include "quorate.releaseLabels" $root | fromYaml -}}
{{- $_ := set $labels "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-") -}}
{{- $_ := set $labels "app.kubernetes.io/version" $root.Chart.AppVersion -}}
{{- $_ := set $labels "app.kubernetes.io/managed-by" $root.Release.Service -}}
{{- if gt (len .) 2 }}{{ $labels = merge $labels (index . 2) }}{{ end -}}
name: {{ index . 1 | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels: {{- merge $labels $root.Values.commonLabels | toYaml | nindent 2 }}
{{- if gt (len .) 3 }}
{{- with index . 3 }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{/* The image's registry is image.registry, else the one in image.repository, else global.imageRegistry. */}}
{{- define "quorate.image" -}}
{{- with .Values.image -}}
{{- $registry := .registry -}}
{{- if not (or $registry (regexMatch "^([^/]*[.:][^/]*|localhost)/" .repository)) }}{{ $registry = ($.Values.global | default dict).imageRegistry }}{{ end -}}
{{- with $registry }}{{ toString . | trim | trimSuffix "/" }}/{{ end }}{{ .repository }}
{{- if .digest }}@{{ .digest }}{{ else }}:{{ default $.Chart.AppVersion .tag }}{{ end -}}
{{- end -}}
{{- end }}
