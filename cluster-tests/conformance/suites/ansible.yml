# The modules of community.rabbitmq against one node on the standard ports. The play runs twice. No task may fail, and in
# the second run only those whose names end with "(repeats)" may report a change.
- name: Manage a broker
  hosts: localhost
  connection: local
  gather_facts: false
  ignore_errors: true
  collections: [community.rabbitmq]
  vars:
    operator: &operator { login_user: operator, login_password: secret, login_host: 127.0.0.1, vhost: shop }
    everything: &everything { vhost: shop, configure_priv: ".*", write_priv: ".*", read_priv: ".*" }
  tasks:
    - name: plugins that are built in are enabled
      rabbitmq_plugin: { names: "rabbitmq_management,rabbitmq_prometheus,rabbitmq_stream", new_only: true }
    - name: a feature flag is enabled
      rabbitmq_feature_flag: { name: quorum_queue, node: rabbit@node1 }

    - name: a virtual host is created
      rabbitmq_vhost: { name: shop }
    - name: a virtual host is traced
      rabbitmq_vhost: { name: watched, tracing: true, node: rabbit@localhost }
    - name: a virtual host gets limits
      rabbitmq_vhost_limits: { vhost: shop, max_connections: 50, max_queues: 100 }

    - name: an administrator is created
      rabbitmq_user: { <<: *everything, user: operator, password: secret, tags: administrator }
    - name: a user's password is kept up to date
      rabbitmq_user: { <<: *everything, user: billing, password: one, tags: "monitoring,management", update_password: always }
    - name: a user gets topic permissions
      rabbitmq_user:
        user: sensor
        password: two
        permissions: [*everything]
        topic_permissions: [{ vhost: shop, exchange: amq.topic, write_priv: "^readings", read_priv: ".*" }]
    - name: a user is deleted
      rabbitmq_user: { user: guest, state: absent }
    - name: a user gets limits
      rabbitmq_user_limits: { user: billing, max_connections: 10, max_channels: 20 }

    - name: a policy is set
      rabbitmq_policy:
        name: bounded
        vhost: shop
        pattern: '^(?!amq\.)'
        apply_to: queues
        priority: 2
        tags: { max-length: 1000, message-ttl: 30000 }
    - name: a policy is absent
      rabbitmq_policy: { name: mirrored, vhost: shop, state: absent }
    - name: a parameter is set
      rabbitmq_parameter: { component: federation-upstream, name: east, vhost: shop, value: '{"uri":"amqp://"}' }
    - name: a global parameter is set
      rabbitmq_global_parameter: { name: region, value: "{{ 'north' | to_json }}" }

    - name: an exchange is declared
      rabbitmq_exchange: { <<: *operator, name: events, type: topic }
    - name: a queue is declared
      rabbitmq_queue: { <<: *operator, name: mail, message_ttl: 5000, max_priority: 3, dead_letter_exchange: events }
    - name: a quorum queue is declared
      rabbitmq_queue: { <<: *operator, name: orders, arguments: { x-queue-type: quorum } }
    - name: a queue is bound
      rabbitmq_binding: { <<: *operator, name: events, destination: orders, destination_type: queue, routing_key: "order.*" }
    - name: a message is published (repeats)
      rabbitmq_publish: { url: "amqp://operator:secret@127.0.0.1:5672/shop", queue: inbox, durable: true, body: hello }

    - name: the node may stop (repeats)
      rabbitmq_upgrade: { action: await_online_quorum_plus_one }
    - name: the node is drained (repeats)
      rabbitmq_upgrade: { action: drain, node: rabbit@node1 }
    - name: the drained node is revived (repeats)
      rabbitmq_upgrade: { action: revive }
      register: revival
      failed_when: revival is failed or revival is not changed
    - name: leaders are rebalanced (repeats)
      rabbitmq_upgrade: { action: post_upgrade }
