# TLS between the nodes without certificates.
# renders: QUORATE_CLUSTER_SECRET_FILE
# lacks: tls.crt
# lacks: kind: Certificate
peerTls: { clusterSecret: mq-cluster-secret }
