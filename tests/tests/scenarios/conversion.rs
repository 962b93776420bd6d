//! Tests `muster cluster convert` on simulated machines that report Kubespray's layout.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Fleet, Machine};

use crate::configuration::{apply, apply_ok, nodes_with_job};

const PLANES: [&str; 3] = ["cp1", "cp2", "cp3"];
const CONVERT: [&str; 3] = ["cluster", "convert", "prod"];
const EXTERNAL_ETCD: &str =
    "  kubeadm: { cluster: { etcd: { external: { endpoints: ['https://127.0.0.1:2379'] } } } }\n";

/// Forms a cluster of 3 control planes with etcd services and a worker, and returns its machines and its file.
fn form_cluster(fleet: &Fleet) -> Result<(Vec<Machine>, String)> {
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &PLANES);
    let file = file.pool("w", "worker", "bound", &["w1"]);
    let (lines, text) = (file.apply(&fleet.servers[0])?, file.text() + EXTERNAL_ETCD);
    apply_ok(fleet, &text, &["--yes"])?;
    let mut machines: Vec<Machine> = lines.iter().map(|it| fleet.machine(&it.node)).collect::<Result<_>>()?;
    for (machine, line) in machines.iter_mut().zip(&lines) {
        machine.paste(&line.line, "--simulate-layout kubespray")?;
    }
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=3,workers=1", "--timeout", "2m"])?;
    Ok((machines, text))
}

#[test]
#[ignore = "e2e: slow"]
fn conversion_stops_at_a_failed_member_and_continues_after_a_cancellation() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (machines, file) = form_cluster(&fleet)?;
    let dry_run = [&CONVERT[..], &["--dry-run"]].concat();
    let plan = ["static Pod of etcd", "without drains", "switch kube-proxy", "do not run Kubespray"];
    fleet.wait_for_output(&dry_run, &plan)?;
    let asked = fleet.muster(&CONVERT)?;
    ensure!(asked.code == 2 && asked.stderr.contains("--yes"), "{asked:?}");
    ensure!(nodes_with_job(&fleet, "prepare-update")?.is_empty());

    let convert = [&CONVERT[..], &["--yes"]].concat();
    machines[..3].iter().try_for_each(|machine| machine.set_fault("Fails=convert-etcd"))?;
    let stopped = fleet.muster(&convert)?;
    ensure!(stopped.code == 1 && stopped.stderr.contains("convert-etcd failed"), "{stopped:?}");
    let [failed] = &nodes_with_job(&fleet, "convert-etcd")?[..] else { panic!("the conversion did not stop at once") };
    machines.iter().try_for_each(|machine| machine.set_fault(""))?;

    fleet.run_ok(&["cluster", "pause", "prod"])?;
    fleet.run_ok(&["node", "retry", failed])?;
    let operations = fleet.json(&["get", "operations"])?;
    let conversion = operations["items"].as_array().into_iter().flatten().find(|it| it["type"] == "conversion");
    fleet.run_ok(&["operation", "cancel", conversion.and_then(|it| it["id"].as_str()).unwrap_or_default(), "--yes"])?;
    let refused =
        apply(&fleet, &file.replace("role: worker", "role: worker\n      kubelet: { maxPods: 9 }"), &["--yes"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("muster cluster convert prod"), "{refused:?}");
    let refused = fleet.muster(&[&convert[..], &["--endpoint", "other.example:6443"]].concat())?;
    ensure!(refused.code != 0 && refused.stderr.contains("the unfinished conversion has the endpoint"), "{refused:?}");
    fleet.run_ok(&["cluster", "resume", "prod"])?;
    fleet.run_ok(&convert)?;

    assert_eq!(nodes_with_job(&fleet, "update-control-plane")?, PLANES);
    assert_eq!(nodes_with_job(&fleet, "convert-kubelet")?, ["cp1", "cp2", "cp3", "w1"]);
    ensure!(nodes_with_job(&fleet, "update-kubelet")?.is_empty());
    ensure!(nodes_with_job(&fleet, "update-kubeconfigs")?.contains(&"w1".to_owned()));
    let exported = fleet.muster(&["cluster", "export", "prod"])?.stdout;
    let copied = ["election-timeout", "maxPods: 110", "200m", "100m"];
    ensure!(copied.iter().all(|text| exported.contains(text)) && !exported.contains("external"), "{exported}");
    ensure!(apply_ok(&fleet, &exported, &[])?.contains("unchanged"));
    fleet.wait_for_output(&convert, &["nothing to convert"])?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "ready", "--timeout", "1m"]).map(drop)
}
