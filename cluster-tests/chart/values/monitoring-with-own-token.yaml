# The token is given, so it needs no Job.
# renders: token: czNjcmV0
syncJobs: { enabled: false }
config: { management: { metrics_token: s3cret } }
metrics: { podMonitor: { enabled: true } }
