{{/* A Kubernetes quantity, such as 512Mi, 250m or 1e9, as a number; nothing if it is not one. */}}
{{- define "quorate.quantity" -}}
{{- $text := toString . | trim -}}
{{- $unit := regexFind "[A-Za-z]+$" $text -}}
{{- $units := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 -}}
{{- $units = merge $units (dict "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976) -}}
{{- if and (hasKey $units $unit) (regexMatch "^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)([eE][-+]?[0-9]+)?$" (trimSuffix $unit $text)) -}}
{{ mulf (trimSuffix $unit $text | float64) (get $units $unit) }}
{{- end -}}
{{- end }}

{{/* A duration such as 1h30m in seconds. */}}
{{- define "quorate.seconds" -}}
{{- $seconds := 0.0 -}}
{{- range regexFindAll "[0-9]+[a-z]+" (toString .) -1 -}}
{{- $seconds = addf $seconds (mulf (regexFind "[0-9]+" . | float64) (get (dict "h" 3600 "m" 60 "s" 1 "ms" 0.001) (regexFind "[a-z]+" .))) -}}
{{- end -}}
{{ $seconds }}
{{- end }}

{{/* "true" if the first of two quantities is the larger one. */}}
{{- define "quorate.exceeds" -}}
{{- $first := include "quorate.quantity" (first .) -}}
{{- $second := include "quorate.quantity" (last .) -}}
{{- if and $first $second (gt (float64 $first) (float64 $second)) }}true{{ end -}}
{{- end }}

{{/* The nodes' resources as YAML. Kubernetes rejects a request above its limit, so the requests of values.yaml are lowered to a smaller limit. */}}
{{- define "quorate.resources" -}}
{{- $resources := .Values.resources | default dict | deepCopy -}}
{{- range $name, $default := dict "cpu" "500m" "memory" "1Gi" -}}
  {{- $limit := get ($resources.limits | default dict) $name -}}
  {{- if and (eq (get ($resources.requests | default dict) $name | toString) $default) (include "quorate.exceeds" (list $default $limit)) -}}
    {{- $_ := set $resources.requests $name $limit -}}
  {{- end -}}
{{- end -}}
{{ toYaml $resources }}
{{- end }}
