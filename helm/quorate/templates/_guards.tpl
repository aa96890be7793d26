{{/* Refuses values that fit the schema but not each other, all at once. */}}
{{- define "quorate.guards" -}}
{{- $wrong := list -}}
{{- if regexMatch "^[0-9]" (include "quorate.fullname" .) -}}
  {{- $wrong = append $wrong "fullnameOverride: Service names cannot begin with a digit; set this value to a name that begins with a letter" -}}
{{- end -}}
{{- range $section := list "peerTls" "tls" -}}
  {{- with get $.Values $section -}}
    {{- if and .existingSecret .certManager.issuerRef.name -}}
      {{- $wrong = append $wrong (printf "%s: set existingSecret or certManager.issuerRef.name, not both" $section) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if not (or .Values.tls.plaintext .Values.tls.enabled) -}}
  {{- $wrong = append $wrong "tls: plaintext and TLS are both disabled, so no client could connect; set tls.enabled or tls.plaintext" -}}
{{- end -}}
{{- with .Values.definitions -}}
  {{- if gt (len (compact (list (empty .inline | ternary "" "inline") .existingSecret .existingConfigMap))) 1 -}}
    {{- $wrong = append $wrong "definitions: set only one of inline, existingSecret and existingConfigMap" -}}
  {{- end -}}
  {{- if and (kindIs "string" .inline) .inline -}}
    {{- with fromJson .inline -}}
      {{- if hasKey . "Error" }}{{ $wrong = append $wrong (printf "definitions.inline: not valid JSON: %s" .Error) }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if gt (int .Values.podDisruptionBudget.maxUnavailable) 1 -}}
  {{- $wrong = append $wrong "podDisruptionBudget.maxUnavailable: a queue has three replicas, and stops when two of them are evicted; set 1 or 0" -}}
{{- end -}}
{{- if and .Values.topologyOperator.enabled (not (include "quorate.credentials" . | fromJson).password) -}}
  {{- $wrong = append $wrong (printf "topologyOperator: the Secret %s cannot be read while rendering; disable topologyOperator.enabled, and create a Secret with uri, username and password yourself" .Values.auth.existingSecret) -}}
{{- end -}}
{{- $wrong = concat $wrong (include "quorate.volumeGuard" . | fromJsonArray) (include "quorate.lookupGuard" . | fromJsonArray) -}}
{{- if $wrong }}{{ fail (printf "\n\n- %s\n" (join "\n- " $wrong)) }}{{ end -}}
{{- end }}

{{/* Kubernetes does not let a StatefulSet change the size of its volumes. With overrides it may have another size than in the values, rightly. */}}
{{- define "quorate.volumeGuard" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $wrong := list -}}
{{- if not (hasKey .Values.overrides "statefulSet") -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict | dig "spec" "volumeClaimTemplates" list -}}
  {{- $size := .spec.resources.requests.storage -}}
  {{- if and (eq .metadata.name "data") (ne (include "quorate.bytes" $size) (include "quorate.bytes" $.Values.persistence.size)) -}}
    {{- $why := printf "persistence.size: the volumes are %s, and a StatefulSet cannot resize them." $size -}}
    {{- $enlarge := printf "kubectl patch pvc -n %s data-%s-0 -p '{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"%v\"}}}}'" $.Release.Namespace $name $.Values.persistence.size -}}
    {{- $delete := printf "kubectl delete statefulset -n %s %s --cascade=orphan" $.Release.Namespace $name -}}
    {{- $what := "Enlarge each volume, delete the StatefulSet without its pods, and upgrade again:" -}}
    {{- $wrong = append $wrong (printf "%s %s\n    %s    # repeat for each node\n    %s" $why $what $enlarge $delete) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{/* A quantity of Kubernetes as a number of bytes. */}}
{{- define "quorate.bytes" -}}
{{- $text := toString . -}}
{{- $unit := regexFind "[A-Za-z]+$" $text -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{ mulf (trimSuffix $unit $text | float64) (get $units $unit | default 0) | int64 }}
{{- end }}

{{/*
Argo CD renders without asking the cluster, so what Helm generates would be new each time: other passwords, other certificates. Every cluster has the namespace
"default"; that of the release may still have to be created, and is the one that everybody may read.
*/}}
{{- define "quorate.lookupGuard" -}}
{{- $wrong := list -}}
{{- if .Capabilities.APIVersions.Has "argoproj.io/v1alpha1/Application" -}}
  {{- if not (or (lookup "v1" "Namespace" "" .Release.Namespace) (lookup "v1" "Namespace" "" "default")) -}}
    {{- $why := "Argo CD would otherwise generate new secrets on every render" -}}
    {{- if not (or .Values.auth.existingSecret .Values.auth.password) -}}
      {{- $wrong = append $wrong (printf "auth: set existingSecret, a Secret with the keys username and password: %s" $why) -}}
    {{- end -}}
    {{- range $section := list "peerTls" "tls" -}}
      {{- if include "quorate.tlsIsGenerated" (list $ $section) -}}
        {{- $wrong = append $wrong (printf "%s: set existingSecret, a Secret with tls.crt, tls.key and ca.crt, or certManager.issuerRef.name: %s" $section $why) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}
