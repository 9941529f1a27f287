# Alert rules for Prometheus. Copy the file and name it under rule_files in prometheus.yml.
groups:
  - name: klamm
    rules:
      - alert: KlammNoController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No broker is the controller
          description: Topics cannot be created or deleted, and partitions of a broker that fails get no new leader. klamm doctor shows the reason.
      - alert: KlammPartitionsOffline
        expr: max(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions cannot be read or written"
          description: No broker that is here is known to have all records. klamm partition list --leaderless names them.
      - alert: KlammBelowMinISR
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse producers with acks=all"
          description: They have fewer copies in sync than min.insync.replicas. klamm partition list --behind names them.
      - alert: KlammCopiesBehind
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have a missing copy"
          description: A broker is away or too slow. klamm doctor names it.
      - alert: KlammBrokerDown
        expr: up{job="klamm"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: If it will not return, klamm broker forget moves its partitions to the others.
      - alert: KlammLogDirFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a failed log dir"
          description: Repair the disk and restart the broker. klamm log dirs names the directory.
      - alert: KlammDiskNearlyFull
        expr: 1 - klamm_volume_free_bytes / klamm_volume_size_bytes > 0.85 or 1 - klamm_volume_free_inodes / klamm_volume_inodes > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: &largest >-
            Delete topics or records, shorten a retention, or add space. The largest topics:
            {{ range printf "sort_desc(klamm_volume_topic_bytes{instance=%q,dir=%q})" $labels.instance $labels.dir | query }}
            {{- .Labels.topic }} ({{ .Value | humanize }}B) {{ end }}
      - alert: KlammDiskFills
        expr: klamm_volume_full_in_seconds > 0 < 6 * 3600
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is full in {{ $value | humanizeDuration }}"
          description: *largest
      - alert: KlammDiskFull
        expr: klamm_volume_full > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} at {{ $labels.instance }} is full, and takes no new records"
          description: *largest
      - alert: KlammDiskHangs
        expr: klamm_volume_hung > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.dir }} at {{ $labels.instance }} completes no write"
          description: Other brokers take its partitions where they can. Check the device and the kernel's log.
      - alert: KlammStateFull
        expr: klamm_coordination_disk_full > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of the cluster's state is nearly full at {{ $labels.instance }}"
          description: Free some space. Until then the cluster refuses changes, or continues without this etcd member; /readyz of the broker says which. Clients can still write records.
      - alert: KlammProducersSlow
        expr: max by (instance) (kafka_network_requestmetrics_totaltimems{request="Produce", quantile="0.99"}) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Producers wait {{ $value }} ms at {{ $labels.instance }}"
          description: kafka_network_requestmetrics_localtimems is the disk, remotetimems the other brokers, requestqueuetimems a busy broker.
      - alert: KlammDeletionWaits
        expr: max(kafka_controller_kafkacontroller_topicsineligibletodeletecount) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} deletions of topics wait"
          description: klamm deletion list shows the reasons.
      - alert: KlammTaskFailing
        expr: sum by (task) (klamm_tasks_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A background task fails: {{ $labels.task }}"
          description: klamm doctor names the partition and the error.
      - alert: KlammBatchesRejected
        expr: sum by (reason) (increase(klamm_rejected_batches_total{reason=~"CORRUPT_MESSAGE|INVALID_RECORD|INVALID_TIMESTAMP|MESSAGE_TOO_LARGE|UNSUPPORTED_COMPRESSION_TYPE"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Brokers reject batches with {{ $labels.reason }}"
          description: Their producers may drop the records. The brokers' logs name the topic and the client in "rejected a batch".
      - alert: KlammFinding
        expr: max by (code, severity) (klamm_findings{severity="error"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "klamm doctor finds {{ $labels.code }}"
          description: klamm doctor shows the effects and the next step.
