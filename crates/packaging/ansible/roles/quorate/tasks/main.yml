- name: Run the cluster
  # After a failure on one node, no other node may be restarted.
  any_errors_fatal: true
  block:
    - name: Check the variables
      ansible.builtin.assert:
        that:
          - groups[quorate_group] | length >= 3
          - inventory_hostname in groups[quorate_group]
          - quorate_package is defined
          - quorate_admin_password is defined
        quiet: true

    - name: Find or generate the cluster secret
      ansible.builtin.import_tasks: secret.yml
      when: quorate_uses_secret and quorate_cluster_secret is undefined

    - name: Find the running nodes
      ansible.builtin.command: systemctl is-active quorate
      register: quorate_service
      changed_when: false
      failed_when: false

    # Together, because a new cluster needs all its nodes, and a stopped one needs a majority.
    - name: Set up the nodes that do not run
      ansible.builtin.include_tasks: node.yml
      when: quorate_service.rc != 0

    - name: Update the running nodes, one at a time
      ansible.builtin.include_tasks: node.yml
      loop: "{{ ansible_play_batch }}"
      loop_control:
        loop_var: quorate_host
      when: quorate_service.rc == 0 and quorate_host == inventory_hostname

    - name: Create the users, virtual hosts and policies
      ansible.builtin.import_tasks: definitions.yml
      delegate_to: "{{ groups[quorate_group] | first }}"
      run_once: true
