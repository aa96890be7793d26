{{/* The metadata of a Job's pod. */}}
{{- define "quorate.toolMetadata" -}}
labels: {{- merge (include "quorate.releaseLabels" . | fromYaml) ((.Values.jobs).podLabels | default dict) | toYaml | nindent 2 }}
{{- with (.Values.jobs).podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The spec of a pod that runs one command of the binary: (dict "root" $ "args" (list ...)). It ends within the container, so that callers can add fields. */}}
{{- define "quorate.toolPod" -}}
{{- $root := .root -}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml $root.Values.podSecurityContext | nindent 2 }}
{{- include "quorate.pullSecrets" $root }}
{{- with $root.Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
containers:
  - name: quorate
    {{- include "quorate.container" $root | nindent 4 }}
    args: {{- toYaml .args | nindent 6 }}
    resources:
      requests: { cpu: 50m, memory: 64Mi }
      limits: { memory: 256Mi }
{{- end }}

{{/* The same for a command that logs in as the first user, with "env" (list ...). With "optional" true, the pod also starts without its Secrets. */}}
{{- define "quorate.tool" -}}
{{- $root := .root -}}
{{ include "quorate.toolPod" . }}
    env:
      - { name: QUORATE_CTL_NODE, value: {{ include "quorate.httpAddress" $root | quote }} }
      {{- range $variable, $key := dict "QUORATE_CTL_USER" "username" "QUORATE_CTL_PASSWORD" "password" }}
      - name: {{ $variable }}
        valueFrom: { secretKeyRef: { name: {{ include "quorate.adminSecret" $root | quote }}, key: {{ $key }}{{ if $.optional }}, optional: true{{ end }} } }
      {{- end }}
      {{- if not $root.Values.tls.plaintext }}
      - { name: QUORATE_CTL_CA, value: /etc/quorate-tls/ca.crt }
      {{- if eq $root.Values.tls.clientCertificates "required" }}
      {{- /* The nodes' own certificate may be used by clients, too. */}}
      - { name: QUORATE_CTL_CERTIFICATE, value: /etc/quorate-tls/tls.crt }
      - { name: QUORATE_CTL_KEY, value: /etc/quorate-tls/tls.key }
      {{- end }}
      {{- end }}
      {{- with .env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- if not $root.Values.tls.plaintext }}
    volumeMounts:
      - { name: tls, mountPath: /etc/quorate-tls, readOnly: true }
volumes:
  - name: tls
    secret: {{- include "quorate.tlsVolume" (list $root "tls") | nindent 6 }}
      {{- if .optional }}
      optional: true
      {{- end }}
{{- end }}
{{- end }}
