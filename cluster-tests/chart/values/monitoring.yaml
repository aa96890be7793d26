# Prometheus, its alerts, and a dashboard.
# renders: --token
# renders: QUORATE_MANAGEMENT_METRICS_TOKEN
# renders: credentials:
# lacks: QuorateBackupMissing
metrics:
  serviceMonitor: { enabled: true, interval: 15s, labels: { release: prometheus } }
  rules: { enabled: true, labels: { release: prometheus } }
  dashboard: { enabled: true, labels: { dashboards: mq }, annotations: { k8s-sidecar-target-directory: Messaging } }
