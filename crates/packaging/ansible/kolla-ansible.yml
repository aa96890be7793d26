# Variables for both kolla-ansible and the role. Copy this file to /etc/kolla/globals.d/quorate.yml, and see
# docs/how-to/install-with-ansible.md.

# For kolla-ansible. Its containers trust the CAs in /etc/kolla/certificates/ca.
enable_rabbitmq: false
om_rpc_group: quorate
om_notify_group: quorate
om_rpc_port: 5671
om_notify_port: 5671
om_enable_rabbitmq_tls: true
kolla_copy_ca_into_containers: true
rabbitmq_user: openstack

# For the role. All services share one user, whose password is in kolla-ansible's passwords.yml. Each named cell of
# Nova has a virtual host, which kolla-ansible creates only in its own RabbitMQ.
quorate_nova_cells: []
quorate_users:
  - name: "{{ rabbitmq_user }}"
    password: "{{ rabbitmq_password }}"
    vhosts: "{{ ['/'] + quorate_nova_cells | map('regex_replace', '^', 'nova_') | list }}"
quorate_policies:
  # kolla-ansible makes fanout topics streams, which keep messages after they are read.
  - name: fanout
    pattern: _fanout$
    apply-to: streams
    definition:
      max-age: 30m
