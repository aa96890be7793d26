{{- include "quorate.guards" . }}
{{- define "quorate.statefulSet" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .)) | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "quorate.headless" . }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {{- include "quorate.nodeLabels" . | nindent 6 }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    whenScaled: {{ .Values.persistence.whenScaled }}
  volumeClaimTemplates:
    {{- /* The API server adds these two, and Argo CD with server-side apply would report the difference. */}}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "quorate.nodeLabels" . | nindent 10 }}
        {{- with .Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: {{- toYaml .Values.persistence.accessModes | nindent 10 }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  template:
    metadata:
      labels: {{- merge (include "quorate.nodeLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ list (include "quorate.toml" .) (include "quorate.definitions" .) | toJson | sha256sum }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec: {{- include "quorate.podSpec" . | nindent 6 }}
{{- end }}
{{- include "quorate.object" (list . "statefulSet" (include "quorate.statefulSet" .)) }}
{{- /* `helm template` does not print the notes. */}}
{{- range include "quorate.warnings" . | fromJsonArray }}
# WARNING: {{ . }}
{{- end }}
