{{- /* The Jobs' account, which may only read the StatefulSet and write the Secrets that it generates. */}}
{{- define "quorate.syncMetadata" -}}
{{ include "quorate.metadata" (list . (include "quorate.syncAccount" .) dict (include "quorate.syncHook" . | fromYaml)) }}
{{- end }}

{{- define "quorate.syncServiceAccount" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "quorate.syncMetadata" . | nindent 2 }}
automountServiceAccountToken: false
{{- end }}

{{- define "quorate.syncRole" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "quorate.syncMetadata" . | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "quorate.fullname" . | quote }}]
    verbs: [get]
  {{- with include "quorate.jobSecrets" . | fromJsonArray }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      {{- range . }}
      - {{ .secret.metadata.name | quote }}
      {{- end }}
    verbs: [get, create, patch]
  {{- end }}
{{- end }}

{{- define "quorate.syncRoleBinding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "quorate.syncMetadata" . | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "quorate.syncAccount" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "quorate.syncAccount" . }}, namespace: {{ .Release.Namespace | quote }} }
{{- end }}

{{- if include "quorate.hasSyncJobs" . }}
{{- range list "syncServiceAccount" "syncRole" "syncRoleBinding" }}
{{- include "quorate.object" (list $ . (include (printf "quorate.%s" .) $)) }}
{{- end }}
{{- end }}

{{- with include "quorate.jobSecrets" . | fromJsonArray }}
{{- $args := list "create-secrets" "--common-name" (include "quorate.fullname" $) }}
{{- range . }}
{{- /* Kubernetes expands $(NAME) and $$ in arguments. */}}
{{- $args = concat $args (list .flag (toJson .secret | replace "$" "\\u0024")) }}
{{- end }}
{{- $pod := include "quorate.toolPod" (dict "root" $ "args" $args) }}
{{- include "quorate.syncJob" (dict "root" $ "override" "secretsJob" "task" "secrets" "seconds" 1800 "pod" $pod) }}
{{- end }}
