{{- define "quorate.service" -}}
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) dict .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.spec }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector: {{- include "quorate.nodeLabels" . | nindent 4 }}
  ports:
    {{- if .Values.tls.plaintext }}
    - { name: amqp, port: 5672, targetPort: amqp }
    - { name: http, port: 15672, targetPort: http }
    {{- end }}
    {{- if .Values.tls.enabled }}
    - { name: amqps, port: 5671, targetPort: amqps }
    - { name: https, port: 15671, targetPort: https }
    {{- end }}
    {{- range $name, $port := include "quorate.protocolPorts" . | fromYaml }}
    - { name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }} }
    {{- end }}
{{- end }}
{{- include "quorate.object" (list . "service" (include "quorate.service" .)) }}

{{- /* Gives each node a name of its own, also while it is not ready. By its label the ServiceMonitor finds this one. */}}
{{- define "quorate.headlessService" -}}
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . (include "quorate.headless" .) (dict "app.kubernetes.io/component" "nodes")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "quorate.nodeLabels" . | nindent 4 }}
  ports:
    - { name: peers, port: 25672, targetPort: peers }
    {{- if .Values.tls.plaintext }}
    - { name: amqp, port: 5672, targetPort: amqp }
    {{- end }}
    - { name: http, port: 15672, targetPort: http }
    - { name: prometheus, port: 15692, targetPort: prometheus }
    {{- if .Values.tls.enabled }}
    - { name: amqps, port: 5671, targetPort: amqps }
    - { name: https, port: 15671, targetPort: https }
    {{- end }}
{{- end }}
{{- include "quorate.object" (list . "headlessService" (include "quorate.headlessService" .)) }}

{{- /* Without a majority no node is ready, and the management UI is needed most. */}}
{{- define "quorate.managementServiceObject" -}}
apiVersion: v1
kind: Service
metadata: {{- include "quorate.metadata" (list . (include "quorate.managementService" .)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "quorate.nodeLabels" . | nindent 4 }}
  ports:
    {{- if .Values.tls.plaintext }}
    - { name: http, port: 15672, targetPort: http }
    {{- end }}
    {{- if .Values.tls.enabled }}
    - { name: https, port: 15671, targetPort: https }
    {{- end }}
{{- end }}
{{- if include "quorate.managementService" . }}
{{- include "quorate.object" (list . "managementService" (include "quorate.managementServiceObject" .)) }}
{{- end }}
