# Alerts for Muster. Prometheus scrapes each server's port 9080 as one job for each fleet: see docs/monitoring.md.
# Every server knows the state of the whole fleet, so what is said of machines is the maximum over the servers, not their sum.
groups:
  - name: muster
    rules:
      - alert: MusterServerDown
        expr: up{job=~"muster.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "Look at its log: journalctl -u muster. If the host is lost, give its place to a new server: docs/servers.md."
          runbook: "docs/operations.md#musterserverdown"

      - alert: MusterNoLeader
        expr: max by (job) (muster_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing changes, and no machine joins"
          action: "Bring back servers until more than half of them run. If they are lost for good: docs/servers.md, \"Lose the majority\"."
          runbook: "docs/operations.md#musternoleader"

      - alert: MusterAllServersDown
        expr: max by (job) (up{job=~"muster.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No server of {{ $labels.job }} answers"
          action: "On each server's host: systemctl start muster."
          runbook: "docs/operations.md#musterallserversdown"

      - alert: MusterNoMajority
        expr: max by (job) (muster_raft_has_majority) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No majority of the servers of {{ $labels.job }} answers: nothing changes, and no machine joins"
          action: "muster server list --stale names the servers. Start those that are down."
          runbook: "docs/operations.md#musternomajority"

      - alert: MusterNoServerToSpare
        expr: >-
          (count by (job) (up{job=~"muster.*"} == 1) <= floor(count by (job) (up{job=~"muster.*"}) / 2) + 1)
          and on (job) (count by (job) (up{job=~"muster.*"} == 0))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The next server that {{ $labels.job }} loses stops it"
          action: "Bring back a server that is down, or replace it: muster server list."
          runbook: "docs/operations.md#musternoservertospare"

      - alert: MusterLeaderChangesOften
        expr: max by (job) (increase(muster_raft_leader_changes_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} had {{ $value | printf \"%.0f\" }} changes of leader in 15 minutes"
          action: "Look for a slow disk or network between the servers: muster_storage_flush_duration_seconds, muster_peer_round_trip_seconds."
          runbook: "docs/operations.md#musterleaderchangesoften"

      - alert: MusterSealed
        expr: muster_sealed == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} waits for its seal key and serves nobody"
          action: "Its log says where it looks for the key: deploy/README.md."
          runbook: "docs/operations.md#mustersealed"

      - alert: MusterServerBehind
        expr: max by (job, peer) (muster_raft_peer_lag_entries) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.peer }} of {{ $labels.job }} is {{ $value }} entries behind"
          action: "Look at its disk, its network and its log."
          runbook: "docs/operations.md#musterserverbehind"

      - alert: MusterDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(muster_storage_flush_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One durable write in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Give /var/lib/muster a disk of its own, or a faster one."
          runbook: "docs/operations.md#musterdiskslow"

      - alert: MusterCommandsFail
        expr: sum by (job) (rate(muster_raft_proposals_total{result="failed"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Commands of {{ $labels.job }} are not committed"
          action: "muster server list shows which server does not answer."
          runbook: "docs/operations.md#mustercommandsfail"

      # Two minutes are longer than agents need to come back after a restart of all servers.
      - alert: MusterManyMachinesAway
        expr: max by (job) (muster_pool_away_ratio) >= 0.1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of a pool of {{ $labels.job }} is away"
          action: "muster status names the pool. Look at what its machines share: a switch, a power supply."
          runbook: "docs/operations.md#mustermanymachinesaway"

      - alert: MusterMachineAway
        expr: time() - min by (job) (muster_node_away_since_timestamp_seconds > 0) > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A machine of {{ $labels.job }} has been away for {{ $value | humanizeDuration }}"
          action: "muster status names it, and says whether it fell silent or its agent ended."
          runbook: "docs/operations.md#mustermachineaway"

      - alert: MusterKubeletDown
        expr: max by (job) (muster_nodes_in_trouble{trouble="KubeletDown"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The kubelet does not run on {{ $value }} machines of {{ $labels.job }}"
          action: "muster status names them. On each: systemctl restart kubelet."
          runbook: "docs/operations.md#musterkubeletdown"

      - alert: MusterMachineNotReady
        expr: max by (job) (muster_nodes_in_trouble{trouble="NotReady"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} are not Ready any more"
          action: "muster status names them and says why."
          runbook: "docs/operations.md#mustermachinenotready"

      - alert: MusterMachineUnfit
        expr: max by (job) (muster_nodes_in_trouble{trouble="Unfit"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} are not fit to join"
          action: "muster status says what they lack. On each: muster-agent preflight."
          runbook: "docs/operations.md#mustermachineunfit"

      - alert: MusterClusterDown
        expr: max by (job, cluster, type) (muster_cluster_condition{status="false", type=~"EtcdQuorum|EtcdWritable|APIAccess|EndpointReady|DNSReady"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.type }} is False in cluster {{ $labels.cluster }} of {{ $labels.job }}"
          action: "muster status names the cause and the fix."
          runbook: "docs/operations.md#musterclusterdown"

      - alert: MusterClusterDegraded
        expr: >-
          max by (job, cluster, type) (muster_cluster_condition{status="false", type!~"EtcdQuorum|EtcdWritable|APIAccess|EndpointReady|DNSReady|SnapshotRecent"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.type }} is False in cluster {{ $labels.cluster }} of {{ $labels.job }}"
          action: "muster status names the cause and the fix."
          runbook: "docs/operations.md#musterclusterdegraded"

      - alert: MusterClusterUnknown
        expr: max by (job, cluster) (muster_cluster_condition{status="unknown"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The health of cluster {{ $labels.cluster }} of {{ $labels.job }} is unknown"
          action: "muster cluster describe shows what cannot be observed, and why."
          runbook: "docs/operations.md#musterclusterunknown"

      - alert: MusterMaintenanceStopped
        expr: max by (job) (muster_maintenance_stopped) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An upgrade or a reboot has stopped in {{ $value }} clusters of {{ $labels.job }}"
          action: "muster status names the machine, and says why."
          runbook: "docs/operations.md#mustermaintenancestopped"

      - alert: MusterMaintenanceSlow
        expr: time() - min by (job) (muster_maintenance_progress_timestamp_seconds > 0) > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An upgrade, a reboot or a drain in {{ $labels.job }} has made no progress for {{ $value | humanizeDuration }}"
          action: "muster status says what it waits for."
          runbook: "docs/operations.md#mustermaintenanceslow"

      - alert: MusterEtcdSnapshotOld
        expr: max by (job, cluster) (muster_cluster_condition{status="false", type="SnapshotRecent"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} of {{ $labels.job }} has had no snapshot of its etcd for hours"
          action: "muster status says why."
          runbook: "docs/operations.md#musteretcdsnapshotold"

      - alert: MusterEtcdSnapshotLacksCopies
        expr: max by (job) (muster_etcd_snapshots_lacking_copies) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The newest snapshot of {{ $value }} clusters of {{ $labels.job }} is on too few servers"
          action: "muster cluster snapshot list names the servers that have it. Make room on the disks of the others."
          runbook: "docs/operations.md#musteretcdsnapshotlackscopies"

      - alert: MusterMachineLocked
        expr: sum by (job) (max by (job, role) (muster_nodes{phase="Locked"})) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} are locked"
          action: "muster status says why. If all is right: muster node unlock."
          runbook: "docs/operations.md#mustermachinelocked"

      - alert: MusterMachineFailed
        expr: sum by (job) (max by (job, role) (muster_nodes{phase="Failed"})) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} machines of {{ $labels.job }} have failed and do not get on by themselves"
          action: "muster get nodes shows why. Then muster node retry."
          runbook: "docs/operations.md#mustermachinefailed"

      - alert: MusterMachineStuck
        expr: >-
          max by (job, phase) (muster_node_phase_age_seconds{phase=~"Approved|Preflight|Initialising|WaitingForToken|Preparing|JoiningEtcd|Joining|WaitingForNodeReady"}) > 900
        labels: {severity: warning}
        annotations:
          summary: "A machine of {{ $labels.job }} has been in {{ $labels.phase }} for {{ $value | humanizeDuration }}"
          action: "muster get nodes names it and what it waits for."
          runbook: "docs/operations.md#mustermachinestuck"

      - alert: MusterMachineWaitsForApproval
        expr: max by (job) (muster_node_phase_age_seconds{phase="PendingApproval"}) > 1800
        labels: {severity: info}
        annotations:
          summary: "A machine waits for a person since {{ $value | humanizeDuration }}"
          action: "muster get nodes, then muster node approve or muster node deny."
          runbook: "docs/operations.md#mustermachinewaitsforapproval"

      # Web certificates are renewed by others, often 30 days before their end; the rest is changed by people.
      - alert: MusterCertificateEnds
        expr: >-
          min by (job, name) (muster_certificate_expiry_timestamp_seconds{name!~"discovery|dashboard"}) - time() < 30 * 86400
          or min by (job, name) (muster_certificate_expiry_timestamp_seconds{name=~"discovery|dashboard"}) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.name }} of {{ $labels.job }} ends in {{ $value | humanizeDuration }}"
          action: "muster cluster describe names the cluster. Authorities of clusters are renewed in Kubernetes' own way."
          runbook: "docs/operations.md#mustercertificateends"

      - alert: MusterCertificatesNotRenewed
        expr: max by (job) (muster_control_planes_due_for_renewal) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificates of {{ $value }} control planes are due, and are not renewed"
          action: "muster status says why. muster cluster renew --force renews beside a control plane that is down."
          runbook: "docs/operations.md#mustercertificatesnotrenewed"

      - alert: MusterCertificatesRunOut
        expr: >-
          max by (job) (muster_control_plane_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
          and max by (job) (muster_control_planes_due_for_renewal) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "A certificate of a control plane ends in {{ $value | humanizeDuration }}, and is not renewed"
          action: "muster status says why. muster cluster renew --force renews beside a control plane that is down."
          runbook: "docs/operations.md#mustercertificatesrunout"

      - alert: MusterStrangers
        expr: sum by (job, reason) (increase(muster_authentication_failures_total{reason!="handshake"}[15m])) > 20
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} identities were refused in 15 minutes: {{ $labels.reason }}"
          action: "muster get events names them. Somebody guesses, or an image holds an old token."
          runbook: "docs/operations.md#musterstrangers"

      - alert: MusterFewFilesLeft
        expr: process_open_fds{job=~"muster.*"} / process_max_fds{job=~"muster.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of the files that it may open"
          action: "Raise LimitNOFILE in its unit: each agent takes one."
          runbook: "docs/operations.md#musterfewfilesleft"
