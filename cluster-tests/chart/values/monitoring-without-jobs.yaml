# A token that differs in each rendering would lock Prometheus out.
# renders: # WARNING: metrics: the monitor gets only totals
# lacks: mq-quorate-metrics
syncJobs: { enabled: false }
metrics: { podMonitor: { enabled: true } }
