{{- range $section, $object := dict "peerTls" "peerCertificate" "tls" "certificate" }}
{{- if include "quorate.tlsIsGenerated" (list $ $section) }}
{{- if not (include "quorate.hasSyncJobs" $) }}
{{- include "quorate.object" (list $ $object (include "quorate.generatedTls" (list $ $section))) }}
{{- end }}
{{- else if and (get $.Values $section).enabled (get $.Values $section).certManager.issuerRef.name }}
{{- include "quorate.object" (list $ $object (include "quorate.issuedTls" (list $ $section))) }}
{{- end }}
{{- end }}
