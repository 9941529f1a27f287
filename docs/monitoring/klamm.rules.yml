# Alert rules for Prometheus. Copy the file and name it under rule_files in prometheus.yml.
# runbook_url is a path below any broker's console; docs/guide/monitoring.md says how to make it a link.
# Clusters must differ in one of the labels job, namespace and cluster.
groups:
  - name: klamm
    rules:
      # The brokers among the targets: by the name of their job, or by what they have reported.
      - record: klamm:up
        expr: up{job=~"(.*/)?klamm(-.*)?"} or up and on (job, namespace, cluster, instance) last_over_time(klamm_volume_full[1d])
      # The range covers targets that vanish with their pods.
      - alert: KlammAllBrokersDown
        expr: group by (job, namespace, cluster) (last_over_time(klamm:up[1d])) unless group by (job, namespace, cluster) (klamm:up == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-broker-does-not-respond
          summary: "No broker of {{ $labels.job }} responds"
          description: They are down, or still wait for their quorum; /readyz has the reason. An expired certificate also fails the scrape.
      - alert: KlammNoController
        expr: sum by (job, namespace, cluster) (kafka_controller_kafkacontroller_activecontrollercount) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#there-is-no-controller-or-no-quorum
          summary: No broker is the controller
          description: Topics cannot be created or deleted, and partitions of a broker that fails get no new leader. `klamm doctor` shows the reason.
      - alert: KlammPartitionsOffline
        expr: max by (job, namespace, cluster) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-partition-has-no-leader
          summary: "{{ $value }} partitions cannot be read or written"
          description: No online replica is known to have all records. `klamm partition list --offline` names them.
      - alert: KlammBelowMinISR
        expr: sum by (job, namespace, cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#partitions-are-under-replicated
          summary: "{{ $value }} partitions refuse producers with acks=all"
          description: Their ISR is smaller than min.insync.replicas. `klamm partition list --under-replicated` names them.
      - alert: KlammCopiesBehind
        expr: sum by (job, namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#partitions-are-under-replicated
          summary: "{{ $value }} partitions are under-replicated"
          description: A broker is down or too slow. `klamm doctor` names it.
      - alert: KlammBrokerDown
        expr: klamm:up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-broker-is-down
          summary: "{{ $labels.instance }} does not answer"
          description: >-
            `klamm doctor` names the broker, and leads to the steps that start, replace or remove it. If it finds
            nothing, check the target in Prometheus's job.
      - alert: KlammLogDirFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-disk-has-errors
          summary: "{{ $labels.instance }} has a failed log dir"
          description: Repair the disk and restart the broker. `klamm log dirs` names the directory.
      - alert: KlammDiskNearlyFull
        expr: 1 - klamm_volume_free_bytes / klamm_volume_size_bytes > 0.85 or 1 - klamm_volume_free_inodes / klamm_volume_inodes > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-disk-fills-up
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: &largest >-
            Delete topics or records, shorten a retention, or add space. The largest topics:
            {{ range printf "sort_desc(klamm_volume_topic_bytes{job=%q,namespace=%q,cluster=%q,instance=%q,dir=%q})"
            $labels.job $labels.namespace $labels.cluster $labels.instance $labels.dir | query }}
            {{- .Labels.topic }} ({{ .Value | humanize }}B) {{ end }}
      - alert: KlammDiskFills
        expr: klamm_volume_full_in_seconds > 0 < 6 * 3600
        for: 20m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-disk-fills-up
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is full in {{ $value | humanizeDuration }}"
          description: *largest
      - alert: KlammDiskFull
        expr: klamm_volume_full > 0
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#the-disk-is-full
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is full, and accepts no new records"
          description: *largest
      - alert: KlammDiskHangs
        expr: klamm_volume_hung > 0
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-disk-hangs
          summary: "{{ $labels.dir }} at {{ $labels.instance }} hangs: no write completes"
          description: Other brokers take over its partitions where they can. Check the device and the kernel's log.
      - alert: KlammStateFull
        expr: klamm_coordination_disk_full > 0
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#etcd-is-full
          summary: "The disk of the cluster metadata is nearly full at {{ $labels.instance }}"
          description: Free some space. Until then the cluster refuses changes, or continues without this etcd member; /readyz of the broker says which. Clients can still write records.
      - alert: KlammProducersSlow
        expr: max by (job, namespace, cluster, instance) (kafka_network_requestmetrics_totaltimems{request="Produce", quantile="0.99"}) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#producers-are-slow
          summary: "Producers wait {{ $value }} ms at {{ $labels.instance }}"
          description: kafka_network_requestmetrics_localtimems points to the disk, remotetimems to other brokers, and requestqueuetimems to a busy broker.
      - alert: KlammDeletionWaits
        expr: max by (job, namespace, cluster) (kafka_controller_kafkacontroller_topicsineligibletodeletecount) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-deletion-waits
          summary: "{{ $value }} topic deletions are stuck"
          description: "`klamm deletion list` shows the reasons."
      - alert: KlammTaskFailing
        expr: sum by (job, namespace, cluster, task) (klamm_tasks_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-background-task-fails
          summary: "A background task fails: {{ $labels.task }}"
          description: "`klamm doctor` names the partition and the error."
      - alert: KlammBatchesRejected
        expr: sum by (job, namespace, cluster, reason) (increase(klamm_rejected_batches_total{reason=~"CORRUPT_MESSAGE|INVALID_RECORD|INVALID_TIMESTAMP|MESSAGE_TOO_LARGE|UNSUPPORTED_COMPRESSION_TYPE"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-client-fails
          summary: "Brokers reject batches with {{ $labels.reason }}"
          description: Their producers may drop the records. The brokers' logs name the topic and the client in "rejected a batch".
      - alert: KlammCertificateExpires
        expr: klamm_certificate_expiry_timestamp_seconds and klamm_certificate_due_timestamp_seconds < time()
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-certificate-expires
          summary: &certificate "{{ $labels.subject }} for {{ $labels.use }} at {{ $labels.instance }} expires at {{ $value | humanizeTimestamp }}"
          description: &renew Renew it as in docs/guide/certificates.md. That needs no restart.
      # It fires in the last tenth of the warning's time, because afterwards Prometheus may be refused, too.
      - alert: KlammCertificateEnds
        expr: >-
          klamm_certificate_expiry_timestamp_seconds{role!="trusted"}
          < time() + (klamm_certificate_expiry_timestamp_seconds - klamm_certificate_due_timestamp_seconds) / 10
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-certificate-expires
          summary: *certificate
          description: *renew
      # This series outlasts a change of the coordinator.
      - record: klamm:consumer_lag
        expr: max by (job, namespace, cluster, consumergroup, topic) (kafka_consumergroup_lag_sum)
      - alert: KlammConsumerLagGrows
        expr: min_over_time(klamm:consumer_lag[5m]) > max_over_time(klamm:consumer_lag[5m] offset 10m) > 100
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-group-does-not-keep-up
          summary: "The lag of group {{ $labels.consumergroup }} on {{ $labels.topic }} keeps growing"
          description: Its consumers are down, stuck or too slow. `klamm group describe GROUP` has the partitions and the members.
      # Offsets and logs come from different scrapes, so each comparison takes an older value on one side.
      - alert: KlammOffsetOutOfRange
        expr: >-
          count by (job, namespace, cluster, consumergroup, topic) (
            kafka_consumergroup_current_offset < on (job, namespace, cluster, topic, partition) group_left
            min by (job, namespace, cluster, topic, partition) (kafka_topic_partition_oldest_offset offset 2m)
          or
            kafka_consumergroup_current_offset offset 2m > on (job, namespace, cluster, topic, partition) group_left
            max by (job, namespace, cluster, topic, partition) (kafka_topic_partition_current_offset))
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-group-misses-records
          summary: "Group {{ $labels.consumergroup }} misses records of {{ $labels.topic }}"
          description: Its committed offset is below the log start offset, or past the log end offset. `klamm doctor` says which.
      - alert: KlammConsumerLagHidden
        expr: sum by (job, namespace, cluster) (klamm_metrics_lag_denied) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#a-group-does-not-keep-up
          summary: ACLs hide consumer lag from Prometheus
          description: Alerts about these groups cannot fire. Give Prometheus web.metrics.token, as in docs/guide/monitoring.md.
      - alert: KlammBackupLate
        expr: >-
          min by (job, namespace, cluster) (klamm_bucket_point_age_seconds)
          > 3 * max by (job, namespace, cluster) (klamm_bucket_interval_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#the-backup-is-late-or-damaged
          summary: "The newest whole restore point is {{ $value | humanizeDuration }} old"
          description: Later records are not backed up. `klamm backup status` names the cause.
      - alert: KlammBackupDamaged
        expr: max by (job, namespace, cluster) (klamm_bucket_damaged_objects) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#the-backup-is-late-or-damaged
          summary: Restore points need objects that cannot be read
          description: A restore of these points would fail. `klamm backup status` says whether the newest one is broken.
      - alert: KlammBrokersDiffer
        expr: max by (job, namespace, cluster, code) (klamm_findings{code=~"defaults-.*|clocks?-.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md#settings-or-clocks-are-wrong
          summary: "The clocks or defaults of the brokers do not agree: {{ $labels.code }}"
          description: Records are retained longer meanwhile, so disks may fill. `klamm doctor` names the brokers and the values.
      - alert: KlammTransactionOpenTooLong
        expr: max by (job, namespace, cluster) (klamm_findings{code="transaction-open-too-long"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: docs/guide/runbook.md#a-transaction-stays-open
          summary: A transaction has been open for longer than transaction.max.timeout.ms
          description: Consumers with read_committed get no later records. `klamm doctor` names the partition and the command.
      - alert: KlammFinding
        expr: max by (job, namespace, cluster, code) (klamm_findings{severity="error", code!="transaction-open-too-long"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md
          summary: "klamm doctor finds {{ $labels.code }}"
          description: "`klamm doctor` shows the effects and the next step."
      # All warnings but those with an alert above.
      - alert: KlammWarning
        expr: >-
          max by (job, namespace, cluster, code) (klamm_findings{severity="warning", code!~"defaults-.*|clocks?-.*",
          code!~"broker-down|replicas-behind|disk-nearly-full|deletion-waits|task-failing|certificate-expires|backup-(late|damaged)"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: docs/guide/runbook.md
          summary: "klamm doctor finds {{ $labels.code }}"
          description: "`klamm doctor` shows the effects and the next step."
