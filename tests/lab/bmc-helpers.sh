# shellcheck shell=bash
# Sourced after lab.sh by the tests that give machines BMCs. Requires `tests/prepare.sh bmc`.
#
# One sushy-tools emulator at 192.0.2.1:8443 has a system for each machine. For each change of a system's power, it runs the program
# $WORK/bmc/NAME with `on` or `off` and the boot device (Pxe or Hdd). The BMC reports Off only after that program has ended.
BMC_PYTHON=${BMC_PYTHON:-$TOP/target/sushy/bin}

# Adds a system that is off, unless POWER_STATE is On, and its row to $WORK/bmcs.csv. Standard input is the body of its program, a shell script.
# After a power-on, the body runs only once $WORK/slow-boot does not exist.
add_bmc() { # NAME UUID
  mkdir -p "$WORK/bmc"
  cat >"$WORK/bmc/$1" <<END
#!/bin/bash
while [ "\$1" = on ] && [ -e $WORK/slow-boot ]; do sleep 0.5; done
$(cat)
END
  chmod +x "$WORK/bmc/$1"
  echo "{'uuid': '$2', 'name': '$1', 'power_state': '${POWER_STATE:-Off}', 'external_notifier': True, 'nics': []}," >>"$WORK/bmc/systems"
  [ -e "$WORK/bmcs.csv" ] || echo name,bmc >"$WORK/bmcs.csv"
  echo "$1,https://192.0.2.1:8443/redfish/v1/Systems/$2" >>"$WORK/bmcs.csv"
}

# Makes the agent of a lab machine report a UUID.
set_uuid() { # NAME UUID
  node exec "$1" sh -c "mkdir /etc/lab-dmi && echo $2 >/etc/lab-dmi/product_uuid"
  agent_arguments "$1" run --dmi-dir /etc/lab-dmi
}

# Gives a running lab machine a UUID, a BMC and an agent without a token, and powers it off.
add_container_bmc() { # NAME UUID
  set_uuid "$@"
  printf 'server = ["%s"]\nca_hash = "%s"\n' "$SERVER_ADDRESS:9443" "$(root_pin)" | node exec "$1" install -D -m 644 /dev/stdin /etc/muster/agent.toml
  node exec "$1" sh -c 'systemctl enable --quiet muster-agent && sync -f /'
  node off "$1"
  add_bmc "$1" "$2" <<<"exec $HERE/node.sh \"\$1\" $1"
}

# Lets the servers reach the BMCs.
allow_bmcs() {
  local server
  for server in /run/muster-lab/s[1-3]; do
    printf '[bmc]\nnetworks = ["192.0.2.1/32"]\n' | node exec "${server##*/}" sh -c 'cat >>/etc/muster/server.toml && systemctl restart muster'
  done
}

# Starts the BMCs, lets the servers reach them, and binds them. The cluster file must list their machines.
start_bmcs() {
  local directory=$WORK/bmc
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bmc -addext subjectAltName=DNS:bmc -keyout "$directory/key" -out "$directory/crt" 2>/dev/null
  openssl rand -hex 16 | tee -a "$WORK/tokens.txt" >"$directory/password"
  "$BMC_PYTHON/python" -c 'import bcrypt, sys; print("muster:" + bcrypt.hashpw(sys.stdin.buffer.read().strip(), bcrypt.gensalt(4)).decode())' \
    <"$directory/password" >"$directory/users"
  cat >"$directory/settings" <<END
SUSHY_EMULATOR_AUTH_FILE = '$directory/users'
SUSHY_EMULATOR_STATE_DIR = '$directory/state'
SUSHY_EMULATOR_FAKE_SYSTEMS = [$(<"$directory/systems")]
EXTERNAL_NOTIFICATION_URL = 'http://127.0.0.1:8444'
END
  background "$HERE/fixtures/power-switch.py" "$directory" >"$WORK/power-switch.log" 2>&1
  background "$BMC_PYTHON/sushy-emulator" --fake --config "$directory/settings" --interface 192.0.2.1 --port 8443 \
    --ssl-certificate "$directory/crt" --ssl-key "$directory/key" >"$WORK/sushy.log" 2>&1
  allow_bmcs
  retry 60 in_lab curl -skf https://192.0.2.1:8443/redfish/v1/
  retry 60 muster get clusters
  muster node bmc import "$WORK/bmcs.csv" --username muster --password-file "$directory/password" --yes
}

# Uploads the OS image `unused`, for machines that cannot boot from the network.
upload_unused_image() {
  local file
  mkdir "$WORK/image"
  for file in vmlinuz initrd.img disk.raw.zst; do echo "$file" >"$WORK/image/$file"; done
  muster fleet os-image upload unused "$WORK/image" --arch amd64
}
