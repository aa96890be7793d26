{{- /* The token is as in the settings, else as in the Secret that is there, else new. It is empty if the Job generates it. */}}
{{- define "quorate.metricsSecret" -}}
{{- $name := printf "%s-metrics" (include "quorate.fullname" .) -}}
{{- $there := lookup "v1" "Secret" .Release.Namespace $name | default dict | dig "data" "token" "" | b64dec -}}
{{- $new := empty (include "quorate.hasSyncJobs" .) | ternary (randAlphaNum 32) "" -}}
apiVersion: v1
kind: Secret
metadata: {{- include "quorate.metadata" (list . $name) | nindent 2 }}
data:
  token: {{ or ((.Values.config).management).metrics_token $there $new | toString | b64enc | quote }}
{{- end }}
{{- if and (include "quorate.hasMetricsToken" .) (not (include "quorate.hasSyncJobs" .)) }}
{{- include "quorate.object" (list . "metricsSecret" (include "quorate.metricsSecret" .)) }}
{{- end }}

{{- define "quorate.metricsEndpoint" -}}
port: prometheus
path: /metrics
interval: {{ (index . 1).interval }}
{{- if include "quorate.hasMetricsToken" (first .) }}
authorization: { credentials: { name: {{ include "quorate.fullname" (first .) }}-metrics, key: token } }
{{- end }}
{{- end }}

{{- define "quorate.serviceMonitor" -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) .Values.metrics.serviceMonitor.labels) | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- /* The Service that also has nodes which are not ready. */}}
      {{- include "quorate.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - {{- include "quorate.metricsEndpoint" (list . .Values.metrics.serviceMonitor) | nindent 6 }}
{{- end }}
{{- if .Values.metrics.serviceMonitor.enabled }}
{{- include "quorate.object" (list . "serviceMonitor" (include "quorate.serviceMonitor" .)) }}
{{- end }}

{{- define "quorate.podMonitor" -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) .Values.metrics.podMonitor.labels) | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "quorate.nodeLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - {{- include "quorate.metricsEndpoint" (list . .Values.metrics.podMonitor) | nindent 6 }}
{{- end }}
{{- if .Values.metrics.podMonitor.enabled }}
{{- include "quorate.object" (list . "podMonitor" (include "quorate.podMonitor" .)) }}
{{- end }}

{{- define "quorate.dashboard" -}}
apiVersion: v1
kind: ConfigMap
{{- $name := printf "%s-dashboard" (include "quorate.fullname" .) }}
metadata: {{- include "quorate.metadata" (list . $name .Values.metrics.dashboard.labels .Values.metrics.dashboard.annotations) | nindent 2 }}
data:
  {{ include "quorate.fullname" . }}.json: {{ .Files.Get "files/dashboard.json" | toRawJson }}
{{- end }}
{{- if .Values.metrics.dashboard.enabled }}
{{- include "quorate.object" (list . "dashboard" (include "quorate.dashboard" .)) }}
{{- end }}
