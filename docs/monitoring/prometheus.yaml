# A Prometheus configuration for a cluster of three nodes. See docs/how-to/monitor.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: quorate
    # Without a login, nodes serve only totals. For the metrics with names, set management.metrics_token, and send it:
    # authorization: { credentials_file: /etc/prometheus/quorate-token }
    static_configs:
      - targets: ["10.0.0.1:15692", "10.0.0.2:15692", "10.0.0.3:15692"]
    # Only RabbitMQ's Grafana dashboards need these rules.
    metric_relabel_configs:
      # Nodes report the Raft indexes under RabbitMQ's names from before and after 4.2. A panel that queries both shows each node twice.
      - source_labels: [__name__]
        regex: rabbitmq_raft_(commit_index|last_written_index|snapshot_index)
        action: drop
      # Prometheus 3 stores bucket bounds as floats, such as 100.0 and 1e+06. These rules make Prometheus 2 do the same.
      - { source_labels: [__name__, le], target_label: le, regex: "rabbitmq_message_size_bytes_bucket;(10{2,5})", replacement: "${1}.0" }
      - { source_labels: [__name__, le], target_label: le, regex: "rabbitmq_message_size_bytes_bucket;(.)0{6}", replacement: "${1}e+06" }
      - { source_labels: [__name__, le], target_label: le, regex: "rabbitmq_message_size_bytes_bucket;(.)0{7}", replacement: "${1}e+07" }
      - { source_labels: [__name__, le], target_label: le, regex: "rabbitmq_message_size_bytes_bucket;(.)0{8}", replacement: "${1}e+08" }
