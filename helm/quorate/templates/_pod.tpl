{{- define "quorate.podSpec" -}}
serviceAccountName: {{ include "quorate.serviceAccountName" . | quote }}
automountServiceAccountToken: {{ .Values.rbac.create }}
enableServiceLinks: false
terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- include "quorate.pullSecrets" . }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
topologySpreadConstraints:
  {{- range $key, $unsatisfiable := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.hosts }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: {{ $unsatisfiable }}
    labelSelector:
      matchLabels: {{- include "quorate.nodeLabels" $ | nindent 8 }}
  {{- end }}
{{- $init := .Values.initContainers | default list }}
{{- if (.Values.restore).file }}
{{- $init = append $init (include "quorate.restoreContainer" . | fromYaml) }}
{{- end }}
{{- with $init }}
initContainers: {{- toYaml . | nindent 2 }}
{{- end }}
containers:
  - name: quorate
    {{- include "quorate.container" . | nindent 4 }}
    args: [server]
    env: {{- include "quorate.env" . | nindent 6 }}
    {{- with .Values.extraEnvFrom }}
    envFrom: {{- toYaml . | nindent 6 }}
    {{- end }}
    ports:
      {{- if .Values.tls.plaintext }}
      - { name: amqp, containerPort: 5672 }
      {{- end }}
      - { name: http, containerPort: 15672 }
      - { name: prometheus, containerPort: 15692 }
      - { name: peers, containerPort: 25672 }
      {{- if .Values.tls.enabled }}
      - { name: amqps, containerPort: 5671 }
      - { name: https, containerPort: 15671 }
      {{- end }}
      {{- range $name, $port := include "quorate.protocolPorts" . | fromYaml }}
      - { name: {{ $name }}, containerPort: {{ $port }} }
      {{- end }}
    {{- range $probe, $path := dict "startupProbe" "startup" "readinessProbe" "ready" "livenessProbe" "live" }}
    {{ $probe }}:
      httpGet: { path: /healthz/{{ $path }}, port: http }
      {{- toYaml (get $.Values.probes $path) | nindent 6 }}
    {{- end }}
    lifecycle:
      preStop:
        exec:
          command: [/usr/bin/quorate, prestop, --within, {{ div (mul .Values.terminationGracePeriodSeconds 4) 5 }}s]
    resources: {{- include "quorate.resources" . | nindent 6 }}
    volumeMounts: {{- include "quorate.volumeMounts" . | nindent 6 }}
  {{- with .Values.extraContainers }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumes:
  - name: config
    configMap: { name: {{ include "quorate.fullname" . }}-config }
  {{- if .Values.peerTls.enabled }}
  - name: peer-tls
    secret: {{- include "quorate.tlsVolume" (list . "peerTls") | nindent 6 }}
  {{- end }}
  {{- if .Values.tls.enabled }}
  - name: tls
    secret: {{- include "quorate.tlsVolume" (list . "tls") | nindent 6 }}
  {{- end }}
  {{- with (.Values.storeKey).existingSecret }}
  - name: store-key
    secret: { secretName: {{ . | quote }} }
  {{- end }}
  {{- if include "quorate.hasDefinitions" . }}
  - name: definitions
    {{- include "quorate.definitionsVolume" . | nindent 4 }}
  {{- end }}
  {{- if (.Values.restore).file }}
  - {{ merge (dict "name" "restore") (.Values.restore.volume | default dict) | toJson }}
  {{- with .Values.restore.identitySecret }}
  {{- /* Optional, so that pods still start when the Secret is deleted after the restore. */}}
  - name: restore-identity
    secret: { secretName: {{ . | quote }}, optional: true }
  {{- end }}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "quorate.volumeMounts" -}}
- { name: data, mountPath: /var/lib/quorate }
- { name: config, mountPath: /etc/quorate, readOnly: true }
{{- if .Values.peerTls.enabled }}
- { name: peer-tls, mountPath: /etc/quorate-peer-tls, readOnly: true }
{{- end }}
{{- if .Values.tls.enabled }}
- { name: tls, mountPath: /etc/quorate-tls, readOnly: true }
{{- end }}
{{- if (.Values.storeKey).existingSecret }}
- { name: store-key, mountPath: /etc/quorate-store-key, readOnly: true }
{{- end }}
{{- if include "quorate.hasDefinitions" . }}
- { name: definitions, mountPath: /etc/quorate-definitions, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* It has the node's settings and certificates, since it asks the other nodes whether the cluster exists. */}}
{{- define "quorate.restoreContainer" -}}
name: restore
{{ include "quorate.container" . }}
args:
  - restore
  - {{ printf "/restore/%s" .Values.restore.file | quote }}
  - --only-on
  - {{ include "quorate.fullname" . }}-0
  {{- if .Values.restore.identitySecret }}
  - --identity=/restore-identity/identity
  {{- end }}
  {{- range .Values.restore.options }}
  - {{ quote . }}
  {{- end }}
env: {{- include "quorate.env" . | nindent 2 }}
{{- with .Values.extraEnvFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
resources: {{- include "quorate.resources" . | nindent 2 }}
volumeMounts: {{- include "quorate.volumeMounts" . | nindent 2 }}
  - { name: restore, mountPath: /restore, readOnly: true }
  {{- if .Values.restore.identitySecret }}
  - { name: restore-identity, mountPath: /restore-identity, readOnly: true }
  {{- end }}
{{- end }}

{{/* What the containers of all pods of the release have in common. */}}
{{- define "quorate.container" -}}
image: {{ include "quorate.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{- define "quorate.pullSecrets" -}}
{{- $names := .Values.image.pullSecrets | default list }}
{{- range (.Values.global | default dict).imagePullSecrets }}
{{- $names = append $names (kindIs "map" . | ternary . (dict "name" .)).name }}
{{- end }}
{{- with compact $names | uniq }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "quorate.env" -}}
- name: QUORATE_NODE_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
{{- with .Values.spread.zoneLabel }}
{{- /* Empty when the pod has no such label. */}}
- name: QUORATE_NODE_ZONE
  valueFrom: { fieldRef: { fieldPath: {{ printf "metadata.labels['%s']" . | quote }} } }
{{- end }}
- { name: QUORATE_CLUSTER_ADDRESS, value: $(QUORATE_NODE_NAME).{{ include "quorate.headless" . }}.{{ .Release.Namespace }}.svc:25672 }
{{- /* By reference, so that other replicas roll no pod. */}}
{{- range $variable, $key := dict "QUORATE_CLUSTER_NODES" "founders" "QUORATE_CLUSTER_SEEDS" "seeds" }}
- name: {{ $variable }}
  valueFrom: { configMapKeyRef: { name: {{ include "quorate.fullname" $ }}-cluster, key: {{ $key }} } }
{{- end }}
- name: QUORATE_CLUSTER_ID
  valueFrom: { configMapKeyRef: { name: {{ include "quorate.fullname" . }}-cluster, key: cluster_id, optional: true } }
- { name: QUORATE_CLUSTER_REJOIN, value: "true" }
{{- if .Values.rbac.create }}
- { name: QUORATE_KUBERNETES_CONFIG_MAP, value: {{ include "quorate.fullname" . }}-cluster }
- { name: QUORATE_KUBERNETES_STATEFUL_SET, value: {{ include "quorate.fullname" . | quote }} }
- { name: QUORATE_KUBERNETES_REMOVE_AFTER_MS, value: {{ mul .Values.removeAfterSeconds 1000 | quote }} }
{{- end }}
- { name: QUORATE_CONFIG, value: /etc/quorate/quorate.toml }
{{- range $variable, $key := dict "QUORATE_DEFAULTS_USER" "username" "QUORATE_DEFAULTS_PASSWORD" "password" }}
- name: {{ $variable }}
  valueFrom: { secretKeyRef: { name: {{ include "quorate.adminSecret" $ | quote }}, key: {{ $key }} } }
{{- end }}
{{- /* The first user logs in from the Jobs' pods. */}}
- { name: QUORATE_DEFAULTS_LOOPBACK_USERS, value: {{ without (dig "loopbackUsers" (list "guest") .Values.auth) (include "quorate.firstUser" .) | join "," | quote }} }
{{- if .Values.auth.existingSecret }}
- { name: QUORATE_DEFAULTS_REMOTE_FIRST_USER, value: "true" }
{{- end }}
{{- if (.Values.storeKey).existingSecret }}
- { name: QUORATE_STORAGE_KEY_FILE, value: /etc/quorate-store-key/key }
{{- end }}
{{- if include "quorate.hasDefinitions" . }}
- { name: QUORATE_DEFINITIONS_FILE, value: /etc/quorate-definitions/{{ .Values.definitions.key }} }
{{- end }}
{{- if include "quorate.hasMetricsToken" . }}
- name: QUORATE_MANAGEMENT_METRICS_TOKEN
  valueFrom: { secretKeyRef: { name: {{ include "quorate.fullname" . }}-metrics, key: token } }
{{- end }}
{{- if not .Values.peerTls.enabled }}
- { name: QUORATE_PEER_TLS_MODE, value: "off" }
{{- else if .Values.peerTls.clusterSecret }}
- { name: QUORATE_PEER_TLS_MODE, value: {{ ternary "secret-optional" "secret" .Values.peerTls.optional }} }
- { name: QUORATE_CLUSTER_SECRET_FILE, value: /etc/quorate-peer-tls/secret }
{{- else }}
- { name: QUORATE_PEER_TLS_MODE, value: {{ ternary "optional" "required" .Values.peerTls.optional }} }
- { name: QUORATE_PEER_TLS_CERTIFICATE, value: /etc/quorate-peer-tls/tls.crt }
- { name: QUORATE_PEER_TLS_KEY, value: /etc/quorate-peer-tls/tls.key }
- { name: QUORATE_PEER_TLS_CA, value: /etc/quorate-peer-tls/ca.crt }
{{- end }}
{{- if .Values.tls.enabled }}
- { name: QUORATE_TLS_CERTIFICATE, value: /etc/quorate-tls/tls.crt }
- { name: QUORATE_TLS_KEY, value: /etc/quorate-tls/tls.key }
{{- if ne .Values.tls.clientCertificates "none" }}
- { name: QUORATE_TLS_CA, value: /etc/quorate-tls/ca.crt }
- { name: QUORATE_TLS_CLIENT_CERTIFICATES, value: {{ .Values.tls.clientCertificates }} }
{{- end }}
- { name: QUORATE_LISTEN_AMQPS, value: "*:5671" }
- { name: QUORATE_LISTEN_HTTPS, value: "*:15671" }
{{- if not .Values.tls.plaintext }}
- { name: QUORATE_LISTEN_AMQP, value: "off" }
{{- end }}
{{- end }}
{{- range $name, $port := include "quorate.optionalListeners" . | fromYaml }}
- { name: QUORATE_LISTEN_{{ upper $name }}, value: "*:{{ $port }}" }
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- /* For a backup that is piped to restore-queue. The root is read-only, and an emptyDir would make `kubectl drain` refuse the pod. */}}
{{- if not (regexMatch `"name":"TMPDIR"|"mountPath":"/tmp/?"` (list .Values.extraEnv .Values.extraVolumeMounts .Values.overrides | toJson)) }}
- { name: TMPDIR, value: /var/lib/quorate }
{{- end }}
{{- end }}
