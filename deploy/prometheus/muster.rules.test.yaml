# promtool test rules muster.rules.test.yaml
rule_files: [muster.rules.yaml]
evaluation_interval: 1m
tests:
  - name: conditions stay unhealthy for 25 minutes, and the endpoint only during a reboot
    interval: 1m
    input_series:
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="EtcdQuorum", status="false"}', values: '1x25 0x10'}
      - {series: 'muster_cluster_condition{job="muster", instance="b", cluster="prod", type="EtcdQuorum", status="false"}', values: '1x25 0x10'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="EndpointReady", status="false"}', values: '0x16 1x3 0x15'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="APIServersReady", status="false"}', values: '1x25 0x10'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="SchedulerReady", status="true"}', values: '1x35'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="DNSReady", status="unknown"}', values: '1x25 0x10'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="NodesReady", status="unknown"}', values: '1x25 0x10'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="ConfigurationApplied", status="false"}', values: '1x35'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="Drifted", status="true"}', values: '1x25 0x10'}
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterClusterDrifted
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, severity: warning}
            exp_annotations:
              summary: "Cluster prod of muster has drifted from its cluster file"
              action: "muster describe cluster shows the local changes, and the lines that keep them."
              runbook: "docs/reference/alerts.md#musterclusterdrifted"
      - {eval_time: 30m, alertname: MusterClusterDrifted}
      - eval_time: 20m
        alertname: MusterClusterDown
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, type: EtcdQuorum, severity: critical}
            exp_annotations:
              summary: "EtcdQuorum is False in cluster prod of muster"
              action: "Run muster status to see the cause and the fix."
              runbook: "docs/reference/alerts.md#musterclusterdown"
      - eval_time: 20m
        alertname: MusterClusterDegraded
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, type: APIServersReady, severity: warning}
            exp_annotations:
              summary: "APIServersReady is False in cluster prod of muster"
              action: "Run muster status to see the cause and the fix."
              runbook: "docs/reference/alerts.md#musterclusterdegraded"
      - eval_time: 20m
        alertname: MusterClusterUnknown
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, severity: warning}
            exp_annotations:
              summary: "The health of cluster prod of muster is unknown"
              action: "muster describe cluster shows what cannot be observed, and why."
              runbook: "docs/reference/alerts.md#musterclusterunknown"
      - {eval_time: 4m, alertname: MusterClusterDown}
      - {eval_time: 4m, alertname: MusterClusterDegraded}
      - {eval_time: 4m, alertname: MusterClusterUnknown}
      - {eval_time: 30m, alertname: MusterClusterDown}
      - {eval_time: 30m, alertname: MusterClusterDegraded}
      - {eval_time: 30m, alertname: MusterClusterUnknown}

  - name: scheduled backups fail for an hour, and then succeed
    interval: 1m
    input_series:
      - {series: 'muster_backup_overdue{job="muster", instance="a"}', values: '0x59 1x59 0x60'}
    alert_rule_test:
      - {eval_time: 70m, alertname: MusterBackupOld}
      - eval_time: 80m
        alertname: MusterBackupOld
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "muster has no recent scheduled backup"
              action: "Run muster status to see the cause."
              runbook: "docs/reference/alerts.md#musterbackupold"
      - {eval_time: 125m, alertname: MusterBackupOld}

  - name: a restore drill fails
    interval: 1m
    input_series:
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="RestoreVerified", status="false"}', values: '0x59 1x60'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="dev", type="RestoreVerified", status="true"}', values: '1x120'}
    alert_rule_test:
      - {eval_time: 1h, alertname: MusterRestoreNotVerified}
      - eval_time: 90m
        alertname: MusterRestoreNotVerified
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, severity: warning}
            exp_annotations:
              summary: "The restore drill of cluster prod of muster has failed or is overdue"
              action: "Run muster status to see the cause."
              runbook: "docs/reference/alerts.md#musterrestorenotverified"

  - name: etcd snapshots stop, and the last one is on only 1 server
    interval: 1m
    input_series:
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="prod", type="SnapshotRecent", status="false"}', values: '0x239 1x60'}
      - {series: 'muster_cluster_condition{job="muster", instance="a", cluster="dev", type="SnapshotRecent", status="not_applicable"}', values: '1x300'}
      - {series: 'muster_etcd_snapshots_under_replicated{job="muster", instance="a"}', values: '0x60 1x240'}
    alert_rule_test:
      - {eval_time: 4h, alertname: MusterEtcdSnapshotOld}
      - {eval_time: 80m, alertname: MusterEtcdSnapshotUnderReplicated}
      - eval_time: 5h
        alertname: MusterEtcdSnapshotOld
        exp_alerts:
          - exp_labels: {job: muster, cluster: prod, severity: warning}
            exp_annotations:
              summary: "Cluster prod of muster has no recent etcd snapshot"
              action: "Run muster status to see the cause."
              runbook: "docs/reference/alerts.md#musteretcdsnapshotold"
      - eval_time: 2h
        alertname: MusterEtcdSnapshotUnderReplicated
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "The newest etcd snapshot of 1 clusters in muster is on too few servers"
              action: "Run muster get snapshots to see which servers have it. Free disk space on the others."
              runbook: "docs/reference/alerts.md#musteretcdsnapshotunderreplicated"

  - name: an upgrade waits for a Pod, and later stops at a machine
    interval: 1m
    input_series:
      - {series: 'muster_maintenance_progress_timestamp_seconds{job="muster", instance="a"}', values: '0x9 600x60 0x60'}
      - {series: 'muster_maintenance_stopped{job="muster", instance="a"}', values: '0x70 1x60'}
    alert_rule_test:
      - {eval_time: 40m, alertname: MusterMaintenanceSlow}
      - {eval_time: 2h, alertname: MusterMaintenanceSlow}
      - {eval_time: 1h, alertname: MusterMaintenanceStopped}
      - eval_time: 1h
        alertname: MusterMaintenanceSlow
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "An upgrade, a reboot or a drain in muster has made no progress for 50m 0s"
              action: "Run muster status to see what is blocking it."
              runbook: "docs/reference/alerts.md#mustermaintenanceslow"
      - eval_time: 2h
        alertname: MusterMaintenanceStopped
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "An upgrade or a reboot has stopped in 1 clusters of muster"
              action: "Run muster status to see the machine and the cause."
              runbook: "docs/reference/alerts.md#mustermaintenancestopped"

  - name: a healthy fleet of 3 fires no alerts
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x120'}
      - {series: 'up{job="muster", instance="b"}', values: '1x120'}
      - {series: 'up{job="muster", instance="c"}', values: '1x120'}
      - {series: 'muster_raft_has_leader{job="muster", instance="a"}', values: '1x120'}
      - {series: 'muster_raft_leader_changes_total{job="muster", instance="a"}', values: '1x60 2x60'}
      - {series: 'muster_sealed{job="muster", instance="a"}', values: '0x120'}
      - {series: 'muster_raft_peer_lag_entries{job="muster", instance="a", peer="2"}', values: '3x120'}
      - {series: 'muster_nodes{job="muster", instance="a", role="worker", phase="Failed"}', values: '0x120'}
      - {series: 'muster_node_phase_age_seconds{job="muster", instance="a", phase="Ready"}', values: '90000x120'}
      - {series: 'muster_node_phase_age_seconds{job="muster", instance="a", phase="WaitingForInit"}', values: '90000x120'}
      - {series: 'muster_certificate_expiry_timestamp_seconds{job="muster", instance="a", name="ca.crt"}', values: '315360000x120'}
      - {series: 'muster_certificate_expiry_timestamp_seconds{job="muster", instance="a", name="discovery"}', values: '1728000x120'}
      - {series: 'muster_authentication_failures_total{job="muster", instance="a", reason="handshake"}', values: '0+100x120'}
    alert_rule_test:
      - {eval_time: 2h, alertname: MusterServerDown}
      - {eval_time: 2h, alertname: MusterNoLeader}
      - {eval_time: 2h, alertname: MusterNoFaultTolerance}
      - {eval_time: 65m, alertname: MusterFrequentLeaderChanges}
      - {eval_time: 2h, alertname: MusterSealed}
      - {eval_time: 2h, alertname: MusterServerBehind}
      - {eval_time: 2h, alertname: MusterMachineFailed}
      - {eval_time: 2h, alertname: MusterMachineStuck}
      - {eval_time: 2h, alertname: MusterMachinePendingApproval}
      - {eval_time: 2h, alertname: MusterCertificateExpiring}
      - {eval_time: 2h, alertname: MusterAuthenticationFailures}

  - name: 1 of 3 servers is down, and another failure would lose quorum
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'up{job="muster", instance="b"}', values: '1x30'}
      - {series: 'up{job="muster", instance="c"}', values: '1x9 0x20'}
    alert_rule_test:
      - {eval_time: 12m, alertname: MusterNoFaultTolerance}
      - eval_time: 20m
        alertname: MusterNoFaultTolerance
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "muster will lose quorum if another server fails"
              action: "Find the failed server with muster get servers. Start or replace it."
              runbook: "docs/reference/alerts.md#musternofaulttolerance"
      - eval_time: 20m
        alertname: MusterServerDown
        exp_alerts:
          - exp_labels: {job: muster, instance: c, severity: warning}
            exp_annotations:
              summary: "Server c is unreachable"
              action: "Check journalctl -u muster. If the host is lost, replace the server."
              runbook: "docs/reference/alerts.md#musterserverdown"

  - name: 1 of 5 servers is down, and another failure is tolerated
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'up{job="muster", instance="b"}', values: '1x30'}
      - {series: 'up{job="muster", instance="c"}', values: '1x30'}
      - {series: 'up{job="muster", instance="d"}', values: '1x30'}
      - {series: 'up{job="muster", instance="e"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: MusterNoFaultTolerance}

  - name: no server knows a leader
    interval: 1m
    input_series:
      - {series: 'muster_raft_has_leader{job="muster", instance="a"}', values: '0x10'}
      - {series: 'muster_raft_has_leader{job="muster", instance="b"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: MusterNoLeader
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "muster has no leader; changes and joins are blocked"
              action: "Start servers until quorum is restored. If they are permanently lost, follow the runbook."
              runbook: "docs/reference/alerts.md#musternoleader"

  - name: frequent leader changes, a sealed server, and a lagging server with a slow disk
    interval: 1m
    input_series:
      - {series: 'muster_raft_leader_changes_total{job="muster", instance="a"}', values: '0+1x60'}
      - {series: 'muster_sealed{job="muster", instance="b"}', values: '1x60'}
      - {series: 'muster_raft_peer_lag_entries{job="muster", instance="a", peer="3"}', values: '5000x60'}
      - {series: 'muster_storage_flush_duration_seconds_bucket{job="muster", instance="c", le="0.25"}', values: '0+50x60'}
      - {series: 'muster_storage_flush_duration_seconds_bucket{job="muster", instance="c", le="0.5"}', values: '0+100x60'}
      - {series: 'muster_storage_flush_duration_seconds_bucket{job="muster", instance="c", le="+Inf"}', values: '0+100x60'}
      - {series: 'muster_raft_proposals_total{job="muster", instance="a", result="failed"}', values: '0+60x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: MusterFrequentLeaderChanges
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "muster had 15 leader changes in 15 minutes"
              action: "Check disk and network latency: muster_storage_flush_duration_seconds, muster_peer_round_trip_seconds."
              runbook: "docs/reference/alerts.md#musterfrequentleaderchanges"
      - eval_time: 30m
        alertname: MusterSealed
        exp_alerts:
          - exp_labels: {job: muster, instance: b, severity: critical}
            exp_annotations:
              summary: "b is sealed and cannot serve requests"
              action: "Restore the seal key. The server log shows the expected location. See deploy/README.md."
              runbook: "docs/reference/alerts.md#mustersealed"
      - eval_time: 30m
        alertname: MusterServerBehind
        exp_alerts:
          - exp_labels: {job: muster, peer: "3", severity: warning}
            exp_annotations:
              summary: "Server 3 of muster is 5000 entries behind"
              action: "Check the disk, network and log of that server."
              runbook: "docs/reference/alerts.md#musterserverbehind"
      - eval_time: 30m
        alertname: MusterDiskSlow
        exp_alerts:
          - exp_labels: {job: muster, instance: c, severity: warning}
            exp_annotations:
              summary: "99th percentile write latency is 495ms on c"
              action: "Move /var/lib/muster to a dedicated or faster disk."
              runbook: "docs/reference/alerts.md#musterdiskslow"
      - eval_time: 30m
        alertname: MusterProposalsFailing
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "Commands in muster are failing to commit"
              action: "Find the unreachable server with muster get servers."
              runbook: "docs/reference/alerts.md#musterproposalsfailing"

  - name: failed, stuck and pending machines are counted once across servers
    interval: 1m
    input_series:
      - {series: 'muster_nodes{job="muster", instance="a", role="worker", phase="Failed"}', values: '2x60'}
      - {series: 'muster_nodes{job="muster", instance="b", role="worker", phase="Failed"}', values: '2x60'}
      - {series: 'muster_nodes{job="muster", instance="b", role="control-plane", phase="Failed"}', values: '1x60'}
      - {series: 'muster_node_phase_age_seconds{job="muster", instance="a", phase="Joining"}', values: '0+60x60'}
      - {series: 'muster_node_phase_age_seconds{job="muster", instance="a", phase="PendingApproval"}', values: '0+60x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterMachineFailed
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "3 machines in muster failed to join and need intervention"
              action: "Find the cause with muster get nodes. Fix it and run muster node retry."
              runbook: "docs/reference/alerts.md#mustermachinefailed"
      - {eval_time: 15m, alertname: MusterMachineStuck}
      - eval_time: 20m
        alertname: MusterMachineStuck
        exp_alerts:
          - exp_labels: {job: muster, phase: Joining, severity: warning}
            exp_annotations:
              summary: "A machine of muster has been in Joining for 20m 0s"
              action: "Run muster get nodes to see the machine and what is blocking it."
              runbook: "docs/reference/alerts.md#mustermachinestuck"
      - {eval_time: 30m, alertname: MusterMachinePendingApproval}
      - eval_time: 40m
        alertname: MusterMachinePendingApproval
        exp_alerts:
          - exp_labels: {job: muster, severity: info}
            exp_annotations:
              summary: "A machine has been waiting for approval for 40m 0s"
              action: "Run muster get nodes, then muster node approve or muster node deny."
              runbook: "docs/reference/alerts.md#mustermachinependingapproval"

  - name: certificate renewal is overdue in one fleet and completes in another
    interval: 1m
    input_series:
      - {series: 'muster_control_planes_due_for_renewal{job="muster", instance="a"}', values: '2x120'}
      - {series: 'muster_control_plane_certificate_expiry_timestamp_seconds{job="muster", instance="a"}', values: '180000x120'}
      - {series: 'muster_control_planes_due_for_renewal{job="muster-b", instance="b"}', values: '0x115 3x5'}
      - {series: 'muster_control_plane_certificate_expiry_timestamp_seconds{job="muster-b", instance="b"}', values: '180000x120'}
    alert_rule_test:
      - eval_time: 2h
        alertname: MusterCertificatesNotRenewed
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "Certificate renewal is overdue on 2 control planes"
              action: "Run muster status to see the cause. If another control plane is down, muster cluster renew --force renews anyway."
              runbook: "docs/reference/alerts.md#mustercertificatesnotrenewed"
      - eval_time: 2h
        alertname: MusterControlPlaneCertificatesExpiring
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "A control plane certificate expires in 2d 0h 0m 0s and has not been renewed"
              action: "Run muster status to see the cause. If another control plane is down, muster cluster renew --force renews anyway."
              runbook: "docs/reference/alerts.md#mustercontrolplanecertificatesexpiring"

  - name: an expiring certificate, token guessing and file descriptor exhaustion
    interval: 1m
    input_series:
      - {series: 'muster_certificate_expiry_timestamp_seconds{job="muster", instance="a", name="front-proxy-ca.crt"}', values: '871200x120'}
      - {series: 'muster_authentication_failures_total{job="muster", instance="a", reason="token"}', values: '0+2x120'}
      - {series: 'process_open_fds{job="muster", instance="a"}', values: '900x120'}
      - {series: 'process_max_fds{job="muster", instance="a"}', values: '1000x120'}
    alert_rule_test:
      - eval_time: 2h
        alertname: MusterCertificateExpiring
        exp_alerts:
          - exp_labels: {job: muster, name: front-proxy-ca.crt, severity: warning}
            exp_annotations:
              summary: "Certificate front-proxy-ca.crt of muster expires in 10d 0h 0m 0s"
              action: "Find the cluster with muster describe cluster. Rotate cluster CAs with muster cluster rotate-ca."
              runbook: "docs/reference/alerts.md#mustercertificateexpiring"
      - eval_time: 2h
        alertname: MusterAuthenticationFailures
        exp_alerts:
          - exp_labels: {job: muster, reason: token, severity: warning}
            exp_annotations:
              summary: "30 identities were rejected in 15 minutes: token"
              action: "Check muster get events. Someone is guessing tokens, or an image contains an old token."
              runbook: "docs/reference/alerts.md#musterauthenticationfailures"
      - eval_time: 2h
        alertname: MusterFileDescriptorsLow
        exp_alerts:
          - exp_labels: {job: muster, instance: a, severity: warning}
            exp_annotations:
              summary: "a has used 90% of its file descriptor limit"
              action: "Raise LimitNOFILE in the unit. Each agent uses 1 descriptor."
              runbook: "docs/reference/alerts.md#musterfiledescriptorslow"

  - name: all servers are down
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '0x30'}
      - {series: 'up{job="muster", instance="b"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterAllServersDown
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "All servers of muster are unreachable"
              action: "Run systemctl start muster on each server."
              runbook: "docs/reference/alerts.md#musterallserversdown"

  - name: an isolated leader still reports itself as the leader
    interval: 1m
    input_series:
      - {series: 'muster_raft_has_leader{job="muster", instance="a"}', values: '1x30'}
      - {series: 'muster_raft_has_quorum{job="muster", instance="a"}', values: '0x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterNoQuorum
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "muster has lost quorum; changes and joins are blocked"
              action: "List the servers with muster get servers --stale. Start those that are down."
              runbook: "docs/reference/alerts.md#musternoquorum"

  - name: a rack is disconnected, and other machines are unhealthy
    interval: 1m
    input_series:
      - {series: 'muster_pool_disconnected_ratio{job="muster", instance="a"}', values: '0.25x30'}
      - {series: 'muster_node_disconnected_since_timestamp_seconds{job="muster", instance="a"}', values: '60x30'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="KubeletDown"}', values: '2x30'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="NotReady"}', values: '3x30'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="PreflightFailing"}', values: '4x30'}
      - {series: 'muster_nodes{job="muster", instance="a", role="worker", phase="Locked"}', values: '6x30'}
      - {series: 'muster_nodes{job="muster", instance="b", role="worker", phase="Locked"}', values: '6x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: MusterManyMachinesDisconnected
        exp_alerts:
          - exp_labels: {job: muster, severity: critical}
            exp_annotations:
              summary: "25% of a pool in muster is disconnected"
              action: "Find the pool with muster status. Check shared switches and power supplies."
              runbook: "docs/reference/alerts.md#mustermanymachinesdisconnected"
      - eval_time: 20m
        alertname: MusterMachineDisconnected
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "A machine in muster has been disconnected for 19m 0s"
              action: "Run muster status to see the machine, and whether it is unresponsive or its agent exited."
              runbook: "docs/reference/alerts.md#mustermachinedisconnected"
      - eval_time: 20m
        alertname: MusterKubeletDown
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "The kubelet is down on 2 machines in muster"
              action: "Find the machines with muster status. Run systemctl restart kubelet on each."
              runbook: "docs/reference/alerts.md#musterkubeletdown"
      - eval_time: 20m
        alertname: MusterMachineNotReady
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "3 machines in muster are no longer Ready"
              action: "Run muster status to see the machines and the cause."
              runbook: "docs/reference/alerts.md#mustermachinenotready"
      - eval_time: 20m
        alertname: MusterMachinePreflightFailing
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "4 machines in muster fail preflight checks"
              action: "Run muster status, or muster-agent preflight on each machine."
              runbook: "docs/reference/alerts.md#mustermachinepreflightfailing"
      - eval_time: 20m
        alertname: MusterMachineLocked
        exp_alerts:
          - exp_labels: {job: muster, severity: warning}
            exp_annotations:
              summary: "6 machines of muster are locked"
              action: "Run muster status to see the cause. If it is expected, run muster node unlock."
              runbook: "docs/reference/alerts.md#mustermachinelocked"

  - name: 1 server is partitioned, and all machines are disconnected for 1 minute after a restart
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'up{job="muster", instance="b"}', values: '0x30'}
      - {series: 'muster_raft_has_quorum{job="muster", instance="a"}', values: '1x30'}
      - {series: 'muster_raft_has_quorum{job="muster", instance="b"}', values: '0x30'}
      - {series: 'muster_pool_disconnected_ratio{job="muster", instance="a"}', values: '0x9 1 1 0x10'}
      - {series: 'muster_node_disconnected_since_timestamp_seconds{job="muster", instance="a"}', values: '0x9 600 600 0x10'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="KubeletDown"}', values: '0x30'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="NotReady"}', values: '0x30'}
      - {series: 'muster_nodes_unhealthy{job="muster", instance="a", problem="PreflightFailing"}', values: '0x30'}
      - {series: 'muster_nodes{job="muster", instance="a", role="worker", phase="Locked"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 11m, alertname: MusterAllServersDown}
      - {eval_time: 11m, alertname: MusterNoQuorum}
      - {eval_time: 11m, alertname: MusterManyMachinesDisconnected}
      - {eval_time: 11m, alertname: MusterMachineDisconnected}
      - {eval_time: 11m, alertname: MusterKubeletDown}
      - {eval_time: 11m, alertname: MusterMachineNotReady}
      - {eval_time: 11m, alertname: MusterMachinePreflightFailing}
      - {eval_time: 11m, alertname: MusterMachineLocked}
