"""What happens to a site. Each fault ends after its step's seconds, or with its round, and may leave damage."""

import contextlib
import threading

from .lab import NODES, Unknown, address
from .operations import apply, hold, release, succeeds, verify, was_switched
from .steps import action, one_node

SERVER_DATA = "/var/lib/muster"


@contextlib.contextmanager
def altered(world, machine, text, script, undo):
    """Run `script` on a machine, and `undo` afterwards. The machine may be off at either time."""
    with world.during("fault", [machine], text):
        world.log(f"fault on {machine}: {text}")
        world.lab.on(machine, script, check=False)
        try:
            yield
        finally:
            world.lab.on(machine, undo, check=False)
            world.log(f"fault on {machine} has ended: {text}")


def frozen(world, machine, *units):
    signal = lambda name: "; ".join(f"systemctl kill --kill-whom main --signal {name} {unit}" for unit in units)
    return altered(world, machine, f"frozen {' and '.join(units)}", signal("STOP"), signal("CONT"))


def partitioned(world, machine, others):
    def rules(verb):
        return "; ".join(f"iptables {verb} INPUT -s {address(it)} -j DROP; iptables {verb} OUTPUT -d {address(it)} -j DROP" for it in others)

    return altered(world, machine, f"no connection to {' '.join(others)}", rules("-I"), rules("-D"))


def leader(world, step):
    return world.lab.call("leader", check=False).stdout.strip() or step.choose(world.lab.servers)


@action(targets=one_node, weight=2, is_fault=True)
def power_cut(world, step):
    """Stop a machine behind its BMC's back, as a crash does."""
    (machine,) = step.targets
    with world.during("fault", [machine], "power cut"):
        world.log(f"fault on {machine}: power cut")
        world.lab.call("switch", machine, "off", check=False)
        hold(world, step)
        if machine not in world.lab.switched_off():
            world.lab.call("switch", machine, "on", check=False)


@action(targets=one_node, is_fault=True)
def slow_boot(world, step):
    """Delay the services of a machine if it boots during the round."""
    (machine,) = step.targets
    paths = " ".join(f"/etc/systemd/system/{unit}.service.d/slow.conf" for unit in ("kubelet", "muster-agent"))
    unit = f"[Service]\\nExecStartPre=sh -c \"until [ $$(ps -o etimes= 1) -gt {step.seconds // 3} ]; do sleep 1; done\"\\n"
    script = f"for path in {paths}; do printf '{unit}' | install -D -m 644 /dev/stdin $path; done; sync -f /"
    with altered(world, machine, "slow boot", script, f"rm -f {paths}"):
        world.calm.wait()


@action(targets=one_node, weight=1.5, needs_kubernetes=True, is_fault=True)
def freeze_kubelet(world, step):
    with frozen(world, *step.targets, "kubelet"):
        hold(world, step)


@action(targets=one_node, needs_kubernetes=True, is_fault=True)
def stop_kubelet(world, step):
    """Stop a kubelet for good, so that only a repair brings it back."""
    (machine,) = step.targets
    with altered(world, machine, "stopped kubelet", "systemctl stop kubelet", ":"):
        world.calm.wait()
    world.excused.add(machine)


@action(targets=one_node, weight=1.5, is_fault=True)
def kill_agent(world, step):
    with altered(world, *step.targets, "killed agent", "systemctl kill --signal KILL muster-agent", ":"):
        pass


@action(targets=one_node, weight=1.5, is_fault=True)
def partition(world, step):
    (machine,) = step.targets
    others = [it for it in NODES if it != machine]
    with partitioned(world, machine, step.choose([world.lab.servers, world.lab.servers + others, others])):
        hold(world, step)


@action(targets=one_node, weight=2, kinds=["fence", "unfence"], is_fault=True)
def hang_and_fence(world, step):
    """Hang a machine, and fence it as an alert would. The machine may recover by itself before its power is cut."""
    (machine,) = step.targets

    def fence():
        if not recovered.wait(45) and succeeds(world, step, "node", "fence", machine, "--yes"):
            verify(world, step, "its BMC has switched it off", lambda it: was_switched(world, "off", 0)(it))

    recovered = threading.Event()
    with frozen(world, machine, "muster-agent", "kubelet"):
        alert = world.spawn(fence)
        world.calm.wait(45 + step.seconds // 2)
    recovered.set()
    alert.join(30)
    world.calm.wait()
    if machine in world.lab.switched_off():
        release(world, "node", "unfence", machine, "--no-wait")


@action(targets=one_node, weight=0.5, is_fault=True)
def fill_disk(world, step):
    machine = step.choose([*step.targets, leader(world, step)])
    script = 'fallocate --length $(($(stat -f -c "%f * %S" /) - 17000000)) /filler; cat /dev/zero >>/filler'
    # A boot also deletes the file, in case the machine is off when the fault ends.
    script = f"echo r /filler >/etc/tmpfiles.d/filler.conf; sync -f /; {script}"
    with altered(world, machine, "full disk", script, "rm -f /filler"):
        hold(world, step)


@action(weight=2)
def lose_leader(world, step):
    server = leader(world, step)
    others = [it for it in world.lab.servers + NODES if it != server]
    killed = lambda: altered(world, server, "killed", "systemctl kill --signal KILL muster; systemctl stop muster", "systemctl start muster")
    with world.servers, step.choose([killed, lambda: frozen(world, server, "muster"), lambda: partitioned(world, server, others)])():
        world.calm.wait(step.seconds // 3)


@action(weight=0.5)
def roll_back_servers(world, step):
    """Return the disks of all servers to a copy, as a hypervisor's snapshot does."""

    def while_stopped(script):
        for command in ("systemctl stop muster", script, "systemctl start --no-block muster"):
            for server in world.lab.servers:
                world.lab.on(server, command, check=False)

    with world.servers, world.during("fault", world.lab.servers, "rolled-back disk"):
        world.log("fault on the servers: their disks will be rolled back")
        while_stopped(f"rm -rf /root/older /root/complete; cp -a {SERVER_DATA} /root/older && touch /root/complete")
        hold(world, step)
        while_stopped(f"[ -e /root/complete ] && rm -r {SERVER_DATA} && mv /root/older {SERVER_DATA}")


@action(weight=0.5, kinds=["configuration-change"], needs_kubernetes=True)
def move_proxy(world, step):
    """Stop the site's proxy, if it has one, and announce a new one only later."""
    with world.during("fault", ["settings"], "moved proxy"), contextlib.suppress(Unknown):
        with world.files:
            port = 3128 + next(world.numbers)
            world.lab.call("move_proxy", port)
        hold(world, step)
        apply(world, step, f'.host.proxy.url = "http://192.0.2.1:{port}"')
