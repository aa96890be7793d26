{{/*
These objects outlive the release, because its pods do: their preStop hook has to see that the StatefulSet is deleted. A hook
that the API refuses cannot know that, and waits for the other nodes until its time is up.
*/}}
{{- define "quorate.kept" -}}
helm.sh/resource-policy: keep
{{- end }}

{{- define "quorate.serviceAccount" -}}
{{- $annotations := deepCopy (default dict .Values.serviceAccount.annotations) -}}
{{- if .Values.rbac.create }}{{ $annotations = merge $annotations (include "quorate.kept" . | fromYaml) }}{{ end -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "quorate.metadata" (list . (include "quorate.serviceAccountName" .) dict $annotations) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.serviceAccount.create }}
{{- include "quorate.object" (list . "serviceAccount" (include "quorate.serviceAccount" .)) }}
{{- end }}

{{- define "quorate.role" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) dict (include "quorate.kept" . | fromYaml)) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ include "quorate.fullname" . }}-cluster]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ include "quorate.fullname" . | quote }}]
    verbs: [get]
{{- end }}
{{- define "quorate.roleBinding" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "quorate.metadata" (list . (include "quorate.fullname" .) dict (include "quorate.kept" . | fromYaml)) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "quorate.fullname" . | quote }}
subjects:
  - kind: ServiceAccount
    name: {{ include "quorate.serviceAccountName" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if .Values.rbac.create }}
{{- include "quorate.object" (list . "role" (include "quorate.role" .)) }}
{{- include "quorate.object" (list . "roleBinding" (include "quorate.roleBinding" .)) }}
{{- end }}
