# Runs the role, and writes the files that connect openstack-helm's charts to the cluster.
# See docs/how-to/install-with-ansible.md.
- name: Run Quorate
  ansible.builtin.import_playbook: site.yml

- name: Write the files for openstack-helm
  hosts: quorate[0]
  gather_facts: false
  vars:
    directory: "{{ quorate_helm_directory | default(inventory_dir ~ '/openstack-helm') }}"
    charts: "{{ quorate_helm_charts | default(['cinder', 'glance', 'heat', 'keystone', 'neutron', 'nova']) }}"
  tasks:
    - name: Write on the control machine
      delegate_to: localhost
      become: false
      block:
        - name: Create the directory
          ansible.builtin.file:
            path: "{{ directory }}"
            state: directory
            mode: "0700"

        - name: Write the values and the Service
          ansible.builtin.template:
            src: "{{ item }}.j2"
            dest: "{{ directory }}/{{ item }}"
            mode: "0600"
          loop:
            - values.yaml
            - service.yaml
          diff: false
