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
    - { port: prometheus, path: /metrics, interval: {{ .Values.metrics.serviceMonitor.interval }} }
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
    - { port: prometheus, path: /metrics, interval: {{ .Values.metrics.podMonitor.interval }} }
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
