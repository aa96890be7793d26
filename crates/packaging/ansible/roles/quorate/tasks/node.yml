- name: Copy the package
  ansible.builtin.copy:
    src: "{{ quorate_package }}"
    dest: /var/cache/quorate.deb
    mode: "0644"

# The service's own wait gives up after a minute, and then stops the node anyway.
- name: Wait until the cluster has a majority without this node
  ansible.builtin.command: rabbitmq-upgrade await_online_quorum_plus_one --timeout {{ quorate_timeout_seconds }}
  changed_when: false
  when: quorate_service.rc == 0

# An upgrade restarts a running node.
- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/quorate.deb

# A running node would keep its old key, and fail only at its next start.
- name: Check that the key belongs to the certificate
  ansible.builtin.shell:
    cmd: key=$(openssl pkey -pubout -in "$FILES.key") && test "$key" = "$(openssl x509 -noout -pubkey -in "$FILES.pem")"
  environment:
    FILES: "{{ quorate_certificates }}/{{ inventory_hostname }}"
  delegate_to: localhost
  become: false
  changed_when: false
  check_mode: false
  when: quorate_certificates is defined

# A running node reloads these without a restart.
- name: Install the certificates and the key
  ansible.builtin.copy:
    src: "{{ quorate_certificates }}/{{ item }}"
    dest: /etc/quorate/
    group: quorate
    mode: "{{ '0640' if item.endswith('.key') else '0644' }}"
  loop:
    - ca.pem
    - "{{ inventory_hostname }}.pem"
    - "{{ inventory_hostname }}.key"
  diff: false
  when: quorate_certificates is defined

# A running node reloads this too. Only the variable quorate_cluster_secret replaces a secret that a host has.
- name: Install the cluster secret
  ansible.builtin.copy:
    content: "{{ quorate_cluster_secret | default(quorate_chosen_secret) | string | trim }}\n"
    dest: "{{ quorate_secret_file }}"
    force: "{{ quorate_cluster_secret is defined }}"
    group: quorate
    mode: "0640"
  no_log: true
  diff: false
  when: quorate_uses_secret

- name: Write the configuration
  ansible.builtin.template:
    src: quorate.toml.j2
    dest: /etc/quorate/quorate.toml
    group: quorate
    mode: "0640"
  register: quorate_configuration

# After five failed starts in ten seconds, systemd refuses the next. This command fails for a service that never ran.
- name: Forget failed starts
  ansible.builtin.command: systemctl reset-failed quorate
  changed_when: false
  failed_when: false
  when: quorate_service.rc != 0

- name: Start or restart the node
  ansible.builtin.systemd:
    name: quorate
    enabled: true
    state: "{{ 'restarted' if quorate_configuration is changed else 'started' }}"

- name: Wait until the node is ready
  ansible.builtin.command: quorate healthcheck
  register: quorate_health
  until: quorate_health.rc == 0
  retries: "{{ quorate_timeout_seconds }}"
  delay: 1
  changed_when: false
