{{/*
Renders an object with what `overrides` says of it: (list $ "statefulSet" text). Maps of `merge` are merged into it, then the operations of `patch` are done.
*/}}
{{- define "quorate.object" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- $object := index . 2 | fromYaml -}}
{{- if hasKey $object "Error" }}{{ fail (printf "%s is not valid YAML: %s" $name $object.Error) }}{{ end -}}
{{- $override := dig $name dict $root.Values.overrides -}}
{{- include "quorate.merge" (list $object (default dict $override.merge)) -}}
{{- range $operation := default list $override.patch -}}
{{- $path := splitList "/" (trimPrefix "/" $operation.path) -}}
{{- $object = include "quorate.patch" (dict "node" $object "path" $path "operation" $operation "name" $name) | fromJson | dig "node" dict -}}
{{- end -}}
---
{{ toYaml $object }}
{{ end }}

{{/* Merges the second map into the first. Null removes a key; lists are replaced. */}}
{{- define "quorate.merge" -}}
{{- $into := index . 0 -}}
{{- range $key, $value := index . 1 -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $into $key -}}
{{- else if and (kindIs "map" $value) (kindIs "map" (get $into $key)) -}}
{{- include "quorate.merge" (list (get $into $key) $value) -}}
{{- else -}}
{{- $_ := set $into $key $value -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Does one operation of a JSON patch (RFC 6902: add, remove, replace) on a node of an object, and returns the node as JSON. */}}
{{- define "quorate.patch" -}}
{{- $node := .node -}}
{{- $key := first .path | replace "~1" "/" | replace "~0" "~" -}}
{{- $last := eq (len .path) 1 -}}
{{- $op := .operation.op -}}
{{- $wrong := printf "overrides.%s.patch: there is no %s to %s" .name .operation.path $op -}}
{{- if kindIs "map" $node -}}
  {{- if not (or (hasKey $node $key) (and $last (eq $op "add"))) }}{{ fail $wrong }}{{ end -}}
  {{- if not $last -}}
    {{- $inner := include "quorate.patch" (dict "node" (get $node $key) "path" (rest .path) "operation" .operation "name" .name) | fromJson -}}
    {{- $_ := set $node $key $inner.node -}}
  {{- else if eq $op "remove" -}}
    {{- $_ := unset $node $key -}}
  {{- else -}}
    {{- $_ := set $node $key .operation.value -}}
  {{- end -}}
{{- else if kindIs "slice" $node -}}
  {{- $end := and $last (eq $op "add") (or (eq $key "-") (eq $key (toString (len $node)))) -}}
  {{- if not (or $end (and (regexMatch "^(0|[1-9][0-9]*)$" $key) (lt (int $key) (len $node)))) }}{{ fail $wrong }}{{ end -}}
  {{- $items := list -}}
  {{- range $index, $item := $node -}}
    {{- if ne (toString $index) $key -}}
      {{- $items = append $items $item -}}
    {{- else if not $last -}}
      {{- $inner := include "quorate.patch" (dict "node" $item "path" (rest $.path) "operation" $.operation "name" $.name) | fromJson -}}
      {{- $items = append $items $inner.node -}}
    {{- else if eq $op "add" -}}
      {{- $items = concat $items (list $.operation.value $item) -}}
    {{- else if eq $op "replace" -}}
      {{- $items = append $items $.operation.value -}}
    {{- end -}}
  {{- end -}}
  {{- if $end }}{{ $items = append $items .operation.value }}{{ end -}}
  {{- $node = $items -}}
{{- else -}}
  {{- fail $wrong -}}
{{- end -}}
{{ dict "node" $node | toJson }}
{{- end }}
