{{- define "quorate.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "quorate.metadata" (list . (printf "%s-config" (include "quorate.fullname" .))) | nindent 2 }}
data:
  quorate.toml: {{ include "quorate.toml" . | trim | toJson }}
{{- end }}
{{- include "quorate.object" (list . "configMap" (include "quorate.configMap" .)) }}

{{- /*
How the nodes find each other. Who founds the cluster is decided once, at the installation. The nodes add `cluster_id`, the identity of the cluster: with it, a node
that has lost its disk never founds another one.
*/}}
{{- define "quorate.clusterConfigMap" -}}
{{- $name := printf "%s-cluster" (include "quorate.fullname" .) -}}
{{- $there := lookup "v1" "ConfigMap" .Release.Namespace $name | default dict | dig "data" dict -}}
{{- /* Argo CD does not compare hooks, so this makes it sync when only the Job's Secrets change. */ -}}
{{- $secrets := include "quorate.jobSecrets" . -}}
{{- $annotations := ternary dict (dict "checksum/secrets" (sha256sum $secrets)) (eq $secrets "[]") -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "quorate.metadata" (list . $name dict $annotations) | nindent 2 }}
data:
  founders: {{ get $there "founders" | default (include "quorate.peers" (list . .Values.replicas true)) | quote }}
  seeds: {{ include "quorate.peers" (list . (.Values.replicas | default (include "quorate.lastSize" .)) false) | quote }}
{{- end }}
{{- include "quorate.object" (list . "clusterConfigMap" (include "quorate.clusterConfigMap" .)) }}
