{{- define "quorate.follower" -}}
{{- $follower := .Values.follower -}}
{{- $name := include "quorate.fullname" . | trunc 54 | trimSuffix "-" | printf "%s-follower" -}}
{{- $secret := required "follower.node needs follower.existingSecret, with the username and password of a user of that cluster" $follower.existingSecret -}}
{{- $pod := include "quorate.toolPod" (dict "root" . "args" (concat (list "ctl" "backup" "follow" "/follower/rounds") ($follower.options | default list))) | fromYaml -}}
{{- $env := list (dict "name" "QUORATE_CTL_NODE" "value" $follower.node) -}}
{{- range $variable, $key := dict "QUORATE_CTL_USER" "username" "QUORATE_CTL_PASSWORD" "password" -}}
  {{- $env = append $env (dict "name" $variable "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" $key))) -}}
{{- end -}}
{{- $mounts := list (dict "name" "rounds" "mountPath" "/follower") -}}
{{- /* A volume without a source would be an emptyDir, which loses the rounds with the pod. */ -}}
{{- if not $follower.volume }}{{ fail "follower.node needs follower.volume" }}{{ end -}}
{{- $volumes := list (merge (dict "name" "rounds") $follower.volume) -}}
{{- with $follower.caSecret -}}
  {{- $env = append $env (dict "name" "QUORATE_CTL_CA" "value" "/etc/quorate-tls/ca.crt") -}}
  {{- $mounts = append $mounts (dict "name" "ca" "mountPath" "/etc/quorate-tls" "readOnly" true) -}}
  {{- $volumes = append $volumes (dict "name" "ca" "secret" (dict "secretName" .)) -}}
{{- end -}}
{{- $_ := set (first $pod.containers) "env" $env -}}
{{- $_ = set (first $pod.containers) "volumeMounts" $mounts -}}
{{- $_ = set $pod "volumes" $volumes -}}
{{- $_ = set $pod "restartPolicy" "Always" -}}
{{- $selector := dict "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/component" "follower" -}}
{{- $metadata := include "quorate.toolMetadata" . | fromYaml -}}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "quorate.metadata" (list . $name) | nindent 2 }}
spec:
  replicas: 1
  {{- /* A directory has one writer. */}}
  strategy: { type: Recreate }
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata: {{- mergeOverwrite $metadata (dict "labels" $selector) | toYaml | nindent 6 }}
    spec: {{- toYaml $pod | nindent 6 }}
{{- end }}

{{- if (.Values.follower).node }}
{{- include "quorate.object" (list . "follower" (include "quorate.follower" .)) }}
{{- end }}
