# Alerts for Prometheus. Made by `cargo xtask docs` of helm/quorate/files/alerts.yaml.
groups:
  - name: quorate
    rules:
      - alert: QuorateDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} does not respond. Check its log, including that of its previous run." }
      - alert: QuorateNodeMissing
        expr: quorate_replication_node_up{job="quorate"} == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot reach {{ $labels.node }}. Check that the node is running, then check the network." }
      - alert: QuorateMajorityLost
        expr: quorate_replication_groups_without_majority{job="quorate"} > 0
        for: 15s
        labels: { severity: critical }
        annotations: { summary: "Queues refuse requests. Start the missing nodes, which quorate ctl cluster status lists." }
      - alert: QuorateReplicaFailed
        expr: quorate_replication_groups_failed{job="quorate"} > 0
        labels: { severity: critical }
        annotations: { summary: "Replicas on {{ $labels.instance }} have failed. Check its log and restart it; its data is kept." }
      - alert: QuorateReplicaStuck
        expr: quorate_replication_groups_stuck{job="quorate"} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Replicas on {{ $labels.instance }} are behind and make no progress. Check its log, disk and network, and do not stop another node." }
      - alert: QuoratePublishersBlocked
        expr: quorate_alarm{job="quorate"} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} is low on {{ $labels.resource }}, and publishers are blocked on all nodes. Consume or purge messages, or add capacity." }
      - alert: QuorateMemoryFills
        expr: quorate_memory_used_bytes{job="quorate"} / quorate_memory_limit_bytes > 0.9
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is close to its memory high watermark. Publishers will be blocked on all nodes soon." }
      - alert: QuorateDiskFills
        expr: quorate_storage_disk_free_bytes{job="quorate"} - quorate_storage_disk_needed_bytes - quorate_disk_free_limit_bytes < 1e9
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "The disk of {{ $labels.instance }} is nearly full. Publishers will be blocked on all nodes soon. Consume or purge messages, or enlarge the disk." }
      - alert: QuorateDiskSlow
        expr: histogram_quantile(0.99, rate(quorate_storage_sync_seconds_bucket{job="quorate"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Syncs on {{ $labels.instance }} are slow, which delays confirms. Check what else uses the disk." }
      - alert: QuorateMessagesLost
        expr: quorate_replication_lost_messages{job="quorate"} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} has messages that no replica can read. Start any missing node; quorate ctl disks status lists the queues." }
      - alert: QuorateDiskDamaged
        expr: >-
          increase(quorate_replication_damaged_entries_total{job="quorate"}[1h]) > 0
          or (quorate_replication_damaged_entries_total{job="quorate"} > 0 unless quorate_replication_damaged_entries_total{job="quorate"} offset 1h)
          or quorate_replication_unrepaired_entries{job="quorate"} > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk." }
      - alert: QuorateStoreSetAside
        expr: quorate_storage_stores_set_aside{job="quorate"} > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has set a damaged store aside. Check its disk, and delete the store.damaged-N folder once no messages are reported lost." }
      - alert: QuorateScrubOverdue
        expr: >-
          time() - quorate_replication_scrub_finished_timestamp_seconds{job="quorate"} > 14 * 86400
          or (quorate_uptime_seconds{job="quorate"} > 14 * 86400 unless quorate_replication_scrub_finished_timestamp_seconds{job="quorate"})
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has not finished a scrub for two weeks. Run quorate ctl disks scrub, and check storage.scrub_interval_hours and storage.scrub_mb_per_second." }
      - alert: QuorateBacklogGrows
        expr: quorate_messages_ready{job="quorate"} > 100000 and delta(quorate_messages_ready{job="quorate"}[30m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "Queues on {{ $labels.instance }} have {{ humanize $value }} ready messages, and the backlog is growing. Check their consumers." }
      - alert: QuorateQueueStuck
        expr: quorate_oldest_message_age_seconds{job="quorate"} > 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A queue on {{ $labels.instance }} has consumers, but its oldest message has waited for over an hour." }
      - alert: QuorateMessagesParked
        expr: quorate_messages_parked{job="quorate"} > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Queues on {{ $labels.instance }} have parked messages. quorate ctl status lists the queues." }
      - alert: QuorateClockOff
        expr: quorate_replication_clock_off_ms{job="quorate"} > 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The clock of {{ $labels.instance }} is more than a second off. Check NTP on its host." }
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expires_timestamp_seconds{job="quorate"} - time() < 14 * 86400
        labels: { severity: critical }
        annotations: { summary: "A certificate of {{ $labels.instance }} expires within two weeks. Replace it." }
      - alert: QuorateDeadLettersLost
        expr: increase(quorate_dead_letters_dropped_total{job="quorate"}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "Dead-lettered messages were unroutable and were dropped. Check the bindings of the dead letter exchanges." }
      - alert: QuoratePublishesRefused
        expr: rate(quorate_messages_refused_total{job="quorate"}[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Publishers get basic.nack. Check for full queues that reject publishes, and for a lost majority." }
      - alert: QuorateConnectionsMany
        expr: quorate_connections{job="quorate"} / quorate_connections_max > 0.9
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is close to its connection limit. New connections will be rejected at the limit." }
      - alert: QuorateClientsTurnedAway
        expr: increase(quorate_amqp_connections_turned_away_total{job="quorate"}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has rejected clients at its connection limit. Add nodes, or raise its open file limit or listen.connections_max." }
      - alert: QuorateQuotaFills
        expr: max without (instance, pod) (quorate_limit_usage{job="quorate",limit!~"max-(connections|channels|queues)"} / (quorate_limit_value != 0)) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.vhost }}{{ $labels.user }} uses {{ humanizePercentage $value }} of its quota {{ $labels.limit }}. Check quorate ctl limits usage." }
      - alert: QuorateClientsEvicted
        expr: increase(quorate_connections_evicted_total{job="quorate"}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} was low on memory and has disconnected the clients that held the most. Its log names them." }
      - alert: QuorateTransactionUnfinished
        expr: quorate_replication_unfinished_transaction_age_seconds{job="quorate"} > 300
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has a transaction that is unfinished after five minutes. Check quorate ctl cluster status for a Raft group without a majority." }
      - alert: QuorateLinkFailed
        expr: sum without (instance, pod) (quorate_links_failed{job="quorate"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A shovel or federation link has failed and forwards no messages. quorate ctl links list shows the reason." }
      - alert: QuorateBackupOverdue
        expr: time() - max without (instance, pod) (quorate_backup_last_timestamp_seconds{job="quorate"}) > 36 * 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The last complete backup is {{ humanizeDuration $value }} old. Check the job that runs quorate ctl backup create." }
      - alert: QuorateRoundOverdue
        expr: time() - max without (instance, pod) (quorate_backup_round_timestamp_seconds{job="quorate"} > 0) > 180
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The standby's last round is {{ humanizeDuration $value }} old. Check the log of quorate ctl backup follow." }
