# Values that Helm must refuse, each with words that the message must have: the name of the value.

# Misspelt.
- { says: replica, values: { replica: 3 } }
- { says: passwort, values: { auth: { passwort: x } } }
- { says: existingsecret, values: { tls: { existingsecret: x } } }
- { says: serviceMonitors, values: { metrics: { serviceMonitors: { enabled: true } } } }
- { says: message_max, values: { config: { limits: { message_max: 5 } } } }
- { says: limit, values: { config: { limit: { frame_max: 5 } } } }
- { says: statefulset, values: { overrides: { statefulset: { merge: {} } } } }
- { says: peridSeconds, values: { probes: { live: { peridSeconds: 5 } } } }

# Of another type.
- { says: replicas, values: { replicas: three } }
- { says: replicas, values: { replicas: "3" } }
- { says: replicas, values: { replicas: 2.5 } }
- { says: replicas, values: { replicas: null } }
- { says: enabled, values: { tls: { enabled: "yes" } } }
- { says: username, values: { auth: { username: 42 } } }
- { says: names, values: { tls: { names: mq.example.org } } }
- { says: clients, values: { networkPolicy: { clients: { namespaceSelector: {} } } } }
- { says: commonLabels, values: { commonLabels: { answer: 42 } } }
- { says: podAnnotations, values: { podAnnotations: { "on": true } } }
- { says: tag, values: { image: { tag: 1.10 } } }
- { says: extraEnv, values: { extraEnv: { NAME: value } } }
- { says: config, values: { config: "[log]" } }
- { says: resources, values: { resources: small } }

# Impossible.
- { says: replicas, values: { replicas: -1 } }
- { says: would delete all volumes, values: { replicas: 0, persistence: { whenScaled: Delete } } }
- { says: replicas, values: { replicas: -1 } }
- { says: size, values: { persistence: { size: 10 GB } } }
- { says: size, values: { persistence: { size: big } } }
- { says: terminationGracePeriodSeconds, values: { terminationGracePeriodSeconds: 0 } }
- { says: removeAfterSeconds, values: { removeAfterSeconds: -1 } }
- { says: periodSeconds, values: { probes: { ready: { periodSeconds: 0 } } } }
- { says: fullnameOverride, values: { fullnameOverride: My Broker } }
- { says: fullnameOverride, values: { fullnameOverride: a-name-that-is-longer-than-kubernetes-can-take-with-what-it-adds } }
- { says: digest, values: { image: { digest: "sha256:12" } } }
- { says: pullPolicy, values: { image: { pullPolicy: Sometimes } } }
- { says: accessModes, values: { persistence: { accessModes: [] } } }
- { says: path, values: { ingress: { path: broker } } }
- { says: interval, values: { metrics: { serviceMonitor: { interval: often } } } }
- { says: duration, values: { tls: { certManager: { duration: 90d } } } }
- { says: clientCertificates, values: { tls: { clientCertificates: maybe } } }
- { says: whenScaled, values: { persistence: { whenScaled: Keep } } }
- { says: existingSecret, values: { auth: { existingSecret: My_Secret } } }

# Right by themselves, and wrong together.
- { says: maxUnavailable, values: { podDisruptionBudget: { maxUnavailable: 2 } } }
- { says: plaintext, values: { tls: { plaintext: false } } }
- { says: definitions.inline, values: { definitions: { inline: "vhosts: []" } } }
- { says: existingSecret, values: { definitions: { inline: { vhosts: [] }, existingSecret: a, existingConfigMap: b } } }
- { says: certManager, values: { tls: { enabled: true, existingSecret: a, certManager: { issuerRef: { name: b } } } } }
- { says: overrides.service.patch, values: { overrides: { service: { patch: [{ op: remove, path: /spec/none }] } } } }
- { says: overrides.service.patch, values: { overrides: { service: { patch: [{ op: replace, path: /spec/ports/9/port, value: 1 }] } } } }
- { says: resources.requests.memory, values: { resources: { requests: { memory: 4Gi } } } }
- { says: runAsNonRoot, values: { securityContext: { runAsUser: 0 } } }
- { says: clusterSecret, values: { peerTls: { clusterSecret: a, existingSecret: b } } }
- { says: renewBefore, values: { peerTls: { certManager: { issuerRef: { name: a }, duration: 24h, renewBefore: 48h } } } }
- { says: "auth: set existingSecret", values: { rbac: { create: false } }, arguments: [--api-versions, apps/v1/StatefulSet] }

# Of the right type, and unusable.
- { says: is not a quantity, values: { resources: { limits: { memory: 2GB } } } }
- { says: less than 1Mi, values: { resources: { limits: { memory: 512m } } } }
- { says: successThreshold, values: { probes: { live: { successThreshold: 2 } } } }
- { says: not an image name, values: { image: { repository: "quorate:1" } } }
- { says: not an image name, values: { image: { registry: "https://registry.example.org" } } }
- { says: tls.names, values: { tls: { enabled: true, names: ["mq.example.org:5671"] } } }
- { says: ingress.host, values: { ingress: { enabled: true, host: "https://mq.example.org" } } }
- { says: auth.username, values: { auth: { username: " " } } }
- { says: "extraEnv[0]: the name is empty", values: { extraEnv: [{ name: "", value: a }] } }
- { says: "extraEnv[0].value", values: { extraEnv: [{ name: A, value: 1 }] } }
- { says: UTF-16, values: { definitions: { inline: "{\0}\0" } } }
- { says: the text is empty, values: { definitions: { inline: "\r\n" } } }
- { says: none of the sections, values: { definitions: { inline: { queue: [] } } } }

# Backups.
- { says: recipients, values: { backup: { recipients: [AGE-SECRET-KEY-1QQQ] } } }
- { says: recipients, values: { backup: { recipients: [age1cutshort] } } }

# Single sign-on.
- { says: config.auth.backends_file, values: { config: { management: { oauth_enabled: true, oauth_client_id: ui } } } }
- { says: oauth_client_id, values: { config: { auth: { backends_file: /b.toml }, management: { oauth_enabled: "on" } } } }
- { says: add that user, values: { config: { management: { disable_basic_auth: true, basic_auth_users: [ann] } } } }
- { says: oauth_initiated_logon_type, values: { config: { management: { oauth_initiated_logon_type: idp_initiated } } } }
