# The path of the server's deb on the control node. Required.
muster_package: ""
# The content of /etc/muster/server.toml. If empty, the file is left alone.
muster_settings: ""
# The hosts of all servers. The first one creates the fleet.
muster_hosts: "{{ groups['muster_servers'] }}"
# How long to wait until all servers vote.
muster_timeout: 5m
