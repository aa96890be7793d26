# TLS for clients beside plaintext, with certificates that the chart generates.
tls:
  enabled: true
  names: [mq.example.org, "*.mq.example.org"]
