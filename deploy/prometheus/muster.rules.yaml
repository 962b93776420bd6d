# Alerts for Muster. Prometheus scrapes each server's port 9080 as one job for each fleet: see docs/admin/monitoring.md.
# Every server reports the whole fleet, so machine metrics are aggregated with max, not sum.
groups:
  - name: muster
    rules:
      - alert: MusterServerDown
        expr: up{job=~"muster.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.instance }} is unreachable"
          action: "Check journalctl -u muster. If the host is lost, replace the server."
          runbook: "docs/reference/alerts.md#musterserverdown"

      - alert: MusterNoLeader
        expr: max by (job) (muster_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader; changes and joins are blocked"
          action: "Start servers until quorum is restored. If they are permanently lost, follow the runbook."
          runbook: "docs/reference/alerts.md#musternoleader"

      - alert: MusterAllServersDown
        expr: max by (job) (up{job=~"muster.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "All servers of {{ $labels.job }} are unreachable"
          action: "Run systemctl start muster on each server."
          runbook: "docs/reference/alerts.md#musterallserversdown"

      - alert: MusterNoQuorum
        expr: max by (job) (muster_raft_has_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has lost quorum; changes and joins are blocked"
          action: "List the servers with muster get servers --stale. Start those that are down."
          runbook: "docs/reference/alerts.md#musternoquorum"

      - alert: MusterNoFaultTolerance
        expr: >-
          (count by (job) (up{job=~"muster.*"} == 1) <= floor(count by (job) (up{job=~"muster.*"}) / 2) + 1)
          and on (job) (count by (job) (up{job=~"muster.*"} == 0))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} will lose quorum if another server fails"
          action: "Find the failed server with muster get servers. Start or replace it."
          runbook: "docs/reference/alerts.md#musternofaulttolerance"

      - alert: MusterFrequentLeaderChanges
        expr: max by (job) (increase(muster_raft_leader_changes_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} had {{ $value | printf \"%.0f\" }} leader changes in 15 minutes"
          action: "Check disk and network latency: muster_storage_flush_duration_seconds, muster_peer_round_trip_seconds."
          runbook: "docs/reference/alerts.md#musterfrequentleaderchanges"

      - alert: MusterSealed
        expr: muster_sealed == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is sealed and cannot serve requests"
          action: "Restore the seal key. The server log shows the expected location. See deploy/README.md."
          runbook: "docs/reference/alerts.md#mustersealed"

      - alert: MusterServerBehind
        expr: max by (job, peer) (muster_raft_peer_lag_entries) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.peer }} of {{ $labels.job }} is {{ $value }} entries behind"
          action: "Check the disk, network and log of that server."
          runbook: "docs/reference/alerts.md#musterserverbehind"

      - alert: MusterDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(muster_storage_flush_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "99th percentile write latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Move /var/lib/muster to a dedicated or faster disk."
          runbook: "docs/reference/alerts.md#musterdiskslow"

      - alert: MusterProposalsFailing
        expr: sum by (job) (rate(muster_raft_proposals_total{result="failed"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Commands in {{ $labels.job }} are failing to commit"
          action: "Find the unreachable server with muster get servers."
          runbook: "docs/reference/alerts.md#musterproposalsfailing"

      # Agents reconnect within 2 minutes after all servers restart.
      - alert: MusterManyMachinesDisconnected
        expr: max by (job) (muster_pool_disconnected_ratio) >= 0.1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of a pool in {{ $labels.job }} is disconnected"
          action: "Find the pool with muster status. Check shared switches and power supplies."
          runbook: "docs/reference/alerts.md#mustermanymachinesdisconnected"

      - alert: MusterMachineDisconnected
        expr: time() - min by (job) (muster_node_disconnected_since_timestamp_seconds > 0) > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A machine in {{ $labels.job }} has been disconnected for {{ $value | humanizeDuration }}"
          action: "Run muster status to see the machine, and whether it is unresponsive or its agent exited."
          runbook: "docs/reference/alerts.md#mustermachinedisconnected"

      - alert: MusterKubeletDown
        expr: max by (job) (muster_nodes_unhealthy{problem="KubeletDown"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The kubelet is down on {{ $value }} machines in {{ $labels.job }}"
          action: "Find the machines with muster status. Run systemctl restart kubelet on each."
          runbook: "docs/reference/alerts.md#musterkubeletdown"

      - alert: MusterMachineNotReady
        expr: max by (job) (muster_nodes_unhealthy{problem="NotReady"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines in {{ $labels.job }} are no longer Ready"
          action: "Run muster status to see the machines and the cause."
          runbook: "docs/reference/alerts.md#mustermachinenotready"

      - alert: MusterMachinePreflightFailing
        expr: max by (job) (muster_nodes_unhealthy{problem="PreflightFailing"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines in {{ $labels.job }} fail preflight checks"
          action: "Run muster status, or muster-agent preflight on each machine."
          runbook: "docs/reference/alerts.md#mustermachinepreflightfailing"

      - alert: MusterClusterDown
        expr: max by (job, cluster, type) (muster_cluster_condition{status="false", type=~"EtcdQuorum|EtcdWritable|APIAccess|EndpointReady|DNSReady"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.type }} is False in cluster {{ $labels.cluster }} of {{ $labels.job }}"
          action: "Run muster status to see the cause and the fix."
          runbook: "docs/reference/alerts.md#musterclusterdown"

      - alert: MusterClusterDegraded
        expr: >-
          max by (job, cluster, type) (muster_cluster_condition{status="false", type!~"EtcdQuorum|EtcdWritable|APIAccess|EndpointReady|DNSReady|SnapshotRecent|RestoreVerified|ConfigurationApplied|Drifted"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.type }} is False in cluster {{ $labels.cluster }} of {{ $labels.job }}"
          action: "Run muster status to see the cause and the fix."
          runbook: "docs/reference/alerts.md#musterclusterdegraded"

      - alert: MusterClusterDrifted
        expr: max by (job, cluster) (muster_cluster_condition{status="true", type="Drifted"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} of {{ $labels.job }} has drifted from its cluster file"
          action: "muster describe cluster shows the local changes, and the lines that keep them."
          runbook: "docs/reference/alerts.md#musterclusterdrifted"

      - alert: MusterClusterUnknown
        expr: max by (job, cluster) (muster_cluster_condition{status="unknown"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The health of cluster {{ $labels.cluster }} of {{ $labels.job }} is unknown"
          action: "muster describe cluster shows what cannot be observed, and why."
          runbook: "docs/reference/alerts.md#musterclusterunknown"

      - alert: MusterMaintenanceStopped
        expr: max by (job) (muster_maintenance_stopped) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An upgrade or a reboot has stopped in {{ $value }} clusters of {{ $labels.job }}"
          action: "Run muster status to see the machine and the cause."
          runbook: "docs/reference/alerts.md#mustermaintenancestopped"

      - alert: MusterMaintenanceSlow
        expr: time() - min by (job) (muster_maintenance_progress_timestamp_seconds > 0) > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An upgrade, a reboot or a drain in {{ $labels.job }} has made no progress for {{ $value | humanizeDuration }}"
          action: "Run muster status to see what is blocking it."
          runbook: "docs/reference/alerts.md#mustermaintenanceslow"

      - alert: MusterEtcdSnapshotOld
        expr: max by (job, cluster) (muster_cluster_condition{status="false", type="SnapshotRecent"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} of {{ $labels.job }} has no recent etcd snapshot"
          action: "Run muster status to see the cause."
          runbook: "docs/reference/alerts.md#musteretcdsnapshotold"

      - alert: MusterRestoreNotVerified
        expr: max by (job, cluster) (muster_cluster_condition{status=~"false|unknown", type="RestoreVerified"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The restore drill of cluster {{ $labels.cluster }} of {{ $labels.job }} has failed or is overdue"
          action: "Run muster status to see the cause."
          runbook: "docs/reference/alerts.md#musterrestorenotverified"

      - alert: MusterEtcdSnapshotUnderReplicated
        expr: max by (job) (muster_etcd_snapshots_under_replicated) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The newest etcd snapshot of {{ $value }} clusters in {{ $labels.job }} is on too few servers"
          action: "Run muster get snapshots to see which servers have it. Free disk space on the others."
          runbook: "docs/reference/alerts.md#musteretcdsnapshotunderreplicated"

      - alert: MusterBackupOld
        expr: max by (job) (muster_backup_overdue) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no recent scheduled backup"
          action: "Run muster status to see the cause."
          runbook: "docs/reference/alerts.md#musterbackupold"

      - alert: MusterMachineLocked
        expr: sum by (job) (max by (job, role) (muster_nodes{phase="Locked"})) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} are locked"
          action: "Run muster status to see the cause. If it is expected, run muster node unlock."
          runbook: "docs/reference/alerts.md#mustermachinelocked"

      - alert: MusterMachineFailed
        expr: sum by (job) (max by (job, role) (muster_nodes{phase="Failed"})) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines in {{ $labels.job }} failed to join and need intervention"
          action: "Find the cause with muster get nodes. Fix it and run muster node retry."
          runbook: "docs/reference/alerts.md#mustermachinefailed"

      - alert: MusterMachineStuck
        expr: >-
          max by (job, phase) (muster_node_phase_age_seconds{phase=~"Approved|Preflight|Initialising|WaitingForToken|Preparing|JoiningEtcd|Joining|WaitingForNodeReady"}) > 900
        labels: {severity: warning}
        annotations:
          summary: "A machine of {{ $labels.job }} has been in {{ $labels.phase }} for {{ $value | humanizeDuration }}"
          action: "Run muster get nodes to see the machine and what is blocking it."
          runbook: "docs/reference/alerts.md#mustermachinestuck"

      - alert: MusterMachinePendingApproval
        expr: max by (job) (muster_node_phase_age_seconds{phase="PendingApproval"}) > 1800
        labels: {severity: info}
        annotations:
          summary: "A machine has been waiting for approval for {{ $value | humanizeDuration }}"
          action: "Run muster get nodes, then muster node approve or muster node deny."
          runbook: "docs/reference/alerts.md#mustermachinependingapproval"

      # External tools often renew web certificates 30 days before expiry. The other certificates are rotated manually.
      - alert: MusterCertificateExpiring
        expr: >-
          min by (job, name) (muster_certificate_expiry_timestamp_seconds{name!~"discovery|dashboard"}) - time() < 30 * 86400
          or min by (job, name) (muster_certificate_expiry_timestamp_seconds{name=~"discovery|dashboard"}) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Certificate {{ $labels.name }} of {{ $labels.job }} expires in {{ $value | humanizeDuration }}"
          action: "Find the cluster with muster describe cluster. Rotate cluster CAs with muster cluster rotate-ca."
          runbook: "docs/reference/alerts.md#mustercertificateexpiring"

      - alert: MusterCertificatesNotRenewed
        expr: max by (job) (muster_control_planes_due_for_renewal) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Certificate renewal is overdue on {{ $value }} control planes"
          action: "Run muster status to see the cause. If another control plane is down, muster cluster renew --force renews anyway."
          runbook: "docs/reference/alerts.md#mustercertificatesnotrenewed"

      - alert: MusterControlPlaneCertificatesExpiring
        expr: >-
          max by (job) (muster_control_plane_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
          and max by (job) (muster_control_planes_due_for_renewal) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "A control plane certificate expires in {{ $value | humanizeDuration }} and has not been renewed"
          action: "Run muster status to see the cause. If another control plane is down, muster cluster renew --force renews anyway."
          runbook: "docs/reference/alerts.md#mustercontrolplanecertificatesexpiring"

      - alert: MusterAuthenticationFailures
        expr: sum by (job, reason) (increase(muster_authentication_failures_total{reason!="handshake"}[15m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} identities were rejected in 15 minutes: {{ $labels.reason }}"
          action: "Check muster get events. Someone is guessing tokens, or an image contains an old token."
          runbook: "docs/reference/alerts.md#musterauthenticationfailures"

      - alert: MusterFileDescriptorsLow
        expr: process_open_fds{job=~"muster.*"} / process_max_fds{job=~"muster.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptor limit"
          action: "Raise LimitNOFILE in the unit. Each agent uses 1 descriptor."
          runbook: "docs/reference/alerts.md#musterfiledescriptorslow"
