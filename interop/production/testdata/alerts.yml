# For "promtool test rules". Each case lists all alerts that fire.
rule_files: [../../../docs/monitoring/klamm.rules.yml]
evaluation_interval: 1m
tests:
  - name: brokers that are down, have vanished, or are in a job of any name
    interval: 1m
    input_series:
      - {series: 'up{job="klamm", cluster="never", instance="1"}', values: 0+0x30}
      - {series: 'up{job="klamm-pods", cluster="vanished", instance="1"}', values: 1+0x5 stale}
      - {series: 'up{job="kafka", cluster="renamed", instance="1"}', values: 1+0x5 0+0x25}
      - {series: 'klamm_volume_full{job="kafka", cluster="renamed", instance="1"}', values: 0+0x5 stale}
      - {series: 'up{job="klamm", cluster="half", instance="1"}', values: 1+0x30}
      - {series: 'up{job="klamm", cluster="half", instance="2"}', values: 0+0x30}
      - {series: 'up{job="postgres", instance="1"}', values: 0+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: &firing count by (alertname, cluster, code, consumergroup) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="KlammAllBrokersDown", cluster="never"}', value: 1}
          - {labels: '{alertname="KlammAllBrokersDown", cluster="vanished"}', value: 1}
          - {labels: '{alertname="KlammAllBrokersDown", cluster="renamed"}', value: 1}
          - {labels: '{alertname="KlammBrokerDown", cluster="never"}', value: 1}
          - {labels: '{alertname="KlammBrokerDown", cluster="renamed"}', value: 1}
          - {labels: '{alertname="KlammBrokerDown", cluster="half"}', value: 1}

  - name: a healthy cluster does not hide the faults of another
    interval: 1m
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{cluster="good"}', values: 1+0x30}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{cluster="bad"}', values: 0+0x30}
      - {series: 'kafka_controller_kafkacontroller_offlinepartitionscount{cluster="bad"}', values: 1+0x30}
      - {series: 'kafka_controller_kafkacontroller_topicsineligibletodeletecount{cluster="bad"}', values: 1+0x30}
      - {series: 'kafka_server_replicamanager_underminisrpartitioncount{cluster="bad"}', values: 1+0x30}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{cluster="bad"}', values: 1+0x30}
      - {series: 'klamm_tasks_failing{cluster="bad"}', values: 1+0x30}
      - {series: 'klamm_metrics_lag_denied{cluster="bad"}', values: 1+0x30}
      - {series: 'klamm_rejected_batches_total{cluster="bad", reason="INVALID_RECORD"}', values: 0+1x30}
      - {series: 'klamm_rejected_batches_total{cluster="good", reason="NOT_LEADER_OR_FOLLOWER"}', values: 0+1x30}
      - {series: 'kafka_network_requestmetrics_totaltimems{cluster="bad", request="Produce", quantile="0.99"}', values: 2000+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammNoController", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammPartitionsOffline", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammDeletionWaits", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammBelowMinISR", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammCopiesBehind", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammTaskFailing", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammConsumerLagHidden", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammBatchesRejected", cluster="bad"}', value: 1}
          - {labels: '{alertname="KlammProducersSlow", cluster="bad"}', value: 1}

  - name: only lag that keeps growing, also across a change of the coordinator
    interval: 1m
    input_series:
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="stuck", instance="1"}', values: 0+50x20 stale}
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="stuck", instance="2"}', values: _x21 1050+50x20}
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="steady"}', values: 90000+0x40}
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="catching-up"}', values: 90000-100x40}
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="one-burst"}', values: 0+0x15 90000+0x25}
      - {series: 'kafka_consumergroup_lag_sum{consumergroup="batches"}', values: 0+900x9 0+900x9 0+900x9 0+900x10}
    promql_expr_test:
      - eval_time: 15m
        expr: *firing
        exp_samples: []
      - eval_time: 35m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammConsumerLagGrows", consumergroup="stuck"}', value: 1}

  - name: offsets outside the log
    interval: 1m
    input_series:
      - {series: 'kafka_topic_partition_oldest_offset{topic="t", instance="1"}', values: 500+0x30}
      - {series: 'kafka_topic_partition_current_offset{topic="t", instance="1"}', values: 1000+60x30}
      - {series: 'kafka_consumergroup_current_offset{topic="t", instance="2", consumergroup="late"}', values: 20+0x30}
      - {series: 'kafka_consumergroup_current_offset{topic="t", instance="2", consumergroup="beyond"}', values: 9000+0x30}
      - {series: 'kafka_consumergroup_current_offset{topic="t", instance="2", consumergroup="scraped-later"}', values: 1030+60x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammOffsetOutOfRange", consumergroup="late"}', value: 1}
          - {labels: '{alertname="KlammOffsetOutOfRange", consumergroup="beyond"}', value: 1}

  - name: certificates
    interval: 1m
    input_series:
      - {series: 'klamm_certificate_due_timestamp_seconds{cluster="a", role="own"}', values: 600+0x70}
      - {series: 'klamm_certificate_expiry_timestamp_seconds{cluster="a", role="own"}', values: 3600+0x70}
      - {series: 'klamm_certificate_due_timestamp_seconds{cluster="b", role="trusted"}', values: 600+0x70}
      - {series: 'klamm_certificate_expiry_timestamp_seconds{cluster="b", role="trusted"}', values: 3600+0x70}
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples: []
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammCertificateExpires", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammCertificateExpires", cluster="b"}', value: 1}
      - eval_time: 56m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammCertificateExpires", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammCertificateExpires", cluster="b"}', value: 1}
          - {labels: '{alertname="KlammCertificateEnds", cluster="a"}', value: 1}

  - name: findings that last
    interval: 1m
    input_series:
      - {series: 'klamm_findings{cluster="a", code="broker-password-stale", severity="error"}', values: 1+0x30}
      - {series: 'klamm_findings{cluster="a", code="transaction-open-too-long", severity="error"}', values: 1+0x30}
      - {series: 'klamm_findings{cluster="a", code="group-without-members", severity="warning"}', values: 1+0x30}
      - {series: 'klamm_findings{cluster="a", code="clocks-differ", severity="warning"}', values: 1+0x30}
      - {series: 'klamm_findings{cluster="a", code="defaults-differ", severity="warning"}', values: 1+0x30}
      - {series: 'klamm_findings{cluster="a", code="store-at-risk", severity="warning"}', values: _x25 1+0x5}
      - {series: 'klamm_findings{cluster="a", code="task-failing", severity="warning"}', values: 1+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammFinding", cluster="a", code="broker-password-stale"}', value: 1}
          - {labels: '{alertname="KlammTransactionOpenTooLong", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammBrokersDiffer", cluster="a", code="clocks-differ"}', value: 1}
          - {labels: '{alertname="KlammBrokersDiffer", cluster="a", code="defaults-differ"}', value: 1}
          - {labels: '{alertname="KlammWarning", cluster="a", code="group-without-members"}', value: 1}

  - name: disks
    interval: 1m
    input_series:
      - {series: 'klamm_volume_size_bytes{cluster="a", instance="1", dir="/data"}', values: 100+0x30}
      - {series: 'klamm_volume_free_bytes{cluster="a", instance="1", dir="/data"}', values: 4+0x30}
      - {series: 'klamm_volume_full_in_seconds{cluster="a", instance="1", dir="/data"}', values: 900+0x30}
      - {series: 'klamm_volume_full{cluster="a", instance="1", dir="/data"}', values: 1+0x30}
      - {series: 'klamm_volume_hung{cluster="a", instance="1", dir="/data"}', values: 1+0x30}
      - {series: 'klamm_coordination_disk_full{cluster="a", instance="1", dir="/data"}', values: 1+0x30}
      - {series: 'kafka_log_logmanager_offlinelogdirectorycount{cluster="a", instance="1", dir="/data"}', values: 1+0x30}
      - {series: 'klamm_volume_topic_bytes{cluster="a", instance="1", dir="/data", topic="orders"}', values: 90+0x30}
      - {series: 'klamm_volume_topic_bytes{cluster="b", instance="1", dir="/data", topic="other"}', values: 90+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammDiskNearlyFull", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammDiskFills", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammDiskFull", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammDiskHangs", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammStateFull", cluster="a"}', value: 1}
          - {labels: '{alertname="KlammLogDirFailed", cluster="a"}', value: 1}
    alert_rule_test:
      - eval_time: 30m
        alertname: KlammDiskNearlyFull
        exp_alerts:
          - exp_labels: {cluster: a, instance: "1", dir: /data, severity: warning}
            exp_annotations:
              runbook_url: docs/guide/runbook.md#a-disk-fills-up
              summary: /data at 1 is 96% full
              description: "Delete topics or records, shorten a retention, or add space. The largest topics: orders (90B) "

  - name: a damaged backup has one alert
    interval: 1m
    input_series:
      - {series: 'klamm_bucket_damaged_objects{cluster="a", instance="1"}', values: 2+0x30}
      - {series: 'klamm_findings{cluster="a", instance="1", severity="warning", code="backup-damaged"}', values: 1+0x30}
      - {series: 'klamm_bucket_damaged_objects{cluster="b", instance="1"}', values: 0+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammBackupDamaged", cluster="a"}', value: 1}

  - name: a late backup has one alert, and a broker with old knowledge none
    interval: 1m
    input_series:
      - {series: 'klamm_bucket_interval_seconds{cluster="a", instance="1"}', values: 60+0x30}
      - {series: 'klamm_bucket_point_age_seconds{cluster="a", instance="1"}', values: 0+60x30}
      - {series: 'klamm_findings{cluster="a", instance="1", severity="warning", code="backup-late"}', values: 1+0x30}
      - {series: 'klamm_bucket_interval_seconds{cluster="b", instance="1"}', values: 60+0x30}
      - {series: 'klamm_bucket_point_age_seconds{cluster="b", instance="1"}', values: 0+60x30}
      - {series: 'klamm_bucket_point_age_seconds{cluster="b", instance="2"}', values: 70+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {labels: '{alertname="KlammBackupLate", cluster="a"}', value: 1}
