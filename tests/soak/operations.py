"""What a user asks of Muster. Each command that exits with 0 is checked against the machines or the Kubernetes API."""

import contextlib
import json
import os
import time

from . import kubernetes
from .kubernetes import ADMIN_CONF, Api
from .lab import CLUSTER, CONTROL_PLANES, KILLED, NO_SERVER, NODES, REFUSED, WORKERS, Unknown
from .steps import action, one_control_plane, one_node, one_worker, some_nodes
from .workloads import NAMESPACE, failing_probes
from .world import PATIENCE, eventually

LOST_DISK = "the disk is lost"
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
KUBELET_START = "systemctl show --property InvocationID --value kubelet"
# The API server of a snapshot's copy has a network namespace of its own.
LIVE_API_SERVER = "pgrep --ns 1 --nslist net --list-full --exact kube-apiserver"
# Seconds for which a check waits for an answer. The effect itself must be there when the command ends.
ANSWER = 20
# Seconds for which a cautious user keeps a cluster paused after the faults have ended.
CAUTION = 70
# How often a persistent user runs a command again, and after how many seconds.
REPEATS, REPEAT_DELAY = 4, 20


def succeeds(world, step, *words):
    code = world.command(*words, limit=step.kill_after or PATIENCE).code
    for _ in range(REPEATS if step.is_repeated else 0):
        if code not in (KILLED, REFUSED, NO_SERVER):
            break
        time.sleep(REPEAT_DELAY)
        code = world.command(*words).code
    return code == 0


def verify(world, step, claim, holds, subjects=None):
    """Fail the run if `holds` is false for a subject, by default a target. One that gives no answer proves nothing."""
    for subject in step.targets if subjects is None else subjects:
        answers = []
        with contextlib.suppress(Unknown):
            eventually(ANSWER, lambda subject=subject: answers.append(holds(subject)) or True)
        if answers and not answers[0]:
            world.violate("exit code 0", f"{step.action} has succeeded, but this is false for {subject}: {claim}")
        else:
            world.log(f"checked {subject}: {claim}" if answers else f"not checked, for lack of an answer from {subject}: {claim}")


def verify_real(world, *arguments):
    """Like `verify`, for an effect that simulated machines do not have."""
    if world.has_kubernetes:
        verify(world, *arguments)


def outputs(world, machines, script):
    return {machine: world.lab.on(machine, script, check=False).stdout for machine in machines}


def has_changed(world, script, before):
    return lambda machine: world.lab.on(machine, script).stdout != before[machine]


def hold(world, step):
    world.calm.wait(step.seconds)


def release(world, *words):
    """End a hold. Its effect needs no wait, because the convergence checks it."""
    for _ in range(6):
        if world.command(*words, limit=60).code != NO_SERVER:
            return
        time.sleep(10)


def apply(world, step, spec_filter):
    """Edit the cluster file with a filter for `edit_spec`, and apply it."""
    with world.files:
        with contextlib.suppress(Unknown, KeyError):
            version = world.lab.muster_json("get", "clusters", CLUSTER)["spec"]["kubernetes"]["version"]
            spec_filter += f' | .kubernetes.version = "{version}"'
        world.lab.call("edit_spec", spec_filter)
    return succeeds(world, step, "cluster", "apply", "-f", world.lab.work / "cluster.yaml", "--yes", "--wait")


@action(targets=some_nodes, weight=3, kinds=["reboot"])
def reboot(world, step):
    before = outputs(world, step.targets, BOOT_ID)
    if succeeds(world, step, "node", "reboot", *step.targets, "--yes"):
        verify_real(world, step, "it has a new boot ID", has_changed(world, BOOT_ID, before))


@action(targets=some_nodes, weight=2, kinds=["kubelet-restart"])
def restart_kubelet(world, step):
    before = outputs(world, step.targets, KUBELET_START)
    if succeeds(world, step, "node", "restart-kubelet", *step.targets, "--yes"):
        verify_real(world, step, "its kubelet has restarted", has_changed(world, KUBELET_START, before))


@action(weight=0.7, kinds=["defragmentation"])
def defragment(world, step):
    # etcd replaces its database with a new file.
    script = "stat --format '%i %w' /var/lib/etcd/member/snap/db"
    before = outputs(world, CONTROL_PLANES, script)
    if succeeds(world, step, "cluster", "etcd", "defragment", CLUSTER, "--yes"):
        after = outputs(world, CONTROL_PLANES, script)
        if all(after.values()):
            verify_real(world, step, "an etcd database is a new file", lambda _: after != before, [CLUSTER])


@action(kinds=["restore-drill"])
def drill(world, step):
    def has_no_copy(name):
        return world.lab.on(name, "test -e /var/lib/muster-copy || echo none").stdout.strip() == "none"

    if succeeds(world, step, "cluster", "snapshot", "take", CLUSTER) and succeeds(world, step, "cluster", "snapshot", "drill", CLUSTER):
        # A later drill may have begun, but it ends within this time.
        verify_real(world, step, "it keeps no copy of the snapshot", lambda it: eventually(PATIENCE, lambda: has_no_copy(it)), CONTROL_PLANES)


@action(targets=some_nodes, weight=3, kinds=["patch"])
def patch(world, step):
    with world.files:
        # A new update appears only if the patch would otherwise have nothing to do, so some targets may have it already.
        if world.has_kubernetes and world.patched.issuperset(step.targets):
            world.package_version += 1
            world.patched.clear()
            world.lab.call("publish_update", world.package_version)
        world.patched.update(step.targets)
        version = world.package_version
    if succeeds(world, step, "node", "patch", *step.targets, "--yes", *step.choose([[], ["--security"]])):
        verify_real(world, step, f"it has version {version}", lambda it: int(world.lab.call("installed", it, "lab-fix").stdout) >= version)


@action(targets=some_nodes, weight=2, kinds=["drain", "uncordon"])
def drain(world, step):
    def is_empty(name):
        pods = Api(world.lab).get(f"/api/v1/namespaces/{NAMESPACE}/pods?fieldSelector=spec.nodeName%3D{name}")["items"]
        return all(pod["metadata"]["labels"]["app"] in ("probe", "new") for pod in pods)

    began = time.time()
    world.drained.update(step.targets)
    # A drained node keeps its place in the pool's budget, so a drain of several waits for the user.
    if world.command("node", "drain", *step.targets, "--yes", limit=step.kill_after or step.seconds).code == 0:
        verify_real(world, step, "its Pods are gone", is_empty, [it for it in step.targets if not was_uncordoned(world, it, began)])
        hold(world, step)
    uncordon(world, step)


@action(targets=one_worker, kinds=["drain", "uncordon"])
def cordon(world, step):
    def was_cordoned(name):
        if name not in (nodes := Api(world.lab).nodes()):
            raise Unknown("it has no Node")
        return kubernetes.is_cordoned(nodes[name]) or was_uncordoned(world, name, began)

    began = time.time()
    world.drained.update(step.targets)
    if world.command("node", "cordon", *step.targets, limit=step.kill_after or step.seconds).code == 0:
        verify_real(world, step, "it is cordoned", was_cordoned)
        hold(world, step)
    uncordon(world, step)


def was_uncordoned(world, name, since):
    return any(it.end > since and {"uncordon", name} <= set(it.text.replace(":", "").split()) for it in world.spans)


def uncordon(world, step):
    asked = time.time()
    if succeeds(world, step, "node", "uncordon", *step.targets):
        time.sleep(2)
        verify_real(world, step, "it was schedulable", lambda it: was_schedulable(world, it, asked))
    else:
        for target in step.targets:
            release(world, "node", "uncordon", target, "--no-wait")


def was_schedulable(world, name, since):
    if name not in Api(world.lab).nodes():
        raise Unknown("it has no Node")
    return world.schedulable_at.get(name, 0) > since


@action(weight=2, kinds=["configuration-change"])
def configure_kubelets(world, step):
    pods = 110 + next(world.numbers)
    if apply(world, step, f'pool("worker"; .kubelet.maxPods = {pods})'):
        has_value = lambda it: existing(Api(world.lab).get(f"/api/v1/nodes/{it}/proxy/configz"))["kubeletconfig"]["maxPods"] >= pods
        verify_real(world, step, f"its kubelet allows {pods} Pods", has_value, members(world, WORKERS))


@action(kinds=["configuration-change"])
def configure_api_servers(world, step):
    minutes = 60 + next(world.numbers)
    script = f"{LIVE_API_SERVER} | grep -oP -- '--event-ttl=\\K[0-9]+' || {LIVE_API_SERVER} >/dev/null"
    if apply(world, step, f'flag("apiServer"; "event-ttl"; "{minutes}m")'):
        has_value = lambda it: int(world.lab.on(it, script).stdout or 0) >= minutes
        verify_real(world, step, f"its API server has --event-ttl={minutes}m", has_value, members(world, CONTROL_PLANES))


@action(kinds=["configuration-change"])
def configure_hosts(world, step):
    backlog = 5000 + next(world.numbers)
    if apply(world, step, f'.host.sysctls["net.core.somaxconn"] = {backlog}'):
        has_value = lambda it: int(world.lab.on(it, "cat /proc/sys/net/core/somaxconn").stdout) >= backlog
        verify_real(world, step, f"it has somaxconn={backlog}", has_value, members(world, NODES))


@action(kinds=["conversion"])
def convert(world, step):
    """The soak's machines have kubeadm's layout, so this must start nothing, whatever else runs."""
    if succeeds(world, step, "cluster", "convert", CLUSTER, "--yes"):
        has_layout = lambda it: world.lab.on(it, "test -L /etc/kubernetes/pki || echo yes").stdout.strip() == "yes"
        verify_real(world, step, "it has kubeadm's PKI directory", has_layout, members(world, NODES))


@action(weight=2, kinds=["configuration-change"], needs_kubernetes=True)
def harmful_setting(world, step):
    """Apply a setting that is valid, but breaks Pods, and take it back later."""
    path, value = step.choose([('.host.sysctls["net.bridge.bridge-nf-call-iptables"]', 0), (".kubelet.clusterDNS", ["10.96.0.99"])])
    with world.during("fault", ["settings"], f"{path} = {value}"):
        if apply(world, step, f'pool("worker"; {path} = {json.dumps(value)})'):
            time.sleep(30)
            works = lambda it: world.is_taken(it) or not failing_probes(world, it)
            verify(world, step, "its Pods reach DNS and Services", works, WORKERS)
        hold(world, step)
        apply(world, step, f'pool("worker"; del({path}))')


@action(weight=0.7, kinds=["configuration-change"], needs_kubernetes=True)
def rejected_flag(world, step):
    """Apply a flag that the API server rejects, and take it back later. A trial start that fails must precede any restart."""
    plugin = f"NoSuchPlugin{next(world.numbers)}X"
    # Other work may end the trial start. The first control plane then fails, and rolls back.
    with world.during("fault", ["settings"], f"the admission plugin {plugin}"):
        apply(world, step, f'flag("apiServer"; "disable-admission-plugins"; "{plugin}")')
        with contextlib.suppress(Unknown):
            events = world.lab.muster_json("events").get("items", [])
            failures = sorted((it["at"], it["message"]) for it in events if f'{plugin}" is unknown' in it.get("message", "").replace("\\", ""))
            if failures and "failed its trial start" in failures[0][1]:
                logs = f"find /var/log/pods -path '*_kube-apiserver-*' -type f ! -newermt {failures[0][0]} -exec grep -ls {plugin} {{}} +"
                for machine in CONTROL_PLANES:
                    if world.lab.on(machine, f"{logs} || true").stdout:
                        world.violate("trial start", f"the API server of {machine} started with {plugin} before its trial start failed")
        hold(world, step)
        apply(world, step, '.kubeadm.cluster.apiServer.extraArgs |= map(select(.name != "disable-admission-plugins"))')


def existing(thing):
    if thing is None:
        raise Unknown("it does not exist")
    return thing


def members(world, machines):
    """Return the machines that have a Node."""
    with contextlib.suppress(Unknown):
        return sorted(set(machines) & set(Api(world.lab).nodes())) if world.has_kubernetes else []
    return []


@action(weight=0.7, kinds=["upgrade"])
def upgrade(world, step):
    # Simulated machines need no files, so they can be upgraded many times.
    version = f"v{os.environ['TO']}" if world.has_kubernetes else f"v1.36.{2 + next(world.numbers)}"
    files = ["--files", world.lab.work / "files.yaml"] if world.has_kubernetes else []
    if succeeds(world, step, "cluster", "upgrade", CLUSTER, "--to", version, "--yes", *files):
        is_new = lambda it: existing(Api(world.lab).nodes().get(it))["status"]["nodeInfo"]["kubeletVersion"] == version
        verify_real(world, step, f"its kubelet is {version}", is_new, members(world, NODES))


@action(weight=0.5, kinds=["upgrade"])
def ordered_upgrade(world, step):
    """Follow a staging cluster that does not exist, request an upgrade, and later remove the order."""

    def versions():
        if world.has_kubernetes:
            return {it["status"]["nodeInfo"]["kubeletVersion"] for it in Api(world.lab).nodes().values()}
        return {it.get("preflight", {}).get("kubeletVersion") for it in world.lab.muster_json("get", "nodes").get("items", [])}

    version = f"v{os.environ['TO']}" if world.has_kubernetes else f"v1.36.{2 + next(world.numbers)}"
    files = ["--files", world.lab.work / "files.yaml"] if world.has_kubernetes else []
    with world.order:
        follows = apply(world, step, '.after = { clusters: "env=staging", soak: "1m" }')
        # An earlier upgrade may have brought the version.
        is_first = not any("cluster upgrade" in it.text and f"--to {version} " in it.text for it in world.spans)
        if follows and succeeds(world, step, "cluster", "upgrade", CLUSTER, "--to", version, "--yes", "--no-wait", *files):
            hold(world, step)
            with contextlib.suppress(Unknown, KeyError):
                # A rollback of the servers may have lost the order.
                if is_first and version in versions() and "after" in world.lab.muster_json("get", "clusters", CLUSTER)["spec"]:
                    world.violate("order", f"a kubelet runs {version}, which no staging cluster has soaked")
        apply(world, step, "del(.after)")


@action(weight=0.7, kinds=["ca-rotation"])
def rotate_ca(world, step):
    old = []
    for machine in CONTROL_PLANES:
        with contextlib.suppress(Unknown):
            old.append(world.lab.read(machine, ADMIN_CONF))
    # The command also continues a rotation that is under way, whose new certificates stay valid.
    is_first = not any("cluster rotate-ca" in span.text for span in world.spans if span.start > world.round_started)
    if succeeds(world, step, "cluster", "rotate-ca", CLUSTER, "--yes") and old and is_first:
        world.retired.append(old[0])
        verify(world, step, "it refuses the old admin.conf", lambda it: not kubernetes.accepts_credentials(it, old[0]), CONTROL_PLANES)


@action(kinds=["certificate-renewal"])
def renew(world, step):
    before = {}
    for machine in members(world, CONTROL_PLANES):
        with contextlib.suppress(Unknown):
            before[machine] = kubernetes.serving_certificate(machine)
    if succeeds(world, step, "cluster", "renew", CLUSTER):
        verify_real(world, step, "it serves a new certificate", lambda it: kubernetes.serving_certificate(it) != before[it], before)


@action(targets=some_nodes, weight=0.7, kinds=["agent-upgrade"], needs_kubernetes=True)
def upgrade_agents(world, step):
    with world.files:
        number = next(world.numbers)
        world.lab.call("publish_agent", f"0.1.{number}")
    script = '"$(readlink /proc/$(systemctl show --property MainPID --value muster-agent)/exe)" version'
    if succeeds(world, step, "fleet", "agent", "upgrade", world.lab.work / f"release-0.1.{number}", *step.targets, "--yes"):
        verify(world, step, f"it runs 0.1.{number}", lambda it: int(world.lab.on(it, script).stdout.split()[1].split(".")[2]) >= number)


def was_switched(world, state, since):
    return lambda machine: any((it.machine, it.state) == (machine, state) and it.time > since for it in world.lab.power_changes())


@action(targets=some_nodes, weight=1.5, kinds=["power"])
def power_cycle(world, step):
    asked = time.time()
    if succeeds(world, step, "node", "power", "cycle", *step.targets, "--yes"):
        verify(world, step, "its BMC has switched it on", was_switched(world, "on", asked))


@action(targets=one_node, kinds=["power"])
def power_off(world, step):
    if succeeds(world, step, "node", "power", "off", *step.targets, "--yes"):
        verify(world, step, "its BMC keeps it off", lambda it: it in world.lab.switched_off() or was_switched(world, "on", time.time() - 5)(it))
    hold(world, step)
    release(world, "node", "power", "on", *step.targets, "--no-wait")


@action(targets=some_nodes, weight=1.5, kinds=["reinstall", "removal", "install"], allows_trial=False)
def reinstall(world, step):
    asked = time.time()
    # A lab machine cannot boot from the network. It starts from its disk, and enrols again.
    if world.command("node", "reinstall", *step.targets, "--yes", limit=step.kill_after or step.seconds).code == 0:
        verify(world, step, "its BMC has switched it on", was_switched(world, "on", asked))


def remove_node(world, step):
    before = None
    with contextlib.suppress(Unknown):
        before = world.has_kubernetes and Api(world.lab).nodes().get(step.targets[0], {}).get("metadata", {}).get("uid")
    world.excused.update(step.targets)
    if not succeeds(world, step, "node", "remove", *step.targets, "--yes"):
        return False
    if before:
        verify(world, step, "its Node is gone", lambda it: Api(world.lab).nodes().get(it, {}).get("metadata", {}).get("uid") != before)
    return True


@action(targets=one_node, kinds=["removal"])
def remove(world, step):
    remove_node(world, step)


def bind_bmcs(world):
    """Import the site's list of BMCs again, because a removal suspends a machine's binding."""
    login = ["--username", "muster", "--password-file", world.lab.work / "bmc/password"]
    world.command("node", "bmc", "import", world.lab.work / "bmcs.csv", *login, "--yes")


@action(targets=one_worker, weight=0.5, kinds=["removal", "power", "provision", "install"])
def provision_again(world, step):
    if not remove_node(world, step):
        return
    bind_bmcs(world)
    if world.command("node", "power", "off", *step.targets, "--yes").code == 0:
        if succeeds(world, step, "node", "provision", *step.targets, "--trust-boot-network", "--yes"):
            verify_real(world, step, "it has a Ready Node", lambda it: kubernetes.is_ready(existing(Api(world.lab).nodes().get(it))))


@action(targets=one_control_plane, weight=0.5, kinds=["removal", "replacement"], is_fault=True)
def replace(world, step):
    """Lose a control plane's disk, and put the machine back in its place with a new one, or leave that to the status."""
    (name,) = step.targets
    with world.during("fault", [name], LOST_DISK):
        if name in world.lab.switched_off() or world.lab.call("new_disk", name, check=False).code:
            return
        with contextlib.suppress(Unknown):
            eventually(60, lambda: world.lab.call("waiting_id", name))
            machine = world.lab.call("waiting_id", name).stdout.split()[-1]
            words = ["node", "replace", name, "--with", machine, "--name", name, "--powered-off", "--yes"]
            if step.choose([True, False]) and succeeds(world, step, *words):
                verify_real(world, step, "it has a Node", lambda it: it in Api(world.lab).nodes())
        world.calm.wait()


@action(weight=2)
def pause(world, step):
    world.command("cluster", "pause", CLUSTER)
    hold(world, step)
    # Some users resume only once the incident has been over for a while.
    if step.choose([False, True]):
        world.calm.wait()
        time.sleep(CAUTION)
    release(world, "cluster", "resume", CLUSTER)


def open_operations(world):
    return sorted((it for it in world.lab.muster_json("get", "operations").get("items", []) if not it.get("done")), key=lambda it: it["id"])


@action(weight=1.5)
def cancel_or_retry(world, step):
    with contextlib.suppress(Unknown, ZeroDivisionError):
        operation = step.choose(open_operations(world))["id"]
        world.command("operation", *(["cancel", operation, "--yes"] if step.seconds % 2 else ["retry", operation]), limit=60)


@action(weight=0.7)
def back_up_fleet(world, step):
    file, key = world.lab.work / f"fleet-{next(world.numbers)}.muster", ["--key-file", world.lab.work / "backup.key"]
    if succeeds(world, step, "fleet", "backup", file, *key):
        verify(world, step, "it can be decrypted", lambda it: world.lab.muster("fleet", "backup", "verify", it, *key).code == 0, [file])
        return file
    return None


@action(weight=0.5)
def restore_fleet(world, step):
    """Lose all servers some time after a backup."""
    if file := back_up_fleet(world, step):
        hold(world, step)
        with world.servers, world.during("fault", world.lab.servers, "all servers are lost"):
            world.lab.call("restore_servers", file)


@action(weight=0.7, kinds=["snapshot-open"])
def open_snapshot(world, step):
    """Keep a snapshot open until the command is killed. Other work may end it earlier, and the convergence needs its operation to end."""
    file = f"/root/snapshot-{next(world.numbers)}.kubeconfig"
    script = f"""for _ in $(seq 40); do [ -e {file} ] || sleep 1; done
        kubectl --kubeconfig {file} --request-timeout 10s create namespace written"""

    def write():
        if world.lab.on("s1", script, check=False).code == 0:
            world.violate("exit code 0", "an open snapshot has accepted a write")

    world.command("cluster", "snapshot", "take", CLUSTER, limit=60)
    if world.has_kubernetes:
        world.spawn(write)
    world.command("cluster", "snapshot", "open", CLUSTER, file, limit=step.kill_after or 50)


@action(weight=0.7, kinds=["restore"])
def restore_cluster(world, step):
    """Return the cluster to a new snapshot. Later writes may then be lost, and the control plane stops."""
    writes, marker = world.ledger.checkpoint(), {"metadata": {"name": f"marker-{next(world.numbers)}"}}
    maps = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
    with contextlib.suppress(Unknown, KeyError):
        taken = world.lab.muster_json("cluster", "snapshot", "take", CLUSTER)
        number = taken.get("items", [taken])[0]["number"]
        if world.has_kubernetes:
            Api(world.lab).send("POST", maps, marker)
        world.ledger.restored = world.ledger.restored or writes
        with world.during("fault", NODES, "a restore"):
            if succeeds(world, step, "cluster", "restore", CLUSTER, "--snapshot", number, "--yes"):
                verify_real(world, step, "it is gone", lambda it: Api(world.lab).get(f"{maps}/{it}") is None, [marker["metadata"]["name"]])
            else:
                world.calm.wait()
