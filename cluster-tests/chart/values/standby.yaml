# A standby site: no nodes yet, and a follower of the other site.
replicas: 0
follower:
  node: https://mq.example.com:15671
  existingSecret: follower-login
  caSecret: other-site
  volume: { persistentVolumeClaim: { claimName: rounds } }
  options: [--compress, --every=30s]
overrides:
  follower:
    merge: { spec: { revisionHistoryLimit: 1 } }
