# All that can be set, with its default. A release needs none of it.

# Number of nodes. Three go on without any one of them. A change does not restart the nodes that stay.
replicas: 3

# Replaces the chart's name in the names of objects.
nameOverride: ""
# Replaces the beginning of all names, RELEASE-quorate; 52 characters at most.
fullnameOverride: ""
# Further labels for all objects.
commonLabels: {}

# The image of the nodes.
image:
  # Registry with the path before the name, such as registry.example.org/team.
  registry: ""
  # Name of the image.
  repository: quorate
  # Empty: the chart's appVersion.
  tag: ""
  # Such as sha256:...; goes before the tag.
  digest: ""
  # When to fetch it: Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # Names of Secrets with logins for the registry.
  pullSecrets: []

# Settings of the server by section and key, as in docs/reference/configuration.md. A change restarts the nodes, one after the other.
#   config:
#     limits: { message_bytes_max: 32MiB }
#     log: { json: true }
config: {}

# The first user, an administrator. These make the user of a new cluster; later, change the password in the cluster, too: quorate ctl users password.
auth:
  # Name of the user.
  username: admin
  # Empty: generated, and kept at upgrades. Argo CD, which renders without asking the cluster, needs existingSecret instead.
  password: ""
  # Name of a Secret with the keys username and password, to use instead of these values.
  existingSecret: ""

# Users, virtual hosts, queues, policies and the rest, as RabbitMQ and Quorate export them. Nodes import them when they start, if they have changed since.
definitions:
  # The document as a map, or as text: --set-file definitions.inline=definitions.json. A change restarts the nodes, one after the other.
  inline: null
  # Name of a Secret that has the document, to use instead of inline.
  existingSecret: ""
  # Name of a ConfigMap that has it.
  existingConfigMap: ""
  # The key that the document has there.
  key: definitions.json

# TLS between the nodes, which show each other their certificates. New ones are in use within two minutes, without a restart.
peerTls:
  # Without it, whoever reaches port 25672 can change the cluster.
  enabled: true
  # Accepts nodes without TLS, or with certificates of another authority, too. To change a running cluster, upgrade with this first, and without it last.
  optional: false
  # Name of a Secret with tls.crt, tls.key and ca.crt, valid for *.RELEASE-quorate-nodes.NAMESPACE.svc, for servers and for clients. Empty: Helm makes
  # certificates for ten years, and keeps them at upgrades. Argo CD needs this or certManager.
  existingSecret: ""
  # Has cert-manager make the certificates.
  certManager:
    # Empty name: it is not asked. The issuer has to have an authority of its own (not ACME).
    issuerRef: { name: "", kind: Issuer, group: cert-manager.io }
    # How long a certificate is valid.
    duration: 2160h
    # How long before its end it is replaced.
    renewBefore: 720h

# TLS for clients: AMQP on port 5671, HTTP on port 15671.
tls:
  # Whether to listen on these ports.
  enabled: false
  # Whether to serve clients without TLS, too (ports 5672 and 15672).
  plaintext: true
  # Whether clients show certificates: none, requested (one that is shown must be valid) or required.
  clientCertificates: none
  # Further names and addresses by which clients know the cluster, for a certificate that Helm or cert-manager makes.
  names: []
  # Name of a Secret with tls.crt and tls.key, and with ca.crt if clients show certificates or plaintext is off. Empty: Helm makes a certificate, as above.
  existingSecret: ""
  # Has cert-manager make the certificate, with the same fields as above.
  certManager:
    issuerRef: { name: "", kind: Issuer, group: cert-manager.io }
    duration: 2160h
    renewBefore: 720h

# A volume for each node.
persistence:
  # To enlarge the volumes of a release, see docs/how-to/run-on-kubernetes.md.
  size: 10Gi
  # Empty: the default class. Take local SSDs: each confirm waits for the disk.
  storageClass: ""
  # How the volume can be attached.
  accessModes: [ReadWriteOnce]
  # Annotations of the claims.
  annotations: {}
  # What becomes of the volumes when the release is uninstalled: Retain or Delete.
  whenDeleted: Retain
  # What becomes of the volumes of nodes that leave: Retain or Delete.
  whenScaled: Retain

# For each node. Publishers are blocked above 60 % of the memory limit. docs/explanation/sizing.md says what takes how much.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

# What clients connect to.
service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  # Also lead to the stream protocol: port 5552, with TLS 5551. From outside of Kubernetes, set config.stream.advertised_host too.
  streams: false
  # Such as what a cloud's load balancer needs to know.
  annotations: {}
  # Further fields of its spec, such as loadBalancerClass or externalTrafficPolicy.
  spec: {}

# The HTTP API from outside of Kubernetes.
ingress:
  # Whether to make an Ingress.
  enabled: false
  # Empty: the default class.
  className: ""
  # Such as what the controller needs to know.
  annotations: {}
  # Empty: any host.
  host: ""
  # Where the API begins.
  path: /
  # Name of the Secret with the host's certificate. Empty: no TLS.
  tlsSecret: ""

# Who may connect to which ports. Port 25672 is for nodes only.
networkPolicy:
  # Whether to make a NetworkPolicy.
  enabled: true
  # Who may connect to AMQP, as in a NetworkPolicy: [{ namespaceSelector: { matchLabels: { team: shop } } }]. Empty: everybody.
  clients: []
  # Who may connect to HTTP: administration, health and metrics. Empty: everybody.
  management: []

# For Prometheus, by the kinds of its operator, and Grafana. Labels are those by which they find the objects.
metrics:
  # Fetches the metrics of all nodes, by their Service.
  serviceMonitor: { enabled: false, interval: 30s, labels: {} }
  # The same without a Service. One of the two is enough.
  podMonitor: { enabled: false, interval: 30s, labels: {} }
  # Alerts.
  rules: { enabled: false, labels: {} }
  # A dashboard, in a ConfigMap for Grafana's sidecar.
  dashboard: { enabled: false, labels: { grafana_dashboard: "1" }, annotations: {} }

# For the messaging-topology-operator.
topologyOperator:
  # Makes the Secret RELEASE-quorate-topology, for connectionSecret in its objects.
  enabled: false

# How many nodes Kubernetes may evict at once.
podDisruptionBudget:
  # Whether to make a budget.
  enabled: true
  # Empty: 1, or no budget for fewer than three nodes, which it would keep from ever being evicted. 0 keeps them all.
  maxUnavailable: null

# What to do when nodes cannot be spread evenly: ScheduleAnyway or DoNotSchedule.
spread:
  # Over zones.
  zones: ScheduleAnyway
  # Over hosts.
  hosts: ScheduleAnyway
  # Label of the pods that names their zone: the replicas of a queue are placed in different ones. Kubernetes 1.35 and later copies this one from the host.
  zoneLabel: topology.kubernetes.io/zone

# Labels of the hosts that may run nodes.
nodeSelector: {}
# Taints of hosts that nodes tolerate, as in a pod.
tolerations: []
# Further rules about hosts, as in a pod.
affinity: {}
# Name of a priority class, so that other pods make room for nodes.
priorityClassName: ""

# Time for a node to hand over what it leads, before it is killed.
terminationGracePeriodSeconds: 300
# After "kubectl scale" to fewer replicas, nodes that have been gone for so long are removed from the cluster; 0: never. Needs rbac.
removeAfterSeconds: 300

# How often Kubernetes asks a node, and after how many failures it acts.
probes:
  # Until the node has its place in the cluster. It is restarted after a day only, as it may be others that it waits for.
  startup: { periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 86400 }
  # While clients can be sent to the node.
  ready: { periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2 }
  # While its process answers at all; else it is restarted. Other nodes do not matter.
  live: { periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6 }

# Whom the nodes are to Kubernetes.
serviceAccount:
  # Whether the chart makes it.
  create: true
  # Empty: named as the release, or "default" without create.
  name: ""
  # Such as a role in a cloud.
  annotations: {}

# What the nodes may do in Kubernetes.
rbac:
  # Lets them note the identity of their cluster in a ConfigMap, and see how many replicas there are to be. Without it, a node that has lost its disk relies on the
  # other nodes alone, and members are removed by hand.
  create: true

# Of the pods. This and the next fit the pod security standard "restricted". On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# Of the containers.
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }

# Further labels of the pods.
podLabels: {}
# Further annotations of the pods.
podAnnotations: {}
# Further variables of the nodes, as in a container: [{ name: TZ, value: UTC }].
extraEnv: []
# Secrets and ConfigMaps with further variables, as in a container.
extraEnvFrom: []
# Further volumes, as in a pod.
extraVolumes: []
# Where the nodes have them, as in a container.
extraVolumeMounts: []
# Containers that run before the node, as in a pod.
initContainers: []
# Containers that run beside the node, as in a pod.
extraContainers: []

# Changes any object that the chart makes: maps in merge are merged into it (null removes a key), then the operations of patch (add, remove, replace) are done.
#   overrides:
#     statefulSet:
#       merge: { spec: { revisionHistoryLimit: 3 } }
#       patch: [{ op: add, path: /spec/template/spec/containers/0/args/-, value: --log-filter=debug }]
overrides: {}

# Further objects, as maps or as text, with templates of Helm.
extraObjects: []
