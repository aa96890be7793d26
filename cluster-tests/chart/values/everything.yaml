# All that can be turned on at once.
replicas: 5
commonLabels: { team: shop }
config: { log: { json: true }, limits: { message_bytes_max: 32MiB } }
auth: { username: operator, password: secret }
definitions: { inline: { vhosts: [{ name: shop }] } }
peerTls: { optional: true }
tls: { enabled: true, clientCertificates: requested, names: [mq.example.org, 192.0.2.7] }
persistence: { storageClass: fast }
service: { type: LoadBalancer, streams: true, mqtt: true, stomp: true, zeromq: true }
ingress: { enabled: true, host: mq.example.org, tlsSecret: mq-ingress-tls, unreadyNodes: true }
networkPolicy:
  clients: [{ namespaceSelector: {} }]
  management: [{ namespaceSelector: { matchLabels: { team: operators } } }]
metrics:
  serviceMonitor: { enabled: true }
  podMonitor: { enabled: true }
  rules: { enabled: true, backupHours: 180 }
  dashboard: { enabled: true }
topologyOperator: { enabled: true }
extraEnv: [{ name: RUST_BACKTRACE, value: "1" }]
backup: { schedule: "@daily", volume: { persistentVolumeClaim: { claimName: backups } } }
jobs: { podLabels: { sidecar.istio.io/inject: "false" }, podAnnotations: { linkerd.io/inject: disabled } }
