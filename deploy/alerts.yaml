# Prometheus alerting rules for nodes, consumer groups, replicas and disks. Scrape /metrics on every node: each group is reported by its coordinator,
# each partition by its leader. The thresholds are starting points; use the group label to exclude groups that are allowed to lag.
# alerts.test.yaml tests the rules: promtool test rules deploy/alerts.test.yaml
groups:
  - name: millrace-nodes
    rules:
      - alert: MillraceNodeDown
        # Matches any target that exported Millrace metrics in the last day. The alert also matches itself, so it fires until the node is back.
        expr: >-
          up == 0 and on (job, instance) (
          last_over_time(millrace_broker_leaders[1d]) or last_over_time(millrace_controller_term[1d])
          or last_over_time(ALERTS{alertname="MillraceNodeDown"}[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Prometheus cannot scrape it. Restart it, and check its log for why it exited."
      - alert: MillraceCertificateEnds
        expr: millrace_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.listener }} expires soon"
          description: "{{ if gt $value 0.0 }}It expires in {{ $value | humanizeDuration }}{{ else }}It has expired{{ end }}. Run millrace security init DIRECTORY on the directory with the cluster's files, copy them to the nodes, and perform a rolling restart. A certificate in its own file is reloaded as soon as you replace the file."
      - alert: MillraceCertificateEnded
        expr: millrace_certificate_end_timestamp_seconds - time() < 3 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.listener }} expires within three days, or has expired"
          description: "New connections fail once it expires. Renew it now: run millrace security init DIRECTORY on the directory with the cluster's files, and perform a rolling restart with the new files."
      - alert: MillraceNoController
        expr: sum by (cluster_name) (millrace_controller_active) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no active controller"
          description: "Leaders cannot be elected, and topics cannot be changed. Start a majority of the voters."
      - alert: MillraceBrokersMissing
        # This also reports nodes that are no longer Prometheus targets, such as a pod that cannot start.
        expr: max by (cluster_name) (millrace_controller_brokers{state="fenced"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers are not serving clients"
          description: "They are registered, but down or not ready. millrace cluster describe lists them. Restart them, or remove a lost one: millrace cluster drain ID --remove."
      - alert: MillraceVotersMissing
        expr: max by (cluster_name) (millrace_controller_voters{state="offline"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers are not responding"
          description: "Without a majority of voters, topics cannot be changed. millrace quorum describe lists them. Restart them, or remove a lost one: millrace quorum remove-controller ID."
  - name: millrace-groups
    rules:
      - alert: MillraceGroupLagGrows
        # The lag is over a minute, and consistently larger than ten minutes earlier. The labels stay the same when another node becomes the coordinator.
        expr: >-
          max by (cluster_name, group) (kafka_consumergroup_group_max_lag_seconds) > 60
          and max by (cluster_name, group) (kafka_consumergroup_group_sum_lag)
          > max by (cluster_name, group) (kafka_consumergroup_group_sum_lag offset 10m)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The consumer lag of group {{ $labels.group }} is growing"
          description: "It is {{ $value | humanizeDuration }} behind, and further than ten minutes ago. millrace group lag {{ $labels.group }} shows its partitions."
      - alert: MillraceGroupStopped
        expr: max by (cluster_name, group) (millrace_consumergroup_status{status="STOP"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} has stopped"
          description: "It has stopped committing on a partition that has unread records. millrace group lag {{ $labels.group }} shows which."
      - alert: MillraceGroupStalled
        expr: max by (cluster_name, group) (millrace_consumergroup_status{status="STALL"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} is stuck at a record"
          description: "It keeps committing the same offset although there are unread records. The cause is often a poison record."
      - alert: MillraceGroupNearRetention
        # With a retention of less than two hours, fires when half of it has passed.
        expr: >-
          min by (cluster_name, group) (millrace_consumergroup_seconds_to_retention) < 3600
          unless min by (cluster_name, group) (millrace_consumergroup_seconds_to_retention)
          > max by (cluster_name, group) (kafka_consumergroup_group_max_lag_seconds)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} is about to lose records"
          description: "Retention deletes an unread record in {{ $value | humanizeDuration }} (0s means that it already has). Raise retention.ms of the topic, or speed up the consumers."
      - alert: MillraceGroupRebalancesTooOften
        expr: sum by (cluster_name, group) (increase(millrace_consumergroup_rebalances_total[10m])) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} keeps rebalancing"
          description: "{{ printf \"%.0f\" $value }} rebalances in ten minutes. millrace group rebalances {{ $labels.group }} shows which members cause them."
      - alert: MillraceGroupRebalancesSlowly
        expr: sum by (cluster_name, group) (increase(millrace_consumergroup_rebalance_seconds_sum[10m])) > 120
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} spends too much time rebalancing"
          description: "{{ $value | humanizeDuration }} of the last ten minutes. millrace group rebalances {{ $labels.group }} shows the slow rebalances."
  - name: millrace-replicas
    rules:
      - alert: MillracePartitionsRefuseWrites
        expr: millrace_broker_under_min_isr_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} leads partitions that reject acks=all writes"
          description: "{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas."
      - alert: MillracePartitionsUnderReplicated
        expr: millrace_broker_under_replicated_partitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leads under-replicated partitions"
          description: "{{ $value }} partitions have replicas that are out of sync."
      - alert: MillracePartitionsWithoutLeader
        # Every broker reports the same number, so one alert is enough.
        expr: max by (cluster_name) (millrace_cluster_leaderless_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "They cannot be written or read. The active controller logs which nodes or log directories they are waiting for."
      - alert: MillraceTransactionStaysOpen
        # Longer than transaction.max.timeout.ms plus the time to abort it.
        expr: millrace_broker_oldest_transaction_seconds > 1000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot complete a transaction"
          description: "It has been open for {{ $value | humanizeDuration }} and blocks read_committed consumers. millrace transaction list --open-for PT15M shows its transactional ID."
      - alert: MillraceReplicasDamaged
        # Corrupt replicas are replaced within seconds, so a gauge would miss them. A node often finds them during startup, before the first scrape,
        # where increase() misses them. For an hour after a start, the whole counter is therefore used. A start shows as a minute without a scrape, so scrape at
        # least once a minute. (A range of 1m would include the scrape before that minute.)
        expr: >-
          increase(millrace_broker_quarantines_total[1h]) > 0 or millrace_broker_quarantines_total > 0
          and count_over_time(last_over_time(millrace_broker_quarantines_total[59s999ms])[1h:1m])
          < scalar(count_over_time(vector(1)[1h:1m]))
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found corrupt or missing logs"
          description: "{{ printf \"%.0f\" $value }} in the last hour. The node's log has the details. Check the disk, which is likely to fail again."
      - alert: MillraceNodeStalls
        # A node whose event loop is blocked for too long loses partition leadership.
        expr: rate(millrace_broker_stalled_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} is blocked"
          description: "{{ $value | humanizePercentage }} of the time. The machine is short of CPU or memory."
  - name: millrace-disks
    rules:
      - alert: MillraceDiskOffline
        expr: millrace_broker_directory_state{state="offline"} == 1
        labels: { severity: critical }
        annotations:
          summary: "Log directory {{ $labels.directory }} on {{ $labels.instance }} is offline"
          description: "It could not be read or written. Repair the disk and restart the node, or remove the directory from log.dirs."
      - alert: MillraceDiskFull
        expr: millrace_broker_directory_state{state="full"} == 1
        labels: { severity: critical }
        annotations:
          summary: "Log directory {{ $labels.directory }} on {{ $labels.instance }} is full"
          description: "It accepts no records. Free up space, or lower retention.ms or retention.bytes of large topics."
      - alert: MillraceDiskStalled
        expr: millrace_broker_directory_state{state="stalled"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} is not responding"
          description: "Other in-sync replicas lead its partitions until it responds again. Check the disk and its mount."
      - alert: MillraceMetadataDiskStalled
        expr: millrace_controller_disk_stalled == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of the metadata log on {{ $labels.instance }} is slow, hung or full"
          description: "The node becomes the active controller only if no other voter can. Check the disk and its mount."
      - alert: MillraceBrokerIsolated
        expr: millrace_broker_isolated == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach a controller and redirects clients to other brokers"
          description: "Check the network between the nodes, and that the other nodes are running."
      - alert: MillraceClocksDisagree
        expr: millrace_cluster_wrong_clocks > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} sees clocks in the cluster that differ by more than a minute"
          description: "The log of the broker names the nodes. Synchronize their clocks with NTP. Retention may be late until then."
      - alert: MillraceClockJumped
        expr: millrace_broker_clock_uncertainty_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The time of {{ $labels.instance }} changed by more than an hour, and no other broker confirms it"
          description: "This is expected after the whole cluster was down. If the date is wrong, correct it within an hour, before retention uses it."
      - alert: MillraceDiskFillsUp
        # Little space is left, or the trend of the last six hours fills the disk within four.
        expr: >-
          millrace_broker_directory_free_bytes and (
          millrace_broker_directory_free_bytes < 0.15 * millrace_broker_directory_total_bytes
          or millrace_broker_directory_free_bytes < 2e9
          or predict_linear(millrace_broker_directory_free_bytes[6h], 4 * 3600) < 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} is filling up"
          description: "{{ $value | humanize1024 }}B are left. Free up space, or lower retention.ms or retention.bytes of large topics."
      - alert: MillraceCompactionStands
        expr: millrace_broker_compaction_waiting_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Compaction in {{ $labels.directory }} on {{ $labels.instance }} is behind"
          description: "A log has been due for {{ $value | humanizeDuration }}. Check the node's log for failures. If there are none, raise log.cleaner.io.max.bytes.per.second."
      - alert: MillraceCompactionFails
        expr: increase(millrace_broker_compaction_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Compaction in {{ $labels.directory }} on {{ $labels.instance }} is failing"
          description: "{{ printf \"%.0f\" $value }} failures in the last hour. The node's log has the details."
  - name: millrace-scheduler
    rules:
      - alert: MillraceScheduledRecordsOverdue
        expr: millrace_scheduler_overdue_seconds > 60
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled records of topic {{ $labels.topic }} are overdue"
          description: "The first has been due for {{ $value | humanizeDuration }}. /readyz of {{ $labels.instance }} has the last error. If it has none, check scheduler.enable of the topic."
      - alert: MillraceScheduleNotLoaded
        expr: millrace_scheduler_loaded == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The schedule of topic {{ $labels.topic }} is not loaded"
          description: "{{ $labels.instance }} delivers none of its records until it has read the schedule topic. Check the node's /readyz and log."
  - name: millrace-tiered-storage
    rules:
      - alert: MillraceUploadsBehind
        expr: millrace_tiered_oldest_pending_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Uploads of topic {{ $labels.topic }} on {{ $labels.instance }} are behind"
          description: "A segment has waited for {{ $value | humanizeDuration }}, and stays on disk. Check the node's log for errors of the bucket, then open transactions and remote.log.manager.copy.max.bytes.per.second."
      - alert: MillraceBucketRequestsFail
        expr: rate(millrace_tiered_request_failures_total[5m]) / rate(millrace_tiered_requests_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Requests of {{ $labels.instance }} to the bucket are failing"
          description: "{{ $value | humanizePercentage }} of the {{ $labels.operation }} requests fail. Check the network, the credentials and the bucket's permissions."
      - alert: MillraceBucketNotOwned
        expr: millrace_tiered_ownership{state!="owned"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not write to the bucket"
          description: "Its ownership is {{ $labels.state }}. The node's /readyz and log have the reason."
      - alert: MillraceClusterSnapshotOld
        expr: millrace_tiered_snapshot_age_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster's snapshot in the bucket is old"
          description: "A restore would lack the topics and group offsets of the last {{ $value | humanizeDuration }}. Check the log of {{ $labels.instance }}."
      - alert: MillraceBackupOld
        expr: max by (job) (millrace_backup_age_seconds > millrace_backup_interval_seconds + 900)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The newest restore point of {{ $labels.job }} is old"
          description: "A restore would lose the last {{ $value | humanizeDuration }}. Run millrace doctor, which has the last failure."
