{{- /* Queues have three replicas by default, however many nodes there are, so they can miss one. */}}
{{- define "quorate.podDisruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .)) | nindent 2 }}
spec:
  maxUnavailable: {{ ternary 1 .Values.podDisruptionBudget.maxUnavailable (kindIs "invalid" .Values.podDisruptionBudget.maxUnavailable) }}
  selector:
    matchLabels: {{- include "quorate.nodeLabels" . | nindent 6 }}
{{- end }}
{{- with .Values.podDisruptionBudget }}
{{- if and .enabled (or (ge (int $.Values.replicas) 3) (not (kindIs "invalid" .maxUnavailable))) }}
{{- include "quorate.object" (list $ "podDisruptionBudget" (include "quorate.podDisruptionBudget" $)) }}
{{- end }}
{{- end }}
