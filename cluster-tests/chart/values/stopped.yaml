# All nodes are stopped, and none is decommissioned.
# renders: suspend: true
# lacks: scale-down
replicas: 0
backup: { schedule: "@daily", volume: { persistentVolumeClaim: { claimName: backups } } }
