{{/*
Argo CD and `helm template` render without access to the cluster, so `lookup` finds nothing. Jobs then do in the cluster what depends on its state.
*/}}

{{/*
"true" if `lookup` reaches a cluster, else nothing. An upgrade finds the release's ConfigMap, and an installation finds the one that every namespace has. A
namespace that does not exist yet still has an empty list of Secrets, which Helm may read because it stores releases there.
*/}}
{{- define "quorate.canLookUp" -}}
{{- if not (hasKey .Values "canLookUp") -}}
  {{- $found := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-cluster" (include "quorate.fullname" .)) -}}
  {{- if not $found }}{{ $found = lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt" }}{{ end -}}
  {{- if not $found }}{{ $found = lookup "v1" "Secret" .Release.Namespace "" }}{{ end -}}
  {{- $_ := set .Values "canLookUp" (not (empty $found)) -}}
{{- end -}}
{{- if .Values.canLookUp }}true{{ end -}}
{{- end }}

{{/* "true" if the Jobs are enabled and needed. The value may be missing after `helm upgrade --reuse-values`. */}}
{{- define "quorate.needsSyncJobs" -}}
{{- if and (.Values.syncJobs | default dict | dig "enabled" true) (not (include "quorate.canLookUp" .)) }}true{{ end -}}
{{- end }}

{{- define "quorate.hasSyncJobs" -}}
{{- if and .Values.rbac.create (include "quorate.needsSyncJobs" .) }}true{{ end -}}
{{- end }}

{{- define "quorate.syncAccount" -}}
{{ include "quorate.fullname" . }}-sync
{{- end }}

{{/* Argo CD runs these objects before it changes any other, and deletes them afterwards. Other tools apply them with the rest. */}}
{{- define "quorate.syncHook" -}}
argocd.argoproj.io/hook: PreSync
argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
{{- end }}

{{/*
Renders a Job: (dict "root" $ "override" "secretsJob" "task" "secrets" "seconds" 300 "pod" text). Kubernetes does not let a Job change, so its name ends with a
hash of its contents. A finished Job expires, and the next `kubectl apply` runs it again.
*/}}
{{- define "quorate.syncJob" -}}
{{- $root := .root -}}
{{- $podMetadata := include "quorate.toolMetadata" $root | fromYaml -}}
{{- $hash := list .pod $podMetadata (get $root.Values.overrides .override) | toJson | sha256sum | trunc 8 -}}
{{- $prefix := include "quorate.fullname" $root | trunc (sub 53 (len .task) | int) | trimSuffix "-" -}}
{{- $metadata := include "quorate.metadata" (list $root (printf "%s-%s-%s" $prefix .task $hash) dict (include "quorate.syncHook" . | fromYaml)) | fromYaml -}}
{{- $pod := merge (dict "serviceAccountName" (include "quorate.syncAccount" $root)) (fromYaml .pod) -}}
{{- $_ := set $pod "automountServiceAccountToken" true -}}
{{- $template := dict "metadata" $podMetadata "spec" $pod -}}
{{- $spec := dict "backoffLimit" 4 "activeDeadlineSeconds" .seconds "ttlSecondsAfterFinished" 600 "template" $template -}}
{{- include "quorate.object" (list $root .override (dict "apiVersion" "batch/v1" "kind" "Job" "metadata" $metadata "spec" $spec | toYaml)) -}}
{{- end }}

{{/*
The Secrets that the Job creates, as a JSON list of {flag, secret}. They are not among the rendered objects but have the release's labels, so annotations keep
the deployment tools from pruning them.
*/}}
{{- define "quorate.jobSecrets" -}}
{{- $wanted := list -}}
{{- if include "quorate.passwordIsFromJob" . -}}
  {{- $wanted = append $wanted (list "--login" "adminSecret" (include "quorate.adminSecretObject" .)) -}}
  {{- if .Values.topologyOperator.enabled -}}
    {{- $wanted = append $wanted (list "--login" "topologySecret" (include "quorate.topologySecret" .)) -}}
  {{- end -}}
{{- end -}}
{{- if and (include "quorate.hasSyncJobs" .) (include "quorate.hasMetricsToken" .) -}}
  {{- $wanted = append $wanted (list "--token" "metricsSecret" (include "quorate.metricsSecret" .)) -}}
{{- end -}}
{{- range $section, $override := dict "peerTls" "peerCertificate" "tls" "certificate" -}}
  {{- if and (include "quorate.hasSyncJobs" $) (include "quorate.tlsIsGenerated" (list $ $section)) -}}
    {{- $wanted = append $wanted (list "--certificate" $override (include "quorate.generatedTls" (list $ $section))) -}}
  {{- end -}}
{{- end -}}
{{- $kept := dict "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" "argocd.argoproj.io/compare-options" "IgnoreExtraneous" "kustomize.toolkit.fluxcd.io/prune" "disabled" -}}
{{- $secrets := list -}}
{{- range $wanted -}}
  {{- $secret := include "quorate.object" (prepend (rest .) $) | fromYaml -}}
  {{- $own := index . 2 | fromYaml | dig "metadata" "annotations" dict -}}
  {{- $_ := set $secret.metadata "annotations" (merge ($secret.metadata.annotations | default dict) $own $kept) -}}
  {{- $secrets = append $secrets (dict "flag" (first .) "secret" $secret) -}}
{{- end -}}
{{ toJson $secrets }}
{{- end }}
