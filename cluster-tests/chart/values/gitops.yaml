# Argo CD without the Jobs, so nothing may be generated.
# arguments: --api-versions apps/v1/StatefulSet
rbac: { create: false }
auth: { existingSecret: mq-login }
peerTls: { existingSecret: mq-peers-tls }
