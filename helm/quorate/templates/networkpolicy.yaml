{{- define "quorate.networkPolicy" -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 25672 }]
      from:
        - podSelector:
            matchLabels: {{- include "quorate.nodeLabels" . | nindent 14 }}
    {{- $ports := dict "clients" (ternary (list 5672) list .Values.tls.plaintext) "management" (list 15672 15692) }}
    {{- if .Values.tls.enabled }}
    {{- $ports = dict "clients" (append $ports.clients 5671) "management" (append $ports.management 15671) }}
    {{- end }}
    {{- range $port := include "quorate.protocolPorts" . | fromYaml }}
    {{- $ports = set $ports "clients" (append $ports.clients $port) }}
    {{- end }}
    {{- range $peers, $ports := $ports }}
    - ports:
        {{- range $ports }}
        - port: {{ . }}
        {{- end }}
      {{- with get $.Values.networkPolicy $peers }}
      from:
        - podSelector:
            matchLabels: {{- include "quorate.releaseLabels" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "quorate.object" (list . "networkPolicy" (include "quorate.networkPolicy" .)) }}
{{- end }}
