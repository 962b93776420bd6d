//! Messages about BMCs, fencing and provisioning.

use crate::message::messages;

messages! {
    secret_bmc(name, cluster) = "credentials for the BMC of {name} in cluster {cluster}";
    bmc_bound(address, certificate) = "its BMC is {address}, with the certificate {certificate}";
    bmc_unbound() = "its BMC was unbound";
    bmc_of_node(name, cluster, change) = "{name} of cluster {cluster}: {change}";
    bmc_is_in_use() = "its BMC cannot change while it is fenced or has an operation: unfence it, or cancel the operation";
    bmc_is_bound_elsewhere(name, cluster) = "this system is bound to {name} of cluster {cluster}: unbind that first";
    bmc_of_other_machine(name, uuid, serial) = "wrong identity: the BMC's system (UUID {uuid:?}, serial number \
        {serial:?}) is not the hardware of {name}: bind the right BMC with `muster node bmc bind`";
    bmc_of_other_node(node, cluster) = "this system is {node} of cluster {cluster}: bind it to that node, or remove that node";
    bmc_is_suspended(why, name) = "the binding of its BMC is suspended, because {why}: if the machine is still \
        {name}, a fleet administrator can resume it with `muster node bmc bind {name} URL`";
    its_node_was_removed() = "its node was removed";
    its_hardware_is_another_node() = "its hardware was approved under another name or in another cluster";
    machine_is_unknown() = "the cluster has no such node, and its file lists none: add it with `muster node import`";
    machine_has_no_bmc(name) = "it has no BMC: a fleet administrator can bind one with `muster node bmc bind {name} URL`";
    fence_needs_bmc(name) = "it has no BMC: power it off yourself, and run `muster node fence {name} --powered-off`";
    fence_needs_member() = "it has not joined a cluster, so there is nothing to fence: use `muster node power off`";
    machine_is_fenced(name) = "it is fenced: run `muster node unfence {name}` first";
    machine_is_not_fenced() = "it is not fenced";
    power_on_during_removal() = "a removal or a restore relies on it being off: wait until that has ended";
    power_request(action, names, cluster, waiver) = "{action} of {names} in cluster {cluster}{waiver}";
    boot_network_trusted() = "; approval is waived, because the boot network is trusted";
    power_step(name, cluster, operation, what) = "{name} of cluster {cluster}, for {operation}: {what}";
    replaced_by_request(kind) = "a later {kind} request has replaced this one";
    switching_power(state) = "powering {state}";
    selecting_network_boot() = "selecting a network boot";
    earlier_action_may_arrive(state) = "an earlier request to power {state} is unanswered, and must expire first";
    being_powered_off() = "it is being powered off";
    changing_taint() = "changing the Node's out-of-service taint";
    detaching_volumes() = "waiting for Kubernetes to detach its volumes; --now skips this";
    fenced_by_bmc() = "fenced: its BMC reports Off";
    fenced_by_user() = "fenced: a user has confirmed that it is powered off";
    fence_ended(why) = "no longer fenced: {why}";
    fence_has_ended() = "it has shown a sign of life, so it is not fenced: see `muster events`";
    its_bmc_reports_on() = "its BMC reports that it is on";
    user_has_unfenced() = "a user has unfenced it";
    fence_needed_again(name, why) = "{name} is no longer fenced ({why}): run `muster node fence {name}`";
    reading_power_again(name) = "the BMC of {name} must report Off again. If it cannot, confirm that the machine is \
        off with `muster node fence {name} --powered-off`";
    row_has_node(name) = "it already has a node: to install it again, run `muster node reinstall {name}`";
    reinstall_needs_node(name) = "it has no node: run `muster node provision {name}`";
    reinstall_during_removal(name) = "it is being removed: once that has ended, power it off and run `muster node \
        provision {name}`";
    reinstall_booted_from_disk() = "it has booted from its disk instead of the network, so nothing is installed: check \
        its firmware's boot order, power it off, and run `muster node provision`";
    batch_is_full(size) = "waiting for a place in the batch of {size}";
    batch_has_failed() = "not started, because a whole batch has failed";
    machine_is_booting() = "waiting for the machine to boot and enrol";
    machine_did_not_enrol() = "it did not enrol within 30 minutes of its power-on: check its console and the DHCP server";
    machine_awaits_approval(pool, name) = "waiting for approval: compare the key on its console, and run `muster node \
        approve ID --pool {pool} --name {name}`";
    claimant_before_power_on(id) = "machine {id} claimed its hardware before its power-on, so none is approved: \
        compare the keys on the consoles, or drop old entries with `muster node remove --waiting`";
    row_has_two_claimants(first, second) = "machines {first} and {second} claim the same hardware, and one may be an \
        impostor: compare their keys with the one on the console";
    claimant_approved(id, key) = "approved machine {id} with key {key}, because the boot network is trusted";
    claimant_not_approved(id) = "it cannot be approved automatically: `muster node approve {id}` shows why";
    quorum_loss_allowed() = "; etcd may lose its quorum";
    quorum_is_unknown() = "it still runs, and etcd does not answer whether it would keep its quorum: to cut the power \
        regardless, add --allow-quorum-loss";
    quorum_needs_machine(left, voters) = "etcd would lose its quorum, with {left} of {voters} voters left: to cut the \
        power regardless, add --allow-quorum-loss";
    node_has_recovered(sign) = "it has recovered since the request ({sign}), so it keeps its power and its Pods";
    recovery_unknown() = "its agent is connected, and without the API Muster cannot tell whether it has recovered";
    power_cut_expired(why) = "the request expired after 5 minutes, and the power was not cut: {why}. To cut it \
        during a pause or beyond the budget, repeat the command with --now; beside a control plane that is down, with \
        --allow-quorum-loss";
    request_not_sent() = "no server could send it in time";
    return_verified() = "it has returned, and has passed its health gates";
    awaiting_return() = "waiting until it is Ready again";
    node_did_not_return(name) = "it is not Ready 30 minutes after its power-on, and keeps its place in the pool's \
        budget: check its console, or run `muster node release {name}`";
    name_holds_no_place() = "it holds no place in a pool's budget; `muster status` lists the names that do";
    place_released() = "a user has released its place in the pool's budget";
    reinstall_canary_pending(name) = "waiting until the canary {name} has returned";
    reinstall_cannot_join(why) = "it could not join again yet: {why}";
    earlier_reinstall_failed(name) = "not started, because the reinstall of {name} has failed";
    target_powered(state) = "is powered {state}";
    target_fenced() = "is fenced";
    target_fenced_without_taint() = "is fenced; its Node gets the taint when the cluster's API is available";
    target_unfenced() = "is no longer fenced";
    target_ready() = "is Ready";
}
