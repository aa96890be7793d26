{{/* Values that have no effect or probably not the intended one, as a JSON list of messages. */}}
{{- define "quorate.warnings" -}}
{{- $warnings := include "quorate.signInWarnings" . | fromJsonArray -}}
{{- with .Values.tls -}}
  {{- if and (not .enabled) (or .existingSecret .certManager.issuerRef.name .names (ne (.clientCertificates | default "none") "none")) -}}
    {{- $warnings = append $warnings "tls: the certificate values have no effect, because tls.enabled is false." -}}
  {{- else if and .existingSecret .names -}}
    {{- $warnings = append $warnings "tls.names has no effect, because the certificate comes from tls.existingSecret." -}}
  {{- end -}}
{{- end -}}
{{- with .Values.peerTls -}}
  {{- if and (not .enabled) (or .clusterSecret .existingSecret .certManager.issuerRef.name) -}}
    {{- $warnings = append $warnings "peerTls: the other values have no effect, because peerTls.enabled is false." -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.auth.existingSecret .Values.auth.password -}}
  {{- $warnings = append $warnings "auth.password has no effect, because the password comes from auth.existingSecret." -}}
{{- else if regexMatch "^\ufeff|[\r\n]$" (.Values.auth.password | default "") -}}
  {{- $warnings = append $warnings "auth.password begins with a byte-order mark or ends with a line break, which is part of the password." -}}
{{- end -}}
{{- if and (eq (include "quorate.credentials" . | fromJson).password "guest") (without (dig "loopbackUsers" (list "guest") .Values.auth) (include "quorate.firstUser" .)) -}}
  {{- $warnings = append $warnings "auth: the password guest works only in a node's own pod, so applications, backups and scale-downs cannot log in with it. Choose another." -}}
{{- end -}}
{{- $definitions := include "quorate.definitions" . -}}
{{- range $kind, $name := dict "Secret" .Values.definitions.existingSecret "ConfigMap" .Values.definitions.existingConfigMap -}}
  {{- if $name }}{{ $definitions = include "quorate.storedDefinitions" (list $ $kind $name) }}{{ end -}}
{{- end -}}
{{- with include "quorate.effectOnFirstUser" (list . $definitions) -}}
  {{- $warnings = append $warnings (include "quorate.firstUserIsReplaced" (list $ .)) -}}
{{- end -}}
{{- range $key := list "storageClass" "defaultStorageClass" -}}
  {{- if and (get ($.Values.global | default dict) $key) (not $.Values.persistence.storageClass) -}}
    {{- $warnings = append $warnings (printf "global.%s has no effect on this chart. Set persistence.storageClass when you install it." $key) -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.metrics.serviceMonitor.enabled .Values.metrics.podMonitor.enabled -}}
  {{- $warnings = append $warnings "metrics: both monitors are enabled, so each node is scraped twice. Enable only one." -}}
{{- end -}}
{{- if and (or .Values.metrics.serviceMonitor.enabled .Values.metrics.podMonitor.enabled) (not (include "quorate.hasMetricsToken" .)) (not ((.Values.config).management).public_metrics) -}}
  {{- $warnings = append $warnings "metrics: the monitor gets only totals, because no token can be generated without rbac.create and syncJobs.enabled. Set config.management.metrics_token." -}}
{{- end -}}
{{- $config := .Values.config | default dict -}}
{{- if or ($config.cluster).secret ($config.cluster).secret_file -}}
  {{- $warnings = append $warnings "config.cluster: the chart does not use secret or secret_file. Name a Secret in peerTls.clusterSecret instead." -}}
{{- end -}}
{{- if ($config.node).state_dir -}}
  {{- $warnings = append $warnings "config.node.state_dir has no effect, because the image sets QUORATE_NODE_STATE_DIR. Set that variable in extraEnv." -}}
{{- end -}}
{{- with include "quorate.ingressPrefix" . -}}
  {{- $prefix := dig "management" "path_prefix" . $config | default "" | toString | printf "/%s" | clean -}}
  {{- if not (or (hasPrefix (printf "%s/" .) (printf "%s/" $prefix)) (hasPrefix (printf "%s/" $prefix) . | and (ne $prefix "/"))) -}}
    {{- $warnings = append $warnings (printf "ingress.path is %s but config.management.path_prefix is %s. This works only if the controller rewrites the path." . $prefix) -}}
  {{- end -}}
{{- end -}}
{{- $watermark := dig "memory" "high_watermark_mb" 0 $config | toJson | trimAll "\"" | upper | replace " " "" -}}
{{- $watermark = printf "%s%si" (regexFind "^[0-9.]+" $watermark) (regexFind "[KMGT]" $watermark | default "M") -}}
{{- $limit := get ((.Values.resources | default dict).limits | default dict) "memory" -}}
{{- if and $limit (include "quorate.quantity" $watermark) (not (include "quorate.exceeds" (list $limit $watermark))) -}}
  {{- $warnings = append $warnings (printf "config.memory.high_watermark_mb is %s, which is not below the memory limit of %v. Lower it, or nodes may be killed before they block publishers." $watermark $limit) -}}
{{- end -}}
{{- if not (or (include "quorate.canLookUp" .) (include "quorate.hasSyncJobs" .)) -}}
  {{- $generated := list (include "quorate.tlsIsGenerated" (list . "peerTls")) (include "quorate.tlsIsGenerated" (list . "tls")) -}}
  {{- if or (compact $generated) (not (or .Values.auth.existingSecret .Values.auth.password)) -}}
    {{- $warnings = append $warnings "The generated password and certificates differ in each rendering, because rbac.create or syncJobs.enabled is false. Apply this output only once." -}}
  {{- end -}}
{{- end -}}
{{ toJson $warnings }}
{{- end }}
