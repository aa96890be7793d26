---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: node
          app.kubernetes.io/instance: mq
          app.kubernetes.io/name: quorate
    ports:
    - port: 25672
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/instance: mq
          app.kubernetes.io/name: quorate
    - namespaceSelector: {}
    ports:
    - port: 5672
    - port: 5671
    - port: 1883
    - port: 8883
    - port: 61613
    - port: 61614
    - port: 5552
    - port: 5551
    - port: 5555
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/instance: mq
          app.kubernetes.io/name: quorate
    - namespaceSelector:
        matchLabels:
          team: operators
    ports:
    - port: 15672
    - port: 15692
    - port: 15671
  podSelector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-sync
  namespace: messaging
---
apiVersion: v1
data:
  connection_string: YW1xcDovL29wZXJhdG9yOnNlY3JldEBtcS1xdW9yYXRlLm1lc3NhZ2luZy5zdmM6NTY3Mg==
  host: bXEtcXVvcmF0ZS5tZXNzYWdpbmcuc3Zj
  password: c2VjcmV0
  port: NTY3Mg==
  provider: cXVvcmF0ZQ==
  type: cmFiYml0bXE=
  uri: YW1xcDovL29wZXJhdG9yOnNlY3JldEBtcS1xdW9yYXRlLm1lc3NhZ2luZy5zdmM6NTY3Mg==
  username: b3BlcmF0b3I=
kind: Secret
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-admin
  namespace: messaging
type: servicebinding.io/rabbitmq
---
apiVersion: v1
data:
  password: c2VjcmV0
  uri: aHR0cDovL21xLXF1b3JhdGUubWVzc2FnaW5nLnN2YzoxNTY3Mg==
  username: b3BlcmF0b3I=
kind: Secret
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-topology
  namespace: messaging
---
apiVersion: v1
data:
  definitions.json: eyJ2aG9zdHMiOlt7Im5hbWUiOiJzaG9wIn1dfQ==
kind: Secret
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-import
  namespace: messaging
---
apiVersion: v1
data:
  quorate.toml: |-
    [limits]
    message_bytes_max = "32MiB"

    [log]
    json = "on"
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-config
  namespace: messaging
---
apiVersion: v1
data:
  founders: >-
    mq-quorate-0=mq-quorate-0.mq-quorate-nodes.messaging.svc:25672,mq-quorate-1=mq-quorate-1.mq-quorate-nodes.messaging.svc:25672,mq-quorate-2=mq-quorate-2.mq-quorate-nodes.messaging.svc:25672,mq-quorate-3=mq-quorate-3.mq-quorate-nodes.messaging.svc:25672,mq-quorate-4=mq-quorate-4.mq-quorate-nodes.messaging.svc:25672
  seeds: >-
    mq-quorate-0.mq-quorate-nodes.messaging.svc:25672,mq-quorate-1.mq-quorate-nodes.messaging.svc:25672,mq-quorate-2.mq-quorate-nodes.messaging.svc:25672,mq-quorate-3.mq-quorate-nodes.messaging.svc:25672,mq-quorate-4.mq-quorate-nodes.messaging.svc:25672
kind: ConfigMap
metadata:
  annotations:
    checksum/secrets: 9fe6948512179314f2b15d2c112f9faa46efedbe2bae9676c921ad2a74b43450
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-cluster
  namespace: messaging
---
apiVersion: v1
data:
  mq-quorate.json: |
    {
      "title": "Quorate",
      "uid": "quorate",
      "tags": [
        "quorate"
      ],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {
        "from": "now-1h",
        "to": "now"
      },
      "templating": {
        "list": [
          {
            "name": "datasource",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(quorate_connections, namespace)",
              "refId": "namespace"
            },
            "refresh": 2,
            "sort": 1
          },
          {
            "name": "pod",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": {
              "query": "label_values(quorate_connections{namespace=\"$namespace\"}, pod)",
              "refId": "pod"
            },
            "refresh": 2,
            "sort": 1,
            "includeAll": true,
            "multi": true,
            "current": {
              "text": "All",
              "value": "$__all"
            }
          }
        ]
      },
      "panels": [
        {"id": 1, "type": "row", "title": "The cluster", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 0, "w": 24, "h": 1}},
        {"id": 2, "type": "stat", "title": "Nodes that answer", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(up{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": ""}], "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "none", "graphMode": "none"}},
        {"id": 3, "type": "stat", "title": "Publishers blocked", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 4, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "targets": [{"refId": "A", "expr": "max(quorate_publishers_blocked{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": ""}], "description": "1 while some node is low on memory or disk", "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "background", "graphMode": "none"}},
        {"id": 4, "type": "stat", "title": "Groups without a majority", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "targets": [{"refId": "A", "expr": "max(quorate_replication_groups_without_majority{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": ""}], "description": "Queues in them refuse requests until the missing nodes are back", "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "background", "graphMode": "none"}},
        {"id": 5, "type": "stat", "title": "Failed replicas", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 12, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_replication_groups_failed{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": ""}], "description": "Their nodes have to be started again", "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "background", "graphMode": "none"}},
        {"id": 6, "type": "stat", "title": "Connections", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "short", "min": 0}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_connections{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": ""}], "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "none", "graphMode": "none"}},
        {"id": 7, "type": "stat", "title": "First certificate ends in", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 20, "y": 1, "w": 4, "h": 4}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1209600}]}}, "overrides": []}, "targets": [{"refId": "A", "expr": "min(quorate_certificate_expires_timestamp_seconds{namespace=\"$namespace\",pod=~\"$pod\"}) - time()", "legendFormat": ""}], "options": {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "background", "graphMode": "none"}},
        {"id": 8, "type": "row", "title": "Messages", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 5, "w": 24, "h": 1}},
        {"id": 9, "type": "timeseries", "title": "Messages per second", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 6, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "cps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(rate(quorate_messages_published_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "published"}, {"refId": "B", "expr": "sum(rate(quorate_messages_confirmed_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "confirmed"}, {"refId": "C", "expr": "sum(rate(quorate_messages_delivered_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "delivered"}, {"refId": "D", "expr": "sum(rate(quorate_messages_settled_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "settled"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 10, "type": "timeseries", "title": "What went wrong, per second", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 6, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "cps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(rate(quorate_messages_refused_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "refused (nack)"}, {"refId": "B", "expr": "sum(rate(quorate_messages_unroutable_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "unroutable"}, {"refId": "C", "expr": "sum(rate(quorate_messages_dead_lettered_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "dead-lettered"}, {"refId": "D", "expr": "sum(rate(quorate_dead_letters_dropped_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "dead letters lost"}, {"refId": "E", "expr": "sum(rate(quorate_client_errors_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "errors of clients"}, {"refId": "F", "expr": "sum(rate(quorate_logins_refused_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "logins refused"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 11, "type": "timeseries", "title": "Bytes from and to clients", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 6, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(rate(quorate_amqp_read_bytes_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "read"}, {"refId": "B", "expr": "sum(rate(quorate_amqp_written_bytes_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "written"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 12, "type": "row", "title": "Queues", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 13, "w": 24, "h": 1}},
        {"id": 13, "type": "timeseries", "title": "Messages in queues", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 14, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_messages_ready{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "waiting for a consumer"}, {"refId": "B", "expr": "sum(quorate_messages_unacknowledged{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "held by consumers"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 14, "type": "timeseries", "title": "Size of the messages in queues", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 14, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_messages_ready_bytes{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "waiting for a consumer"}, {"refId": "B", "expr": "sum(quorate_messages_unacknowledged_bytes{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "held by consumers"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 15, "type": "timeseries", "title": "Queues and consumers", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 14, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_queues{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "queues"}, {"refId": "B", "expr": "sum(quorate_consumers{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "consumers"}, {"refId": "C", "expr": "sum(quorate_channels{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "channels"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 16, "type": "row", "title": "Nodes", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 21, "w": 24, "h": 1}},
        {"id": 17, "type": "timeseries", "title": "Published by node", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 22, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "cps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum by (pod) (rate(quorate_messages_published_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 18, "type": "timeseries", "title": "Connections by node", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 22, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_connections{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 19, "type": "timeseries", "title": "Groups led", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 22, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_replication_groups_led{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "description": "Each leader orders and delivers for its queues", "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 20, "type": "timeseries", "title": "Nodes that are not heard", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 29, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_replication_node_up{namespace=\"$namespace\",pod=~\"$pod\"} == 0", "legendFormat": "{{pod}} does not hear {{node}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 21, "type": "timeseries", "title": "Elections won", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 29, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum by (pod) (increase(quorate_replication_leaderships_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 22, "type": "timeseries", "title": "HTTP requests", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 29, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "reqps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum by (status) (rate(quorate_http_requests_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "{{status}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 23, "type": "row", "title": "Resources", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 36, "w": 24, "h": 1}},
        {"id": 24, "type": "timeseries", "title": "Memory, of what publishers are blocked at", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 37, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_memory_used_bytes{namespace=\"$namespace\",pod=~\"$pod\"} / quorate_memory_limit_bytes{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 25, "type": "timeseries", "title": "Processors in use", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 37, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "rate(quorate_processor_seconds_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval])", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 26, "type": "timeseries", "title": "Open files, of those that may be open", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 37, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_open_files{namespace=\"$namespace\",pod=~\"$pod\"} / quorate_open_files_max{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "description": "Each connection is one", "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 27, "type": "row", "title": "Disk", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 44, "w": 24, "h": 1}},
        {"id": 28, "type": "timeseries", "title": "Sync of the log, 99 %", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 45, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "s", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "histogram_quantile(0.99, sum by (pod, le) (rate(quorate_storage_sync_seconds_bucket{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval])))", "legendFormat": "{{pod}}"}], "description": "Confirms wait for it", "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 29, "type": "timeseries", "title": "Free space until publishers are blocked", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 45, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_storage_disk_free_bytes{namespace=\"$namespace\",pod=~\"$pod\"} - quorate_storage_disk_needed_bytes{namespace=\"$namespace\",pod=~\"$pod\"} - quorate_disk_free_limit_bytes{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 30, "type": "timeseries", "title": "Data on disk", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 45, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_storage_table_files_bytes{namespace=\"$namespace\",pod=~\"$pod\"} + quorate_storage_blob_files_bytes{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 31, "type": "timeseries", "title": "Written to disk", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 52, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "Bps", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum by (pod) (rate(quorate_storage_wal_bytes_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]) + rate(quorate_storage_flush_bytes_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]) + rate(quorate_storage_compaction_write_bytes_total{namespace=\"$namespace\",pod=~\"$pod\"}[$__rate_interval]))", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 36, "type": "timeseries", "title": "Damage and repairs", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 52, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_replication_damaged_entries_total{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}} damaged"}, {"refId": "B", "expr": "quorate_replication_repaired_entries_total{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}} repaired"}, {"refId": "C", "expr": "quorate_replication_lost_messages{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}} lost messages"}], "description": "Batches of messages since the node started, and messages that no replica can read", "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 37, "type": "timeseries", "title": "Scrub progress", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 52, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "quorate_replication_scrub_progress_ratio{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "description": "100 % while no scrub runs", "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 32, "type": "row", "title": "Streams", "collapsed": false, "panels": [], "gridPos": {"x": 0, "y": 59, "w": 24, "h": 1}},
        {"id": 33, "type": "timeseries", "title": "Largest consumer lag", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 0, "y": 60, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "rabbitmq_stream_consumer_max_offset_lag{namespace=\"$namespace\",pod=~\"$pod\"}", "legendFormat": "{{pod}}"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 34, "type": "timeseries", "title": "Messages retained by streams", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 8, "y": 60, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "short", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_stream_messages{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "retained"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}},
        {"id": 35, "type": "timeseries", "title": "Size of streams", "datasource": {"type": "prometheus", "uid": "${datasource}"}, "gridPos": {"x": 16, "y": 60, "w": 8, "h": 7}, "fieldConfig": {"defaults": {"unit": "bytes", "min": 0, "custom": {"fillOpacity": 10}}, "overrides": []}, "targets": [{"refId": "A", "expr": "sum(quorate_stream_messages_bytes{namespace=\"$namespace\",pod=~\"$pod\"})", "legendFormat": "retained"}], "options": {"tooltip": {"mode": "multi"}, "legend": {"displayMode": "list", "placement": "bottom"}}}
      ]
    }
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    grafana_dashboard: "1"
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-dashboard
  namespace: messaging
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
rules:
- apiGroups:
  - ""
  resourceNames:
  - mq-quorate-cluster
  resources:
  - configmaps
  verbs:
  - get
  - patch
- apiGroups:
  - apps
  resourceNames:
  - mq-quorate
  resources:
  - statefulsets
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-sync
  namespace: messaging
rules:
- apiGroups:
  - apps
  resourceNames:
  - mq-quorate
  resources:
  - statefulsets
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - mq-quorate-metrics
  - mq-quorate-peer-tls
  - mq-quorate-tls
  resources:
  - secrets
  verbs:
  - get
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mq-quorate
subjects:
- kind: ServiceAccount
  name: mq-quorate
  namespace: messaging
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-sync
  namespace: messaging
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mq-quorate-sync
subjects:
- kind: ServiceAccount
  name: mq-quorate-sync
  namespace: messaging
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  ports:
  - name: amqp
    port: 5672
    targetPort: amqp
  - name: http
    port: 15672
    targetPort: http
  - name: amqps
    port: 5671
    targetPort: amqps
  - name: https
    port: 15671
    targetPort: https
  - name: mqtt
    port: 1883
    targetPort: mqtt
  - name: mqtts
    port: 8883
    targetPort: mqtts
  - name: stomp
    port: 61613
    targetPort: stomp
  - name: stomps
    port: 61614
    targetPort: stomps
  - name: stream
    port: 5552
    targetPort: stream
  - name: stream-tls
    port: 5551
    targetPort: stream-tls
  - name: zeromq
    port: 5555
    targetPort: zeromq
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: mq
    app.kubernetes.io/name: quorate
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-nodes
  namespace: messaging
spec:
  clusterIP: None
  ports:
  - name: peers
    port: 25672
    targetPort: peers
  - name: amqp
    port: 5672
    targetPort: amqp
  - name: http
    port: 15672
    targetPort: http
  - name: prometheus
    port: 15692
    targetPort: prometheus
  - name: amqps
    port: 5671
    targetPort: amqps
  - name: https
    port: 15671
    targetPort: https
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: mq
    app.kubernetes.io/name: quorate
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-management
  namespace: messaging
spec:
  ports:
  - name: http
    port: 15672
    targetPort: http
  - name: https
    port: 15671
    targetPort: https
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: mq
    app.kubernetes.io/name: quorate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 5
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
  serviceName: mq-quorate-nodes
  template:
    metadata:
      annotations:
        checksum/config: 65199179bfd8d780bf515eaedb152279162a1ea7c3f0a8c1ebc77bb9b23b41f3
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - server
        env:
        - name: QUORATE_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: QUORATE_NODE_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: QUORATE_CLUSTER_ADDRESS
          value: $(QUORATE_NODE_NAME).mq-quorate-nodes.messaging.svc:25672
        - name: QUORATE_CLUSTER_NODES
          valueFrom:
            configMapKeyRef:
              key: founders
              name: mq-quorate-cluster
        - name: QUORATE_CLUSTER_SEEDS
          valueFrom:
            configMapKeyRef:
              key: seeds
              name: mq-quorate-cluster
        - name: QUORATE_CLUSTER_ID
          valueFrom:
            configMapKeyRef:
              key: cluster_id
              name: mq-quorate-cluster
              optional: true
        - name: QUORATE_CLUSTER_REJOIN
          value: "true"
        - name: QUORATE_KUBERNETES_CONFIG_MAP
          value: mq-quorate-cluster
        - name: QUORATE_KUBERNETES_STATEFUL_SET
          value: mq-quorate
        - name: QUORATE_KUBERNETES_REMOVE_AFTER_MS
          value: "300000"
        - name: QUORATE_CONFIG
          value: /etc/quorate/quorate.toml
        - name: QUORATE_DEFAULTS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: password
              name: mq-quorate-admin
        - name: QUORATE_DEFAULTS_USER
          valueFrom:
            secretKeyRef:
              key: username
              name: mq-quorate-admin
        - name: QUORATE_DEFAULTS_LOOPBACK_USERS
          value: guest
        - name: QUORATE_DEFINITIONS_FILE
          value: /etc/quorate-definitions/definitions.json
        - name: QUORATE_MANAGEMENT_METRICS_TOKEN
          valueFrom:
            secretKeyRef:
              key: token
              name: mq-quorate-metrics
        - name: QUORATE_PEER_TLS_MODE
          value: optional
        - name: QUORATE_PEER_TLS_CERTIFICATE
          value: /etc/quorate-peer-tls/tls.crt
        - name: QUORATE_PEER_TLS_KEY
          value: /etc/quorate-peer-tls/tls.key
        - name: QUORATE_PEER_TLS_CA
          value: /etc/quorate-peer-tls/ca.crt
        - name: QUORATE_TLS_CERTIFICATE
          value: /etc/quorate-tls/tls.crt
        - name: QUORATE_TLS_KEY
          value: /etc/quorate-tls/tls.key
        - name: QUORATE_TLS_CA
          value: /etc/quorate-tls/ca.crt
        - name: QUORATE_TLS_CLIENT_CERTIFICATES
          value: requested
        - name: QUORATE_LISTEN_AMQPS
          value: "*:5671"
        - name: QUORATE_LISTEN_HTTPS
          value: "*:15671"
        - name: QUORATE_LISTEN_MQTT
          value: "*:1883"
        - name: QUORATE_LISTEN_MQTTS
          value: "*:8883"
        - name: QUORATE_LISTEN_STOMP
          value: "*:61613"
        - name: QUORATE_LISTEN_STOMPS
          value: "*:61614"
        - name: QUORATE_LISTEN_ZEROMQ
          value: "*:5555"
        - name: RUST_BACKTRACE
          value: "1"
        - name: TMPDIR
          value: /var/lib/quorate
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            exec:
              command:
              - /usr/bin/quorate
              - prestop
              - --within
              - 240s
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz/live
            port: http
          periodSeconds: 10
          timeoutSeconds: 10
        name: quorate
        ports:
        - containerPort: 5672
          name: amqp
        - containerPort: 15672
          name: http
        - containerPort: 15692
          name: prometheus
        - containerPort: 25672
          name: peers
        - containerPort: 5671
          name: amqps
        - containerPort: 15671
          name: https
        - containerPort: 1883
          name: mqtt
        - containerPort: 8883
          name: mqtts
        - containerPort: 61613
          name: stomp
        - containerPort: 61614
          name: stomps
        - containerPort: 5552
          name: stream
        - containerPort: 5551
          name: stream-tls
        - containerPort: 5555
          name: zeromq
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /healthz/ready
            port: http
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 86400
          httpGet:
            path: /healthz/startup
            port: http
          periodSeconds: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /var/lib/quorate
          name: data
        - mountPath: /etc/quorate
          name: config
          readOnly: true
        - mountPath: /etc/quorate-peer-tls
          name: peer-tls
          readOnly: true
        - mountPath: /etc/quorate-tls
          name: tls
          readOnly: true
        - mountPath: /etc/quorate-definitions
          name: definitions
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate
      terminationGracePeriodSeconds: 300
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: node
            app.kubernetes.io/instance: mq
            app.kubernetes.io/name: quorate
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: node
            app.kubernetes.io/instance: mq
            app.kubernetes.io/name: quorate
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-quorate-config
        name: config
      - name: peer-tls
        secret:
          items:
          - key: ca.crt
            path: ca.crt
          - key: tls.crt
            path: tls.crt
          - key: tls.key
            path: tls.key
          secretName: mq-quorate-peer-tls
      - name: tls
        secret:
          items:
          - key: ca.crt
            path: ca.crt
          - key: tls.crt
            path: tls.crt
          - key: tls.key
            path: tls.key
          secretName: mq-quorate-tls
      - name: definitions
        secret:
          secretName: mq-quorate-import
  updateStrategy:
    type: RollingUpdate
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
      storageClassName: fast
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-scale-down-367e9a02
  namespace: messaging
spec:
  activeDeadlineSeconds: 660
  backoffLimit: 4
  template:
    metadata:
      annotations:
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
        sidecar.istio.io/inject: "false"
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - scale-down
        - --to
        - "5"
        - --name-prefix
        - mq-quorate-
        - --within
        - 10min
        env:
        - name: QUORATE_CTL_NODE
          value: http://mq-quorate.messaging.svc:15672
        - name: QUORATE_CTL_PASSWORD
          valueFrom:
            secretKeyRef:
              key: password
              name: mq-quorate-admin
              optional: true
        - name: QUORATE_CTL_USER
          valueFrom:
            secretKeyRef:
              key: username
              name: mq-quorate-admin
              optional: true
        - name: QUORATE_SCALE_DOWN_STATEFUL_SET
          value: mq-quorate
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        name: quorate
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate-sync
  ttlSecondsAfterFinished: 600
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate-secrets-db2868d0
  namespace: messaging
spec:
  activeDeadlineSeconds: 1800
  backoffLimit: 4
  template:
    metadata:
      annotations:
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
        sidecar.istio.io/inject: "false"
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - create-secrets
        - --common-name
        - mq-quorate
        - --token
        - "{\"apiVersion\":\"v1\",\"data\":{\"token\":\"\"},\"kind\":\"Secret\",\"metadata\":{\"annotations\":{\"argocd.argoproj.io/compare-options\":\"IgnoreExtraneous\",\"argocd.argoproj.io/sync-options\":\"Prune=false,Delete=false\",\"kustomize.toolkit.fluxcd.io/prune\":\"disabled\"},\"labels\":{\"app.kubernetes.io/instance\":\"mq\",\"app.kubernetes.io/managed-by\":\"Helm\",\"app.kubernetes.io/name\":\"quorate\",\"app.kubernetes.io/version\":\"0.6.0\",\"helm.sh/chart\":\"quorate-0.6.0\",\"team\":\"shop\"},\"name\":\"mq-quorate-metrics\",\"namespace\":\"messaging\"}}"
        - --certificate
        - "{\"apiVersion\":\"v1\",\"data\":{\"ca.crt\":\"\",\"ca.key\":\"\",\"tls.crt\":\"\",\"tls.key\":\"\"},\"kind\":\"Secret\",\"metadata\":{\"annotations\":{\"argocd.argoproj.io/compare-options\":\"IgnoreExtraneous\",\"argocd.argoproj.io/sync-options\":\"Prune=false,Delete=false\",\"kustomize.toolkit.fluxcd.io/prune\":\"disabled\",\"quorate/names\":\"*.mq-quorate-nodes.messaging.svc\"},\"labels\":{\"app.kubernetes.io/instance\":\"mq\",\"app.kubernetes.io/managed-by\":\"Helm\",\"app.kubernetes.io/name\":\"quorate\",\"app.kubernetes.io/version\":\"0.6.0\",\"helm.sh/chart\":\"quorate-0.6.0\",\"team\":\"shop\"},\"name\":\"mq-quorate-peer-tls\",\"namespace\":\"messaging\"},\"type\":\"kubernetes.io/tls\"}"
        - --certificate
        - "{\"apiVersion\":\"v1\",\"data\":{\"ca.crt\":\"\",\"ca.key\":\"\",\"tls.crt\":\"\",\"tls.key\":\"\"},\"kind\":\"Secret\",\"metadata\":{\"annotations\":{\"argocd.argoproj.io/compare-options\":\"IgnoreExtraneous\",\"argocd.argoproj.io/sync-options\":\"Prune=false,Delete=false\",\"kustomize.toolkit.fluxcd.io/prune\":\"disabled\",\"quorate/names\":\"localhost,mq-quorate,mq-quorate.messaging,mq-quorate.messaging.svc,mq-quorate.messaging.svc.cluster.local,*.mq-quorate-nodes,*.mq-quorate-nodes.messaging,*.mq-quorate-nodes.messaging.svc,*.mq-quorate-nodes.messaging.svc.cluster.local,mq.example.org,192.0.2.7\"},\"labels\":{\"app.kubernetes.io/instance\":\"mq\",\"app.kubernetes.io/managed-by\":\"Helm\",\"app.kubernetes.io/name\":\"quorate\",\"app.kubernetes.io/version\":\"0.6.0\",\"helm.sh/chart\":\"quorate-0.6.0\",\"team\":\"shop\"},\"name\":\"mq-quorate-tls\",\"namespace\":\"messaging\"},\"type\":\"kubernetes.io/tls\"}"
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        name: quorate
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate-sync
  ttlSecondsAfterFinished: 600
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 82800
      backoffLimit: 2
      template:
        metadata:
          annotations:
            linkerd.io/inject: disabled
          labels:
            app.kubernetes.io/instance: mq
            app.kubernetes.io/name: quorate
            sidecar.istio.io/inject: "false"
        spec:
          automountServiceAccountToken: false
          containers:
          - args:
            - ctl
            - backup
            - create
            - /backups
            - --keep
            - "7"
            - --rate
            - 20MiB
            env:
            - name: QUORATE_CTL_NODE
              value: http://mq-quorate.messaging.svc:15672
            - name: QUORATE_CTL_PASSWORD
              valueFrom:
                secretKeyRef:
                  key: password
                  name: mq-quorate-admin
            - name: QUORATE_CTL_USER
              valueFrom:
                secretKeyRef:
                  key: username
                  name: mq-quorate-admin
            image: quorate:0.6.0
            imagePullPolicy: IfNotPresent
            name: quorate
            resources:
              limits:
                memory: 256Mi
              requests:
                cpu: 50m
                memory: 64Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            volumeMounts:
            - mountPath: /backups
              name: backups
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          volumes:
          - name: backups
            persistentVolumeClaim:
              claimName: backups
  schedule: "@daily"
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  rules:
  - host: mq.example.org
    http:
      paths:
      - backend:
          service:
            name: mq-quorate-management
            port:
              name: http
        path: /
        pathType: Prefix
  tls:
  - hosts:
    - mq.example.org
    secretName: mq-ingress-tls
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  jobLabel: app.kubernetes.io/name
  podMetricsEndpoints:
  - authorization:
      credentials:
        key: token
        name: mq-quorate-metrics
    interval: 30s
    path: /metrics
    port: prometheus
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  groups:
  - name: quorate
    rules:
    - alert: QuorateDown
      annotations:
        summary: "{{ $labels.pod }} does not respond. Check its log, including that of its previous run."
      expr: up{namespace="messaging",pod=~"mq-quorate-[0-9]+"} == 0
      for: 1m
      labels:
        severity: warning
    - alert: QuorateNodeMissing
      annotations:
        summary: "{{ $labels.pod }} cannot reach {{ $labels.node }}. Check that the node is running, then check the network."
      expr: quorate_replication_node_up{namespace="messaging",pod=~"mq-quorate-[0-9]+"} == 0
      for: 5m
      labels:
        severity: warning
    - alert: QuorateMajorityLost
      annotations:
        summary: >-
          Queues refuse requests. Start the missing nodes, which quorate ctl cluster
          status lists.
      expr: >-
        quorate_replication_groups_without_majority{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 15s
      labels:
        severity: critical
    - alert: QuorateReplicaFailed
      annotations:
        summary: >-
          Replicas on {{ $labels.pod }} have failed. Check its log and restart it; its
          data is kept.
      expr: >-
        quorate_replication_groups_failed{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      labels:
        severity: critical
    - alert: QuorateReplicaStuck
      annotations:
        summary: >-
          Replicas on {{ $labels.pod }} are behind and make no progress. Check its log,
          disk and network, and do not stop another node.
      expr: >-
        quorate_replication_groups_stuck{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 1m
      labels:
        severity: critical
    - alert: QuoratePublishersBlocked
      annotations:
        summary: "{{ $labels.pod }} is low on {{ $labels.resource }}, and publishers are blocked on all nodes. Consume or purge messages, or add capacity."
      expr: quorate_alarm{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 1m
      labels:
        severity: critical
    - alert: QuorateMemoryFills
      annotations:
        summary: "{{ $labels.pod }} is close to its memory high watermark. Publishers will be blocked on all nodes soon."
      expr: >-
        quorate_memory_used_bytes{namespace="messaging",pod=~"mq-quorate-[0-9]+"} /
        quorate_memory_limit_bytes > 0.9
      for: 5m
      labels:
        severity: warning
    - alert: QuorateDiskFills
      annotations:
        summary: >-
          The disk of {{ $labels.pod }} is nearly full. Publishers will be blocked on all
          nodes soon. Consume or purge messages, or enlarge the disk.
      expr: >-
        quorate_storage_disk_free_bytes{namespace="messaging",pod=~"mq-quorate-[0-9]+"}
        - quorate_storage_disk_needed_bytes - quorate_disk_free_limit_bytes < 1e9
      for: 1m
      labels:
        severity: critical
    - alert: QuorateDiskSlow
      annotations:
        summary: >-
          Syncs on {{ $labels.pod }} are slow, which delays confirms. Check what else
          uses the disk.
      expr: >-
        histogram_quantile(0.99,
        rate(quorate_storage_sync_seconds_bucket{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[5m])) > 0.1
      for: 5m
      labels:
        severity: warning
    - alert: QuorateMessagesLost
      annotations:
        summary: "{{ $labels.pod }} has messages that no replica can read. Start any missing node; quorate ctl disks status lists the queues."
      expr: >-
        quorate_replication_lost_messages{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 1m
      labels:
        severity: critical
    - alert: QuorateDiskDamaged
      annotations:
        summary: "{{ $labels.pod }} found damaged messages on its disk, and repairs them from other replicas. Check quorate ctl disks status and the disk."
      expr: >-
        increase(quorate_replication_damaged_entries_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[1h]) > 0 or (quorate_replication_damaged_entries_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0 unless quorate_replication_damaged_entries_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"} offset 1h) or quorate_replication_unrepaired_entries{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      labels:
        severity: warning
    - alert: QuorateStoreSetAside
      annotations:
        summary: "{{ $labels.pod }} has set a damaged store aside. Check its disk, and delete the store.damaged-N folder once no messages are reported lost."
      expr: >-
        quorate_storage_stores_set_aside{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      labels:
        severity: warning
    - alert: QuorateScrubOverdue
      annotations:
        summary: "{{ $labels.pod }} has not finished a scrub for two weeks. Run quorate ctl disks scrub, and check storage.scrub_interval_hours and storage.scrub_mb_per_second."
      expr: >-
        time() -
        quorate_replication_scrub_finished_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 14 * 86400 or
        (quorate_uptime_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 14 * 86400 unless
        quorate_replication_scrub_finished_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"})
      labels:
        severity: warning
    - alert: QuorateBacklogGrows
      annotations:
        summary: >-
          Queues on {{ $labels.pod }} have {{ humanize $value }} ready messages, and the
          backlog is growing. Check their consumers.
      expr: >-
        quorate_messages_ready{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 100000
        and
        delta(quorate_messages_ready{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[30m]) > 0
      for: 30m
      labels:
        severity: warning
    - alert: QuorateQueueStuck
      annotations:
        summary: >-
          A queue on {{ $labels.pod }} has consumers, but its oldest message has waited
          for over an hour.
      expr: >-
        quorate_oldest_message_age_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 3600
      for: 5m
      labels:
        severity: warning
    - alert: QuorateMessagesParked
      annotations:
        summary: >-
          Queues on {{ $labels.pod }} have parked messages. quorate ctl status lists the
          queues.
      expr: quorate_messages_parked{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 10m
      labels:
        severity: warning
    - alert: QuorateClockOff
      annotations:
        summary: The clock of {{ $labels.pod }} is more than a second off. Check NTP on its host.
      expr: >-
        quorate_replication_clock_off_ms{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0
      for: 1m
      labels:
        severity: warning
    - alert: QuorateCertificateExpires
      annotations:
        summary: A certificate of {{ $labels.pod }} expires within two weeks. Replace it.
      expr: >-
        quorate_certificate_expires_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} - time() < 14 * 86400
      labels:
        severity: critical
    - alert: QuorateDeadLettersLost
      annotations:
        summary: >-
          Dead-lettered messages were unroutable and were dropped. Check the bindings of
          the dead letter exchanges.
      expr: >-
        increase(quorate_dead_letters_dropped_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[10m]) > 0
      labels:
        severity: warning
    - alert: QuoratePublishesRefused
      annotations:
        summary: >-
          Publishers get basic.nack. Check for full queues that reject publishes, and for
          a lost majority.
      expr: >-
        rate(quorate_messages_refused_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[5m]) > 0
      for: 5m
      labels:
        severity: warning
    - alert: QuorateConnectionsMany
      annotations:
        summary: "{{ $labels.pod }} is close to its connection limit. New connections will be rejected at the limit."
      expr: >-
        quorate_connections{namespace="messaging",pod=~"mq-quorate-[0-9]+"} /
        quorate_connections_max > 0.9
      for: 5m
      labels:
        severity: warning
    - alert: QuorateClientsTurnedAway
      annotations:
        summary: "{{ $labels.pod }} has rejected clients at its connection limit. Add nodes, or raise its open file limit or listen.connections_max."
      expr: >-
        increase(quorate_amqp_connections_turned_away_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[10m]) > 0
      labels:
        severity: warning
    - alert: QuorateQuotaFills
      annotations:
        summary: "{{ $labels.vhost }}{{ $labels.user }} uses {{ humanizePercentage $value }} of its quota {{ $labels.limit }}. Check quorate ctl limits usage."
      expr: >-
        max without (instance, pod)
        (quorate_limit_usage{namespace="messaging",pod=~"mq-quorate-[0-9]+",limit!~"max-(connections|channels|queues)"} /
        (quorate_limit_value != 0)) > 0.8
      for: 5m
      labels:
        severity: warning
    - alert: QuorateClientsEvicted
      annotations:
        summary: "{{ $labels.pod }} was low on memory and has disconnected the clients that held the most. Its log names them."
      expr: >-
        increase(quorate_connections_evicted_total{namespace="messaging",pod=~"mq-quorate-[0-9]+"}[10m]) > 0
      labels:
        severity: warning
    - alert: QuorateTransactionUnfinished
      annotations:
        summary: "{{ $labels.pod }} has a transaction that is unfinished after five minutes. Check quorate ctl cluster status for a Raft group without a majority."
      expr: >-
        quorate_replication_unfinished_transaction_age_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 300
      labels:
        severity: warning
    - alert: QuorateLinkFailed
      annotations:
        summary: >-
          A shovel or federation link has failed and forwards no messages. quorate ctl
          links list shows the reason.
      expr: >-
        sum without (instance, pod)
        (quorate_links_failed{namespace="messaging",pod=~"mq-quorate-[0-9]+"}) > 0
      for: 5m
      labels:
        severity: warning
    - alert: QuorateBackupOverdue
      annotations:
        summary: >-
          The last complete backup is {{ humanizeDuration $value }} old. Check the job
          that runs quorate ctl backup create.
      expr: >-
        time() - max without (instance, pod)
        (quorate_backup_last_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"}) > 180 * 3600
      for: 5m
      labels:
        severity: warning
    - alert: QuorateRoundOverdue
      annotations:
        summary: >-
          The standby's last round is {{ humanizeDuration $value }} old. Check the log of
          quorate ctl backup follow.
      expr: >-
        time() - max without (instance, pod)
        (quorate_backup_round_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"} > 0) > 180
      for: 2m
      labels:
        severity: warning
    - alert: QuorateBackupMissing
      annotations:
        summary: No backup has been completed. Check the pods of the CronJob mq-quorate.
      expr: >-
        absent(quorate_backup_last_timestamp_seconds{namespace="messaging",pod=~"mq-quorate-[0-9]+"})
      for: 180h
      labels:
        severity: warning
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    team: shop
  name: mq-quorate
  namespace: messaging
spec:
  endpoints:
  - authorization:
      credentials:
        key: token
        name: mq-quorate-metrics
    interval: 30s
    path: /metrics
    port: prometheus
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/component: nodes
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
---
apiVersion: v1
kind: Pod
metadata:
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    linkerd.io/inject: disabled
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
    sidecar.istio.io/inject: "false"
    team: shop
  name: mq-quorate-test
  namespace: messaging
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - helm-test
    env:
    - name: QUORATE_CTL_NODE
      value: http://mq-quorate.messaging.svc:15672
    - name: QUORATE_CTL_PASSWORD
      valueFrom:
        secretKeyRef:
          key: password
          name: mq-quorate-admin
    - name: QUORATE_CTL_USER
      valueFrom:
        secretKeyRef:
          key: username
          name: mq-quorate-admin
    - name: QUORATE_TEST_AMQP
      value: amqp://mq-quorate.messaging.svc:5672
    image: quorate:0.6.0
    imagePullPolicy: IfNotPresent
    name: quorate
    resources:
      limits:
        memory: 256Mi
      requests:
        cpu: 50m
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
  enableServiceLinks: false
  restartPolicy: Never
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
