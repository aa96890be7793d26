# Installs, configures or upgrades a cluster. See docs/how-to/install-with-ansible.md.
- name: Run Quorate
  hosts: quorate
  become: true
  gather_facts: false
  roles:
    - quorate
