# Tests of alerts.yaml: promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: '1 1 0x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateDown
      - eval_time: 5m
        alertname: QuorateDown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a does not respond. Check its log, including that of its previous run." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_node_up{job="quorate",instance="a",node="b"}', values: '1 0x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateNodeMissing
      - eval_time: 10m
        alertname: QuorateNodeMissing
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a, node: b }
            exp_annotations: { summary: "a cannot reach b. Check that the node is running, then check the network." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_groups_without_majority{job="quorate",instance="a"}', values: '0 2x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateMajorityLost
      - eval_time: 5m
        alertname: QuorateMajorityLost
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations: { summary: "Queues refuse requests. Start the missing nodes, which quorate ctl cluster status lists." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_groups_failed{job="quorate",instance="a"}', values: '0 1x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateReplicaFailed
      - eval_time: 5m
        alertname: QuorateReplicaFailed
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations: { summary: "Replicas on a have failed. Check its log and restart it; its data is kept." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_groups_stuck{job="quorate",instance="a"}', values: '0 1x10' }
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateReplicaStuck
      - eval_time: 5m
        alertname: QuorateReplicaStuck
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations: { summary: "Replicas on a are behind and make no progress. Check its log, disk and network, and do not stop another node." }
  - interval: 1m
    input_series:
      - { series: 'quorate_alarm{job="quorate",instance="a",resource="disk"}', values: '0 1x10' }
      - { series: 'quorate_alarm{job="quorate",instance="a",resource="memory"}', values: '0x11' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuoratePublishersBlocked
      - eval_time: 5m
        alertname: QuoratePublishersBlocked
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a, resource: disk }
            exp_annotations: { summary: "a is low on disk, and publishers are blocked on all nodes. Consume or purge messages, or add capacity." }
  - interval: 1m
    input_series:
      - { series: 'quorate_memory_used_bytes{job="quorate",instance="a"}', values: '95x20' }
      - { series: 'quorate_memory_limit_bytes{job="quorate",instance="a"}', values: '100x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateMemoryFills
      - eval_time: 10m
        alertname: QuorateMemoryFills
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a is close to its memory high watermark. Publishers will be blocked on all nodes soon." }
  - interval: 1m
    input_series:
      - { series: 'quorate_storage_disk_free_bytes{job="quorate",instance="a"}', values: '9e9 3e9x20' }
      - { series: 'quorate_storage_disk_needed_bytes{job="quorate",instance="a"}', values: '1.5e9x20' }
      - { series: 'quorate_disk_free_limit_bytes{job="quorate",instance="a"}', values: '1e9x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateDiskFills
      - eval_time: 5m
        alertname: QuorateDiskFills
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations: { summary: "The disk of a is nearly full. Publishers will be blocked on all nodes soon. Consume or purge messages, or enlarge the disk." }
  - interval: 1m
    input_series:
      - { series: 'quorate_storage_sync_seconds_bucket{job="quorate",instance="a",le="0.1"}', values: '0x20' }
      - { series: 'quorate_storage_sync_seconds_bucket{job="quorate",instance="a",le="0.2"}', values: '0+60x20' }
      - { series: 'quorate_storage_sync_seconds_bucket{job="quorate",instance="a",le="+Inf"}', values: '0+60x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateDiskSlow
      - eval_time: 15m
        alertname: QuorateDiskSlow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "Syncs on a are slow, which delays confirms. Check what else uses the disk." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_lost_messages{job="quorate",instance="a"}', values: '0 10x10' }
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateMessagesLost
      - eval_time: 5m
        alertname: QuorateMessagesLost
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations: { summary: "a has messages that no replica can read. Start any missing node; quorate ctl disks status lists the queues." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_damaged_entries_total{job="quorate",instance="a"}', values: '0x70 3x100' }
      - { series: 'quorate_replication_damaged_entries_total{job="quorate",instance="b"}', values: '_x70 3x100' }
      - { series: 'quorate_replication_unrepaired_entries{job="quorate",instance="c"}', values: '0x150 1x20' }
    alert_rule_test:
      - eval_time: 65m
        alertname: QuorateDiskDamaged
      - eval_time: 75m
        alertname: QuorateDiskDamaged
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk." }
          - exp_labels: { severity: warning, job: quorate, instance: b }
            exp_annotations: { summary: "b found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk." }
      - eval_time: 160m
        alertname: QuorateDiskDamaged
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: c }
            exp_annotations: { summary: "c found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk." }
  - interval: 1m
    input_series:
      - { series: 'quorate_storage_stores_set_aside{job="quorate",instance="a"}', values: '0 1x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateStoreSetAside
      - eval_time: 5m
        alertname: QuorateStoreSetAside
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a has set a damaged store aside. Check its disk, and delete the store.damaged-N folder once no messages are reported lost." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_scrub_finished_timestamp_seconds{job="quorate",instance="a"}', values: '-1209300x10' }
      - { series: 'quorate_uptime_seconds{job="quorate",instance="b"}', values: '1209300+60x10' }
      - { series: 'quorate_replication_scrub_finished_timestamp_seconds{job="quorate",instance="c"}', values: '0x10' }
      - { series: 'quorate_uptime_seconds{job="quorate",instance="c"}', values: '2000000x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateScrubOverdue
      - eval_time: 10m
        alertname: QuorateScrubOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a has not finished a scrub for two weeks. Run quorate ctl disks scrub, and check storage.scrub_interval_hours and storage.scrub_mb_per_second." }
          - exp_labels: { severity: warning, job: quorate, instance: b }
            exp_annotations: { summary: "b has not finished a scrub for two weeks. Run quorate ctl disks scrub, and check storage.scrub_interval_hours and storage.scrub_mb_per_second." }
  - interval: 1m
    input_series:
      - { series: 'quorate_messages_ready{job="quorate",instance="a"}', values: '200000+100x90' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateBacklogGrows
      - eval_time: 80m
        alertname: QuorateBacklogGrows
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "Queues on a have 208k ready messages, and the backlog is growing. Check their consumers." }
  - interval: 1m
    input_series:
      - { series: 'quorate_oldest_message_age_seconds{job="quorate",instance="a"}', values: '0+60x90' }
    alert_rule_test:
      - eval_time: 60m
        alertname: QuorateQueueStuck
      - eval_time: 70m
        alertname: QuorateQueueStuck
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "A queue on a has consumers, but its oldest message has waited for over an hour." }
  - interval: 1m
    input_series:
      - { series: 'quorate_messages_parked{job="quorate",instance="a"}', values: '3x5 0 1x20' }
    alert_rule_test:
      - eval_time: 12m
        alertname: QuorateMessagesParked
      - eval_time: 20m
        alertname: QuorateMessagesParked
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "Queues on a have parked messages. quorate ctl status lists the queues." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_clock_off_ms{job="quorate",instance="a"}', values: '0 1500x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateClockOff
      - eval_time: 5m
        alertname: QuorateClockOff
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "The clock of a is more than a second off. Check NTP on its host." }
  - interval: 1m
    input_series:
      - { series: 'quorate_certificate_expires_timestamp_seconds{job="quorate",instance="a",whose="clients"}', values: '2592000 864000x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateCertificateExpires
      - eval_time: 5m
        alertname: QuorateCertificateExpires
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a, whose: clients }
            exp_annotations: { summary: "A certificate of a expires within two weeks. Replace it." }
  - interval: 1m
    input_series:
      - { series: 'quorate_dead_letters_dropped_total{job="quorate",instance="a",reason="expired"}', values: '0 0 0 5x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateDeadLettersLost
      - eval_time: 5m
        alertname: QuorateDeadLettersLost
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a, reason: expired }
            exp_annotations: { summary: "Dead-lettered messages were unroutable and were dropped. Check the bindings of the dead letter exchanges." }
  - interval: 1m
    input_series:
      - { series: 'quorate_messages_refused_total{job="quorate",instance="a"}', values: '0+6x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuoratePublishesRefused
      - eval_time: 15m
        alertname: QuoratePublishesRefused
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "Publishers get basic.nack. Check for full queues that reject publishes, and for a lost majority." }
  - interval: 1m
    input_series:
      - { series: 'quorate_connections{job="quorate",instance="a"}', values: '95x20' }
      - { series: 'quorate_connections_max{job="quorate",instance="a"}', values: '100x20' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateConnectionsMany
      - eval_time: 10m
        alertname: QuorateConnectionsMany
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a is close to its connection limit. New connections will be rejected at the limit." }
  - interval: 1m
    input_series:
      - { series: 'quorate_amqp_connections_turned_away_total{job="quorate",instance="a"}', values: '0 0 3x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateClientsTurnedAway
      - eval_time: 5m
        alertname: QuorateClientsTurnedAway
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a has rejected clients at its connection limit. Add nodes, or raise its open file limit or listen.connections_max." }
  - interval: 1m
    input_series:
      - { series: 'quorate_limit_usage{job="quorate",instance="a",vhost="shop",limit="max-stored-bytes"}', values: '50x9 90x10' }
      - { series: 'quorate_limit_value{job="quorate",instance="a",vhost="shop",limit="max-stored-bytes"}', values: '100x20' }
      - { series: 'quorate_limit_usage{job="quorate",instance="b",vhost="shop",limit="max-stored-bytes"}', values: '50x9 89x10' }
      - { series: 'quorate_limit_value{job="quorate",instance="b",vhost="shop",limit="max-stored-bytes"}', values: '100x20' }
      - { series: 'quorate_limit_usage{job="quorate",instance="a",user="device",limit="max-connections"}', values: '1x20' }
      - { series: 'quorate_limit_value{job="quorate",instance="a",user="device",limit="max-connections"}', values: '1x20' }
      - { series: 'quorate_limit_usage{job="quorate",instance="a",vhost="shop",limit="max-exchanges"}', values: '3x20' }
      - { series: 'quorate_limit_value{job="quorate",instance="a",vhost="shop",limit="max-exchanges"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 9m
        alertname: QuorateQuotaFills
      - eval_time: 16m
        alertname: QuorateQuotaFills
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, vhost: shop, limit: max-stored-bytes }
            exp_annotations: { summary: "shop uses 90% of its quota max-stored-bytes. Check quorate ctl limits usage." }
  - interval: 1m
    input_series:
      - { series: 'quorate_connections_evicted_total{job="quorate",instance="a"}', values: '0 0 1x10' }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateClientsEvicted
      - eval_time: 5m
        alertname: QuorateClientsEvicted
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a was low on memory and has disconnected the clients that held the most. Its log names them." }
  - interval: 1m
    input_series:
      - { series: 'quorate_replication_unfinished_transaction_age_seconds{job="quorate",instance="a"}', values: '0+60x10' }
    alert_rule_test:
      - eval_time: 4m
        alertname: QuorateTransactionUnfinished
      - eval_time: 6m
        alertname: QuorateTransactionUnfinished
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations: { summary: "a has a transaction that is unfinished after five minutes. Check quorate ctl cluster status for a Raft group without a majority." }
  - interval: 1m
    input_series:
      - { series: 'quorate_links_failed{job="quorate",instance="a",kind="shovel"}', values: '0 1 1 1 0x6' }
      - { series: 'quorate_links_failed{job="quorate",instance="b",kind="shovel"}', values: '0 0 0 0 1x6' }
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateLinkFailed
      - eval_time: 7m
        alertname: QuorateLinkFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, kind: shovel }
            exp_annotations: { summary: "A shovel or federation link has failed and forwards no messages. quorate ctl links list shows the reason." }
  - interval: 1m
    input_series:
      - { series: 'quorate_backup_last_timestamp_seconds{job="quorate",instance="a"}', values: '-129000x30' }
      - { series: 'quorate_backup_last_timestamp_seconds{job="quorate",instance="b"}', values: '-200000x30' }
    alert_rule_test:
      - eval_time: 9m
        alertname: QuorateBackupOverdue
      - eval_time: 20m
        alertname: QuorateBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations: { summary: "The last complete backup is 1d 12h 10m 0s old. Check the job that runs quorate ctl backup create." }
  - interval: 1m
    input_series:
      - { series: 'quorate_backup_round_timestamp_seconds{job="quorate",instance="a"}', values: '60+60x9 600x10 0x10' }
      - { series: 'quorate_backup_round_timestamp_seconds{job="quorate",instance="b"}', values: '1x20 0x10' }
    alert_rule_test:
      - eval_time: 12m
        alertname: QuorateRoundOverdue
      - eval_time: 18m
        alertname: QuorateRoundOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations: { summary: "The standby's last round is 8m 0s old. Check the log of quorate ctl backup follow." }
      - eval_time: 28m
        alertname: QuorateRoundOverdue
