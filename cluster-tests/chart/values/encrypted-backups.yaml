# A release that starts from an encrypted backup, and takes compressed and encrypted ones.
backup:
  schedule: "@daily"
  volume: { persistentVolumeClaim: { claimName: backups } }
  compress: true
  recipients: [age1xg8jsg2hcdl88nlve70xm8jxzeum7tpjjx9h9sn0hsl420zh03csswkgnm]
restore:
  file: quorate-20300131T030000Z.backup.zst.age
  volume: { persistentVolumeClaim: { claimName: old-backups } }
  identitySecret: backup-key
  options: ["--at=2030-01-31T23:59:59Z"]
