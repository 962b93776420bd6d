# With only some of the hosts, a new one could create a second fleet.
- name: Check the variables, and that the play includes every server
  ansible.builtin.assert:
    that:
      - muster_package | length > 0
      - muster_hosts | sort == ansible_play_batch | sort
    fail_msg: Set muster_package, and run the role on all of muster_hosts at once, without --limit or serial.
    quiet: true

# The default kind differs from that of the packaged file, so a running server would lose its key.
- name: Check that the settings name the source of the seal key
  ansible.builtin.assert:
    that: muster_settings | length == 0 or '[seal]' in muster_settings
    fail_msg: Add a [seal] section to muster_settings. The packaged one has kind = "credential".
    quiet: true

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ muster_package }}"
    dest: /var/cache/muster.deb
    mode: "0644"

- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/muster.deb
  register: muster_installed

- name: Write the settings
  ansible.builtin.copy:
    content: "{{ muster_settings }}"
    dest: /etc/muster/server.toml
    mode: "0644"
    validate: muster server run --config %s --print-config
  when: muster_settings | length > 0
  register: muster_configured

- name: Remove the systemd credential from the unit if the seal key has another source
  when: muster_settings | length > 0 and muster_settings is not search('(?m)^ *kind *= *.credential')
  block:
    - name: Create the drop-in directory
      ansible.builtin.file:
        path: /etc/systemd/system/muster.service.d
        state: directory
        mode: "0755"

    - name: Write the drop-in
      ansible.builtin.copy:
        content: "[Service]\nLoadCredentialEncrypted=\n"
        dest: /etc/systemd/system/muster.service.d/seal.conf
        mode: "0644"
      register: muster_drop_in

    - name: Reload systemd
      ansible.builtin.systemd_service:
        daemon_reload: true
      when: muster_drop_in is changed

# `muster server init` enables the unit, and only for a server that belongs to a fleet.
- name: Find the servers that are set up
  ansible.builtin.command: systemctl is-enabled muster
  register: muster_enabled
  changed_when: false
  failed_when: false
  check_mode: false

- name: Select the server that admits the others
  vars:
    members: "{{ muster_hosts | map('extract', hostvars) | selectattr('muster_enabled.rc', 'eq', 0) | map(attribute='inventory_hostname') }}"
  ansible.builtin.set_fact:
    muster_first: "{{ (members + muster_hosts) | first }}"

- name: Start the servers that are set up
  ansible.builtin.systemd_service:
    name: muster
    state: started
  when: muster_enabled.rc == 0
  register: muster_started

- name: Create the fleet
  ansible.builtin.command: muster server init
  when: muster_enabled.rc != 0 and inventory_hostname == muster_first
  changed_when: true

- name: Join the fleet
  ansible.builtin.include_tasks: join.yml
  when: muster_enabled.rc != 0 and inventory_hostname != muster_first and not ansible_check_mode

- name: Wait until all servers vote
  ansible.builtin.command: "muster wait fleet --for voters={{ muster_hosts | length }} --timeout {{ muster_timeout }}"
  when: inventory_hostname == muster_first
  changed_when: false

# A new voter writes root's credentials shortly after its promotion.
- name: Wait until the command line works on every server
  ansible.builtin.command: muster get servers
  register: muster_listed
  until: muster_listed is succeeded
  retries: 30
  delay: 1
  changed_when: false

# Each restart is preceded by a check, so that a server that does not come back stops the others' restarts.
- name: Restart the changed servers, one at a time
  vars:
    wait: "muster wait fleet --for voters={{ muster_hosts | length }} --timeout {{ muster_timeout }}"
  ansible.builtin.shell: "{{ wait }} && timeout {{ muster_timeout }} systemctl restart muster && {{ wait }}"
  throttle: 1
  when: muster_enabled.rc == 0 and muster_started is not changed and (muster_installed is changed or muster_configured is changed)
  changed_when: true
