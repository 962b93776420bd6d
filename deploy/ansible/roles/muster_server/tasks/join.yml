- name: Create the seal key
  ansible.builtin.command: muster server init --no-start
  changed_when: true

- name: Read the fleet's address and pin
  ansible.builtin.command: muster status -o json
  delegate_to: "{{ muster_first }}"
  register: muster_status
  changed_when: false
  # 9 means that the fleet is available but needs attention.
  failed_when: muster_status.rc not in [0, 9]

- name: Create a server token
  ansible.builtin.command: muster server token create --quiet --ttl 10m
  delegate_to: "{{ muster_first }}"
  register: muster_token
  changed_when: true
  no_log: true

- name: Join as a voter
  vars:
    fleet: "{{ muster_status.stdout | from_json }}"
    join: "{{ ['muster-on-disk', 'server', 'join', '--if-new', '-o', 'json', '--ca', fleet.rootPin] + fleet.enrolmentUrls }}"
    request: "{{ muster_request.stdout | from_json }}"
  block:
    - name: Request to join
      ansible.builtin.command:
        argv: "{{ join + ['--no-wait', '--token-file', '-', '--timeout', muster_timeout] }}"
        stdin: "{{ muster_token.stdout }}"
      register: muster_request
      changed_when: true
      failed_when: false
      no_log: true

    - name: Check the request
      ansible.builtin.fail:
        msg: "{{ muster_request.stderr }}"
      when: muster_request.rc != 0

    # The fingerprint has arrived over SSH from the host itself.
    - name: Approve the server
      ansible.builtin.command: muster server approve {{ request.server | quote }} --fingerprint {{ request.keyFingerprint | quote }} --voter
      delegate_to: "{{ muster_first }}"
      when: request.state != 'Unchanged'
      changed_when: true

    - name: Complete the join
      ansible.builtin.command:
        argv: "{{ join + ['--timeout', muster_timeout] }}"
      changed_when: true

- name: Start the server
  ansible.builtin.command: muster server init
  changed_when: true
