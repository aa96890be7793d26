{{- range .Values.extraObjects }}
---
{{ tpl (kindIs "string" . | ternary . (toYaml .) | trimPrefix "\ufeff") $ }}
{{- end }}
