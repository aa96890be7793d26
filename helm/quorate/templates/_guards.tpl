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
    {{- else if and .clusterSecret (or .existingSecret .certManager.issuerRef.name) -}}
      {{- $wrong = append $wrong "peerTls: clusterSecret replaces the certificates; remove existingSecret and certManager.issuerRef.name" -}}
    {{- end -}}
    {{- if and .enabled .certManager.issuerRef.name -}}
      {{- if and (not (include "quorate.renewsInTime" .certManager)) (ne (.certManager.renewBefore | default "720h") "720h") -}}
        {{- $wrong = append $wrong (printf "%s.certManager.renewBefore: must be shorter than duration, which is %s" $section .certManager.duration) -}}
      {{- end -}}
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
{{- end -}}
{{- $whenScaled := dig "statefulSet" "merge" "spec" "persistentVolumeClaimRetentionPolicy" "whenScaled" .Values.persistence.whenScaled (.Values.overrides | default dict) -}}
{{- if and (not .Values.replicas) (eq $whenScaled "Delete") -}}
  {{- $wrong = append $wrong "replicas: 0 would delete all volumes; first upgrade with persistence.whenScaled: Retain" -}}
{{- end -}}
{{- if gt (int .Values.podDisruptionBudget.maxUnavailable) 1 -}}
  {{- $wrong = append $wrong "podDisruptionBudget.maxUnavailable: a queue with three replicas stops when two of them are evicted; set 1 or 0" -}}
{{- end -}}
{{- if and .Values.topologyOperator.enabled .Values.auth.existingSecret (not (include "quorate.credentials" . | fromJson).password) -}}
  {{- $wrong = append $wrong (printf "topologyOperator: the Secret %s cannot be read while rendering; disable topologyOperator.enabled, and create a Secret with uri, username and password yourself" .Values.auth.existingSecret) -}}
{{- end -}}
{{- range list "definitions" "names" "resources" "pod" "volume" "start" "lookup" "signIn" -}}
  {{- $wrong = concat $wrong (include (printf "quorate.%sGuard" .) $ | fromJsonArray) -}}
{{- end -}}
{{- if $wrong }}{{ fail (printf "\n\n- %s\n" (join "\n- " $wrong)) }}{{ end -}}
{{- end }}

{{/* Each of the following guards returns a JSON list of messages. */}}
{{- define "quorate.definitionsGuard" -}}
{{- $wrong := list -}}
{{- if .Values.definitions.inline -}}
  {{- $text := include "quorate.definitions" . -}}
  {{- $document := fromJson $text | default dict -}}
  {{- $lists := list "vhosts" "users" "permissions" "topic_permissions" "global_parameters" "parameters" "policies" "exchanges" "queues" "bindings" -}}
  {{- $known := list -}}
  {{- range $lists }}{{ if hasKey $document . }}{{ $known = append $known . }}{{ end }}{{ end -}}
  {{- if contains "\x00" $text -}}
    {{- $wrong = append $wrong "definitions.inline: the text is UTF-16 or binary; save the file as UTF-8" -}}
  {{- else if ne (list $text | toJson | fromJsonArray | first) $text -}}
    {{- $wrong = append $wrong "definitions.inline: the text has characters that are not UTF-8; save the file as UTF-8" -}}
  {{- else if not (trim $text) -}}
    {{- $wrong = append $wrong "definitions.inline: the text is empty; export the definitions again, or omit this value" -}}
  {{- else if hasKey $document "Error" -}}
    {{- $wrong = append $wrong (printf "definitions.inline: not valid JSON: %s" $document.Error) -}}
  {{- else if not $known -}}
    {{- $wrong = append $wrong (printf "definitions.inline: the document has none of the sections %s" (join ", " $lists)) -}}
  {{- else if and .Release.IsUpgrade (include "quorate.canLookUp" .) (eq (include "quorate.effectOnFirstUser" (list . $text)) "breaks") -}}
    {{- /* Only an upgrade that would break a working login is refused. The other cases get a warning. */ -}}
    {{- $imported := include "quorate.storedDefinitions" (list . "Secret" (printf "%s-import" (include "quorate.fullname" .))) -}}
    {{- if not (include "quorate.effectOnFirstUser" (list . $imported)) -}}
      {{- $wrong = append $wrong (include "quorate.firstUserIsReplaced" (list . "breaks")) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{- define "quorate.namesGuard" -}}
{{- $wrong := list -}}
{{- if not (regexMatch "^([^\\s/@]*[^\\s/:@]/)?([^\\s/:@]+/)*[^\\s/:@]+(:[\\w.-]+|(:[\\w.-]+)?@sha256:[0-9a-f]+)$" (include "quorate.image" .)) -}}
  {{- $wrong = append $wrong (printf "image: %q is not an image name; write the registry without https://, and the tag in image.tag" (include "quorate.image" .)) -}}
{{- end -}}
{{- if not (trim .Values.auth.username) -}}
  {{- $wrong = append $wrong "auth.username: the name is empty" -}}
{{- end -}}
{{- range .Values.tls.names -}}
  {{- if and $.Values.tls.enabled (not (regexMatch "^((\\*\\.)?\\w([-\\w]*\\w)?(\\.\\w([-\\w]*\\w)?)*\\.?|[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:.]*)$" .)) -}}
    {{- $wrong = append $wrong (printf "tls.names: %q is not a host name or an IP address; write one per item, without a scheme or port" .) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.ingress.enabled (not (regexMatch "^((\\*\\.)?[a-z0-9][-a-z0-9.]*)?$" (.Values.ingress.host | default ""))) -}}
  {{- $wrong = append $wrong (printf "ingress.host: %q is not a host name; write it in lower case, without a scheme, port or path" .Values.ingress.host) -}}
{{- end -}}
{{- range $list := list "extraEnv" "extraVolumes" "extraVolumeMounts" "initContainers" "extraContainers" -}}
  {{- range $index, $item := get $.Values $list | default list -}}
    {{- if not ($item.name | default "" | toString | trim) }}{{ $wrong = append $wrong (printf "%s[%d]: the name is empty" $list $index) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{- define "quorate.resourcesGuard" -}}
{{- $wrong := list -}}
{{- $resources := include "quorate.resources" . | fromYaml -}}
{{- range $kind := list "requests" "limits" -}}
  {{- range $name, $amount := get $resources $kind | default dict -}}
    {{- $number := include "quorate.quantity" $amount -}}
    {{- if kindIs "invalid" $amount -}}
    {{- else if not $number -}}
      {{- $wrong = append $wrong (printf "resources.%s.%s: %q is not a quantity; write memory as 512Mi or 2Gi, and CPU as 500m or 2" $kind $name (toString $amount)) -}}
    {{- else if and (eq $kind "limits") (eq $name "memory") (gt (float64 $number) 0.0) (lt (float64 $number) 1048576.0) -}}
      {{- $wrong = append $wrong (printf "resources.limits.memory: %v is less than 1Mi; write it with the unit Mi or Gi" $amount) -}}
    {{- else if and (eq $kind "limits") (include "quorate.exceeds" (list (get ($resources.requests | default dict) $name) $amount)) -}}
      {{- $wrong = append $wrong (printf "resources.requests.%s: %v is above the limit of %v; raise resources.limits.%s too" $name (get $resources.requests $name) $amount $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{/* Kubernetes accepts a StatefulSet with some of these mistakes, and then starts none of its pods. */}}
{{- define "quorate.podGuard" -}}
{{- $wrong := list -}}
{{- range list "startup" "live" -}}
  {{- if gt ($.Values.probes | default dict | dig . "successThreshold" 1 | int) 1 -}}
    {{- $wrong = append $wrong (printf "probes.%s.successThreshold: Kubernetes allows only 1 for this probe" .) -}}
  {{- end -}}
{{- end -}}
{{- $context := mergeOverwrite (.Values.podSecurityContext | default dict | deepCopy) (.Values.securityContext | default dict) -}}
{{- if and $context.runAsNonRoot (eq (toString $context.runAsUser) "0") -}}
  {{- $wrong = append $wrong "podSecurityContext.runAsNonRoot: forbids runAsUser 0; choose another user, or set this value to false" -}}
{{- end -}}
{{- range $section, $key := dict "backup" "schedule" "restore" "file" -}}
  {{- $values := get $.Values $section | default dict -}}
  {{- if and (get $values $key) (not $values.volume) -}}
    {{- $wrong = append $wrong (printf "%s.volume: must be set with %s.%s" $section $section $key) -}}
  {{- end -}}
{{- end -}}
{{- range $index, $variable := .Values.extraEnv -}}
  {{- if not (or (kindIs "string" $variable.value) (kindIs "invalid" $variable.value)) -}}
    {{- $wrong = append $wrong (printf "extraEnv[%d].value: must be a string; put %v in quotes, or use --set-string" $index $variable.value) -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{/* Kubernetes does not let a StatefulSet change the size of its volumes. With overrides it may have another size than in the values, rightly. */}}
{{- define "quorate.volumeGuard" -}}
{{- $name := include "quorate.fullname" . -}}
{{- $wrong := list -}}
{{- if not (hasKey .Values.overrides "statefulSet") -}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict | dig "spec" "volumeClaimTemplates" list -}}
  {{- $size := .spec.resources.requests.storage -}}
  {{- if and (eq .metadata.name "data") (ne (include "quorate.quantity" $size) (include "quorate.quantity" $.Values.persistence.size)) -}}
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

{{/* Only a running node can hand over its queues, so a stopped cluster cannot shrink. */}}
{{- define "quorate.startGuard" -}}
{{- $wrong := list -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quorate.fullname" .) -}}
  {{- if and $.Values.replicas (not .spec.replicas) -}}
    {{- $last := include "quorate.lastSize" $ | int -}}
    {{- if lt (int $.Values.replicas) $last -}}
      {{- $wrong = append $wrong (printf "replicas: the cluster was stopped with %d nodes, and only running nodes can hand over their queues; upgrade with replicas: %d first, then scale down" $last $last) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}

{{/*
Without lookup and without the Jobs, each rendering has new secrets. That is refused for tools that deploy repeatedly. They pass the cluster's kinds to Helm,
which a plain `helm template` does not know.
*/}}
{{- define "quorate.lookupGuard" -}}
{{- $wrong := list -}}
{{- $deploys := or (.Capabilities.APIVersions.Has "apps/v1/StatefulSet") (.Capabilities.APIVersions.Has "argoproj.io/v1alpha1/Application") -}}
{{- if and $deploys (not .Values.rbac.create) (include "quorate.needsSyncJobs" .) -}}
  {{- $why := "the chart is rendered without access to the cluster, so each sync would replace it (for a dry run, use --dry-run=server)" -}}
  {{- if not (or .Values.auth.existingSecret .Values.auth.password) -}}
    {{- $wrong = append $wrong (printf "auth: set existingSecret or rbac.create to keep the password: %s" $why) -}}
  {{- end -}}
  {{- range $section := list "peerTls" "tls" -}}
    {{- if include "quorate.tlsIsGenerated" (list $ $section) -}}
      {{- $wrong = append $wrong (printf "%s: set existingSecret, certManager.issuerRef.name or rbac.create to keep the CA: %s" $section $why) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ toJson $wrong }}
{{- end }}
