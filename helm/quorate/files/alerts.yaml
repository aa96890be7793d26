# What Prometheus watches. NODES stands for the labels that choose the nodes, INSTANCE for the name of one: the chart fills them in, and so does
# `cargo xtask docs` for docs/monitoring/alerts.yaml. What to do about each alert is in docs/how-to/monitor.md.
# QuorateDiskDamaged also looks for a new series, since the scrub at a start can find damage before the first scrape.
groups:
  - name: quorate
    rules:
      - alert: QuorateDown
        expr: up{NODES} == 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "INSTANCE does not respond. Check its log, including that of its previous run." }
      - alert: QuorateNodeMissing
        expr: quorate_replication_node_up{NODES} == 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "INSTANCE cannot reach {{ $labels.node }}. Check that the node is running, then check the network." }
      - alert: QuorateMajorityLost
        expr: quorate_replication_groups_without_majority{NODES} > 0
        for: 15s
        labels: { severity: critical }
        annotations: { summary: "Queues refuse requests. Start the missing nodes, which quorate ctl cluster status lists." }
      - alert: QuorateReplicaFailed
        expr: quorate_replication_groups_failed{NODES} > 0
        labels: { severity: critical }
        annotations: { summary: "Replicas on INSTANCE have failed. Check its log and restart it; its data is kept." }
      - alert: QuorateReplicaStuck
        expr: quorate_replication_groups_stuck{NODES} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Replicas on INSTANCE are behind and make no progress. Check its log, disk and network, and do not stop another node." }
      - alert: QuoratePublishersBlocked
        expr: quorate_alarm{NODES} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "INSTANCE is low on {{ $labels.resource }}, and publishers are blocked on all nodes. Consume or purge messages, or add capacity." }
      - alert: QuorateMemoryFills
        expr: quorate_memory_used_bytes{NODES} / quorate_memory_limit_bytes > 0.9
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "INSTANCE is close to its memory high watermark. Publishers will be blocked on all nodes soon." }
      - alert: QuorateDiskFills
        expr: quorate_storage_disk_free_bytes{NODES} - quorate_storage_disk_needed_bytes - quorate_disk_free_limit_bytes < 1e9
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "The disk of INSTANCE is nearly full. Publishers will be blocked on all nodes soon. Consume or purge messages, or enlarge the disk." }
      - alert: QuorateDiskSlow
        expr: histogram_quantile(0.99, rate(quorate_storage_sync_seconds_bucket{NODES}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Syncs on INSTANCE are slow, which delays confirms. Check what else uses the disk." }
      - alert: QuorateMessagesLost
        expr: quorate_replication_lost_messages{NODES} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "INSTANCE has messages that no replica can read. Start any missing node; quorate ctl disks status lists the queues." }
      - alert: QuorateDiskDamaged
        expr: >-
          increase(quorate_replication_damaged_entries_total{NODES}[1h]) > 0
          or (quorate_replication_damaged_entries_total{NODES} > 0 unless quorate_replication_damaged_entries_total{NODES} offset 1h)
          or quorate_replication_unrepaired_entries{NODES} > 0
        labels: { severity: warning }
        annotations: { summary: "INSTANCE found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk." }
      - alert: QuorateStoreSetAside
        expr: quorate_storage_stores_set_aside{NODES} > 0
        labels: { severity: warning }
        annotations: { summary: "INSTANCE has set a damaged store aside. Check its disk, and delete the store.damaged-N folder once no messages are reported lost." }
      - alert: QuorateScrubOverdue
        expr: >-
          time() - quorate_replication_scrub_finished_timestamp_seconds{NODES} > 14 * 86400
          or (quorate_uptime_seconds{NODES} > 14 * 86400 unless quorate_replication_scrub_finished_timestamp_seconds{NODES})
        labels: { severity: warning }
        annotations: { summary: "INSTANCE has not finished a scrub for two weeks. Run quorate ctl disks scrub, and check storage.scrub_interval_hours and storage.scrub_mb_per_second." }
      - alert: QuorateBacklogGrows
        expr: quorate_messages_ready{NODES} > 100000 and delta(quorate_messages_ready{NODES}[30m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "Queues on INSTANCE have {{ humanize $value }} ready messages, and the backlog is growing. Check their consumers." }
      - alert: QuorateQueueStuck
        expr: quorate_oldest_message_age_seconds{NODES} > 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A queue on INSTANCE has consumers, but its oldest message has waited for over an hour." }
      - alert: QuorateMessagesParked
        expr: quorate_messages_parked{NODES} > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Queues on INSTANCE have parked messages. quorate ctl status lists the queues." }
      - alert: QuorateClockOff
        expr: quorate_replication_clock_off_ms{NODES} > 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "The clock of INSTANCE is more than a second off. Check NTP on its host." }
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expires_timestamp_seconds{NODES} - time() < 14 * 86400
        labels: { severity: critical }
        annotations: { summary: "A certificate of INSTANCE expires within two weeks. Replace it." }
      - alert: QuorateDeadLettersLost
        expr: increase(quorate_dead_letters_dropped_total{NODES}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "Dead-lettered messages were unroutable and were dropped. Check the bindings of the dead letter exchanges." }
      - alert: QuoratePublishesRefused
        expr: rate(quorate_messages_refused_total{NODES}[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Publishers get basic.nack. Check for full queues that reject publishes, and for a lost majority." }
      - alert: QuorateConnectionsMany
        expr: quorate_connections{NODES} / quorate_connections_max > 0.9
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "INSTANCE is close to its connection limit. New connections will be rejected at the limit." }
      - alert: QuorateClientsTurnedAway
        expr: increase(quorate_amqp_connections_turned_away_total{NODES}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "INSTANCE has rejected clients at its connection limit. Add nodes, or raise its open file limit or listen.connections_max." }
      - alert: QuorateQuotaFills
        expr: max without (instance, pod) (quorate_limit_usage{NODES,limit!~"max-(connections|channels|queues)"} / (quorate_limit_value != 0)) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.vhost }}{{ $labels.user }} uses {{ humanizePercentage $value }} of its quota {{ $labels.limit }}. Check quorate ctl limits usage." }
      - alert: QuorateClientsEvicted
        expr: increase(quorate_connections_evicted_total{NODES}[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: "INSTANCE was low on memory and has disconnected the clients that held the most. Its log names them." }
      - alert: QuorateTransactionUnfinished
        expr: quorate_replication_unfinished_transaction_age_seconds{NODES} > 300
        labels: { severity: warning }
        annotations: { summary: "INSTANCE has a transaction that is unfinished after five minutes. Check quorate ctl cluster status for a Raft group without a majority." }
      - alert: QuorateLinkFailed
        expr: sum without (instance, pod) (quorate_links_failed{NODES}) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "A shovel or federation link has failed and forwards no messages. quorate ctl links list shows the reason." }
      - alert: QuorateBackupOverdue
        expr: time() - max without (instance, pod) (quorate_backup_last_timestamp_seconds{NODES}) > 36 * 3600
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The last complete backup is {{ humanizeDuration $value }} old. Check the job that runs quorate ctl backup create." }
      - alert: QuorateRoundOverdue
        expr: time() - max without (instance, pod) (quorate_backup_round_timestamp_seconds{NODES} > 0) > 180
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "The standby's last round is {{ humanizeDuration $value }} old. Check the log of quorate ctl backup follow." }
