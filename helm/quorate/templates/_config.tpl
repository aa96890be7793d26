{{/*
The path prefix that ingress.path needs, if any. The paths that the server has at its root need none, and would be hidden by one. A controller's regular
expression is not a prefix.
*/}}
{{- define "quorate.ingressPrefix" -}}
{{- $path := .Values.ingress.path | default "/" | clean -}}
{{- if and .Values.ingress.enabled (regexMatch "^(/[-A-Za-z0-9._~]+)+$" $path) (not (regexMatch "^/(api|assets|health|healthz|metrics|quorate/v1)(/|$)" $path)) -}}
{{ $path }}
{{- end -}}
{{- end }}

{{/* The map `config` as TOML. */}}
{{- define "quorate.toml" -}}
{{- $config := .Values.config | default dict | deepCopy -}}
{{- with include "quorate.ingressPrefix" . -}}
{{- if not (hasKey ($config.management | default dict) "path_prefix") }}{{ $config = merge $config (dict "management" (dict "path_prefix" .)) }}{{ end -}}
{{- end -}}
{{- range $section, $settings := $config }}
[{{ $section }}]
{{- range $key, $value := $settings }}
{{- if kindIs "bool" $value }}
{{- /* YAML reads an unquoted off as false. Every setting with two states takes on and off, and some with more states know off, too. */}}
{{ $key }} = {{ ternary "\"on\"" "\"off\"" $value }}
{{- else if and (regexMatch "_mb$|bytes_max$|^frame_max$" $key) (regexMatch "^[0-9]+([.][0-9]+)?[KMGT]i$" (toString $value)) }}
{{- /* The server does not know Kubernetes' units, and takes only whole numbers of a setting's own unit. */}}
{{- $bytes := include "quorate.quantity" $value | float64 }}
{{ $key }} = {{ ternary (printf "\"%dMiB\"" (divf $bytes 1048576 | ceil | int64)) (ceil $bytes | int64) (hasSuffix "_mb" $key) }}
{{- else if not (kindIs "invalid" $value) }}
{{ $key }} = {{ include "quorate.tomlValue" $value }}
{{- end }}
{{- end }}
{{ end }}
{{- end }}

{{/* JSON's texts and numbers are TOML, too; only maps differ. */}}
{{- define "quorate.tomlValue" -}}
{{- if kindIs "map" . -}}
{{- $pairs := list -}}
{{- range $key, $value := . }}{{ $pairs = append $pairs (printf "%s = %s" (toRawJson $key) (include "quorate.tomlValue" $value)) }}{{ end -}}
{ {{ join ", " $pairs }} }
{{- else if kindIs "slice" . -}}
{{- $items := list -}}
{{- range . }}{{ $items = append $items (include "quorate.tomlValue" .) }}{{ end -}}
[{{ join ", " $items }}]
{{- else -}}
{{ toRawJson . }}
{{- end -}}
{{- end }}

{{/* The peer addresses of the first pods: (list $ count named); named as in cluster.nodes. */}}
{{- define "quorate.peers" -}}
{{- $root := index . 0 -}}
{{- $named := index . 2 -}}
{{- $peers := list -}}
{{- range $ordinal := until (int (index . 1)) -}}
{{- $pod := printf "%s-%d" (include "quorate.fullname" $root) $ordinal -}}
{{- $address := printf "%s.%s.%s.svc:25672" $pod (include "quorate.headless" $root) $root.Release.Namespace -}}
{{- $peers = append $peers (ternary (printf "%s=%s" $pod $address) $address $named) -}}
{{- end -}}
{{ join "," $peers }}
{{- end }}
