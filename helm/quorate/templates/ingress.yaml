{{- define "quorate.ingress" -}}
{{- $annotations := .Values.ingress.annotations | default dict | deepCopy -}}
{{- /* The Service then has only HTTPS, which ingress-nginx does not infer from the port's name. */ -}}
{{- if not .Values.tls.plaintext }}{{ $annotations = merge $annotations (dict "nginx.ingress.kubernetes.io/backend-protocol" "HTTPS") }}{{ end -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) dict $annotations) | nindent 2 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . | quote }}
  {{- end }}
  rules:
    - http:
        paths:
          - path: {{ .Values.ingress.path | quote }}
            pathType: Prefix
            backend:
              service: { name: {{ include "quorate.managementService" . | default (include "quorate.fullname" .) | quote }}, port: { name: {{ ternary "http" "https" .Values.tls.plaintext }} } }
      {{- with .Values.ingress.host }}
      host: {{ . | quote }}
      {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - secretName: {{ . | quote }}
      {{- with $.Values.ingress.host }}
      hosts: [{{ . | quote }}]
      {{- end }}
  {{- end }}
{{- end }}
{{- if .Values.ingress.enabled }}
{{- include "quorate.object" (list . "ingress" (include "quorate.ingress" .)) }}
{{- end }}
