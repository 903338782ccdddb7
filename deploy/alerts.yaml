# Prometheus's alert rules for nodes, consumer groups, replicas and disks. Scrape /metrics of every node: each group is reported by its coordinator,
# each partition by its leader. The thresholds are starting points; leave out groups that may be far behind by their label.
# alerts.test.yaml tests the rules: promtool test rules deploy/alerts.test.yaml
groups:
  - name: millrace-nodes
    rules:
      - alert: MillraceNodeDown
        # A target of any scrape job that had Millrace's metrics within a day. The alert itself counts, too, so it lasts until the node is up again.
        expr: >-
          up == 0 and on (job, instance) (
          last_over_time(millrace_broker_leaders[1d]) or last_over_time(millrace_controller_term[1d])
          or last_over_time(ALERTS{alertname="MillraceNodeDown"}[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Prometheus gets no metrics from it. Start it again, and see its log for why it ended."
      - alert: MillraceCertificateEnds
        expr: millrace_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.listener }} ends soon"
          description: "Clients and nodes refuse it {{ if gt $value 0.0 }}in {{ $value | humanizeDuration }}{{ else }}already{{ end }}. Make new ones with the command that made the cluster's files, in the same folder: millrace security init FOLDER. Copy them to the nodes, and restart one node after the other. A certificate in a file of its own is used as soon as the file is replaced."
      - alert: MillraceCertificateEnded
        expr: millrace_certificate_end_timestamp_seconds - time() < 3 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.listener }} ends within three days, or has ended"
          description: "New connections fail then. Make new certificates now: millrace security init FOLDER, in the folder of the cluster's files; then restart one node after the other with them."
      - alert: MillraceNoController
        expr: sum by (cluster_name) (millrace_controller_active) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no active controller"
          description: "No leader is elected, and topics cannot be changed. Start most nodes of controller.quorum.voters."
      - alert: MillraceBrokersMissing
        # This also reports nodes that are no targets of Prometheus any more, such as a pod that cannot start.
        expr: max by (cluster_name) (millrace_controller_brokers{state="fenced"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} brokers do not serve clients"
          description: "The controller knows them, but they are down or not ready. millrace cluster describe names them. Start them again, or remove a lost one: millrace cluster drain ID --remove."
      - alert: MillraceVotersMissing
        expr: max by (cluster_name) (millrace_controller_voters{state="offline"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} controllers do not answer"
          description: "If half of them are down, topics cannot be changed. millrace quorum describe names them. Start them again, or replace a lost one: millrace quorum remove-controller ID."
  - name: millrace-groups
    rules:
      - alert: MillraceGroupLagGrows
        # Behind by more than it was ten minutes ago, all the time, and not by a little. The labels stay the same when another node becomes the coordinator.
        expr: >-
          max by (cluster_name, group) (kafka_consumergroup_group_max_lag_seconds) > 60
          and max by (cluster_name, group) (kafka_consumergroup_group_sum_lag)
          > max by (cluster_name, group) (kafka_consumergroup_group_sum_lag offset 10m)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} falls behind"
          description: "It is {{ $value | humanizeDuration }} behind, and further than ten minutes ago. millrace group lag {{ $labels.group }} shows its partitions."
      - alert: MillraceGroupStopped
        expr: max by (cluster_name, group) (millrace_consumergroup_status{status="STOP"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} has stopped"
          description: "It commits nothing any more on a partition that has records left to read. millrace group lag {{ $labels.group }} shows which."
      - alert: MillraceGroupStalled
        expr: max by (cluster_name, group) (millrace_consumergroup_status{status="STALL"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} is stuck at a record"
          description: "It commits the same offset again and again, with records left to read: often a record that it cannot process."
      - alert: MillraceGroupNearRetention
        # With a retention of less than two hours, when half of it is over.
        expr: >-
          min by (cluster_name, group) (millrace_consumergroup_seconds_to_retention) < 3600
          unless min by (cluster_name, group) (millrace_consumergroup_seconds_to_retention)
          > max by (cluster_name, group) (kafka_consumergroup_group_max_lag_seconds)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} is about to lose records"
          description: "Retention removes a record that it has not read in {{ $value | humanizeDuration }}; 0 s: it has. Raise retention.ms of the topic, or speed the group up."
      - alert: MillraceGroupRebalancesTooOften
        expr: sum by (cluster_name, group) (increase(millrace_consumergroup_rebalances_total[10m])) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} keeps rebalancing"
          description: "{{ printf \"%.0f\" $value }} rebalances in ten minutes. millrace group rebalances {{ $labels.group }} shows who causes them."
      - alert: MillraceGroupRebalancesSlowly
        expr: sum by (cluster_name, group) (increase(millrace_consumergroup_rebalance_seconds_sum[10m])) > 120
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} spends its time rebalancing"
          description: "{{ $value | humanizeDuration }} of the last ten minutes. millrace group rebalances {{ $labels.group }} shows which took long."
  - name: millrace-replicas
    rules:
      - alert: MillracePartitionsRefuseWrites
        expr: millrace_broker_under_min_isr_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} leads partitions that take no acks=all writes"
          description: "{{ $value }} partitions have fewer replicas in sync than min.insync.replicas."
      - alert: MillracePartitionsUnderReplicated
        expr: millrace_broker_under_replicated_partitions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} leads partitions that lack replicas"
          description: "{{ $value }} partitions have fewer replicas in sync than they should have."
      - alert: MillracePartitionsWithoutLeader
        # Every broker tells the same number; one of them is enough.
        expr: max by (cluster_name) (millrace_cluster_leaderless_partitions) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          description: "Nobody can write to them or read them. The log of the active controller says which nodes or log directories they wait for."
      - alert: MillraceTransactionStaysOpen
        # Longer than transaction.max.timeout.ms and the time to end it.
        expr: millrace_broker_oldest_transaction_seconds > 1000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not get a transaction to its end"
          description: "It is open for {{ $value | humanizeDuration }}, and readers of committed records wait for it. millrace transaction list --open-for PT15M shows whose it is."
      - alert: MillraceReplicasDamaged
        # They are copied anew within seconds, so their present number would tell nobody. A node often finds them while it starts, before the first scrape,
        # and increase() does not see those. So for an hour after a start the whole counter counts. A start shows as a minute without a scrape: scrape at
        # least once a minute. (A range of 1m would include the scrape before that minute.)
        expr: >-
          increase(millrace_broker_quarantines_total[1h]) > 0 or millrace_broker_quarantines_total > 0
          and count_over_time(last_over_time(millrace_broker_quarantines_total[59s999ms])[1h:1m])
          < scalar(count_over_time(vector(1)[1h:1m]))
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found damaged or missing logs"
          description: "{{ printf \"%.0f\" $value }} in an hour. The node's log says which, and what was found. Check the disk: they rarely fail once."
      - alert: MillraceNodeStalls
        # A node that does not get to its work for long loses its leaderships.
        expr: rate(millrace_broker_stalled_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is kept from its work"
          description: "{{ $value | humanizePercentage }} of the time: the machine has too little processor time or memory for it."
  - name: millrace-disks
    rules:
      - alert: MillraceDiskOffline
        expr: millrace_broker_directory_state{state="offline"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not use its log directory {{ $labels.directory }}"
          description: "It could not be read or written. Its replicas are offline until the disk is repaired and the node restarted, or the directory is taken out of log.dirs."
      - alert: MillraceDiskFull
        expr: millrace_broker_directory_state{state="full"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} takes no records in {{ $labels.directory }}"
          description: "Its disk is full. Make room, or lower retention.ms or retention.bytes of large topics."
      - alert: MillraceDiskStalled
        expr: millrace_broker_directory_state{state="stalled"} == 1
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} does not answer"
          description: "Other in-sync replicas lead its partitions until it answers again. Check the disk and its mount."
      - alert: MillraceMetadataDiskStalled
        expr: millrace_controller_disk_stalled == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of the metadata log on {{ $labels.instance }} does not answer in time, or is full"
          description: "The node is the active controller only if no other one can be. Check the disk and its mount."
      - alert: MillraceBrokerIsolated
        expr: millrace_broker_isolated == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reaches no controller and sends clients to other brokers"
          description: "Check the network between the nodes, and whether the other nodes run."
      - alert: MillraceDiskFillsUp
        # Little is left, or it will be gone within four hours as the last six went.
        expr: >-
          millrace_broker_directory_free_bytes and (
          millrace_broker_directory_free_bytes < 0.15 * millrace_broker_directory_total_bytes
          or millrace_broker_directory_free_bytes < 2e9
          or predict_linear(millrace_broker_directory_free_bytes[6h], 4 * 3600) < 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} fills up"
          description: "{{ $value | humanize1024 }}B are left. Make room before it is full, or lower retention.ms or retention.bytes of large topics."
      - alert: MillraceCompactionStands
        expr: millrace_broker_compaction_waiting_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not get to compacting logs in {{ $labels.directory }}"
          description: "One has needed it for {{ $value | humanizeDuration }}. The node's log says whether it fails; otherwise raise log.cleaner.io.max.bytes.per.second."
      - alert: MillraceCompactionFails
        expr: increase(millrace_broker_compaction_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails to compact logs in {{ $labels.directory }}"
          description: "{{ printf \"%.0f\" $value }} times in an hour. The node's log says which, and why."
