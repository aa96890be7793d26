- name: List the users
  ansible.builtin.command: quorate ctl users list --format json
  register: quorate_listed
  changed_when: false

- name: Forget the last import if a user is missing
  ansible.builtin.file:
    path: /etc/quorate/imported.json
    state: absent
  when: >-
    (quorate_users | map(attribute='name') | list + [quorate_admin_user])
    is not subset(quorate_listed.stdout | from_json | map(attribute='name') | list)

# Ansible validates only a file that has changed, and keeps it only if that succeeds. So a failed import is repeated.
- name: Import the definitions
  ansible.builtin.template:
    src: definitions.json.j2
    dest: /etc/quorate/imported.json
    mode: "0600"
    validate: quorate ctl definitions import %s
  diff: false

- name: Delete the user guest
  ansible.builtin.command: quorate ctl users delete guest
  changed_when: true
  when:
    - "'guest' in quorate_listed.stdout | from_json | map(attribute='name')"
    - "'guest' not in quorate_users | map(attribute='name') | list + [quorate_admin_user]"
