- name: Read the cluster secret
  ansible.builtin.slurp:
    src: "{{ quorate_secret_file }}"
  register: quorate_stored
  failed_when: false
  no_log: true

- name: Choose the cluster secret
  run_once: true
  vars:
    quorate_found: >-
      {{ ansible_play_batch | map('extract', hostvars, 'quorate_stored') | selectattr('content', 'defined')
         | map(attribute='content') | list }}
  block:
    - name: Check that no skipped host may have the secret
      ansible.builtin.assert:
        that: quorate_found | length > 0 or groups[quorate_group] is subset(ansible_play_batch)
        fail_msg: None of these hosts has the cluster secret. Run the role on all hosts, or set quorate_cluster_secret.
        quiet: true

    - name: Take the secret of a host, or generate one
      ansible.builtin.set_fact:
        quorate_chosen_secret: >-
          {{ quorate_found | first | b64decode if quorate_found
             else lookup('ansible.builtin.password', '/dev/null', length=43, chars=['ascii_letters', 'digits']) }}
      no_log: true
