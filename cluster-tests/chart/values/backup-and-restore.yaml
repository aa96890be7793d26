# A release that starts from a backup, and takes one every night.
# renders: activeDeadlineSeconds: 7200
# renders: alert: QuorateBackupMissing
backup:
  schedule: "0 3 * * *"
  volume: { persistentVolumeClaim: { claimName: backups } }
  keep: 3
  rate: 20000000
  deadlineSeconds: 7200
metrics: { rules: { enabled: true } }
restore:
  file: quorate-20300131T030000Z.backup
  volume: { persistentVolumeClaim: { claimName: old-backups } }
overrides:
  backupCronJob:
    merge: { spec: { timeZone: Etc/UTC } }
