- name: Install the Muster servers
  hosts: muster_servers
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles: [muster_server]
