# Recording and alerting rules for Taffrail. Each cluster must be scraped as a job of its own.
# docs/operate/monitoring.md describes them, and tests/conformance/dashboards tests them.
groups:
  - name: taffrail-records
    rules:
      # Two brokers may report the same series while a leader or a coordinator moves. The two
      # offsets are scraped at different times, so their difference can be negative.
      - record: taffrail:group_lag:records
        expr: |
          clamp_min(
            max by (job, topic, partition) (taffrail_partition_end_offset)
              - on (job, topic, partition) group_right
            max by (job, group, topic, partition) (taffrail_group_offset), 0)

  - name: taffrail-cluster
    rules:
      - alert: TaffrailBrokerDown
        expr: up == 0 and on (job, instance) last_over_time(taffrail_ready[1d])
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus cannot scrape the broker {{ $labels.instance }}."
          description: "Check that the node runs, and that its HTTP address can be reached."
      - alert: TaffrailBrokerNotReady
        expr: taffrail_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The broker {{ $labels.instance }} runs, but does not serve clients."
          description: "Its log reports what it is waiting for."
      - alert: TaffrailBrokerMissing
        expr: max by (job) (taffrail_brokers_registered) - max by (job) (taffrail_brokers_alive) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The cluster {{ $labels.job }} has lost contact with {{ $value }} of its brokers."
          description: "`taffrail cluster health` names them."
      - alert: TaffrailNoController
        expr: sum by (job) (taffrail_leads_metadata) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No scraped broker of {{ $labels.job }} leads the cluster's metadata."
          description: "Topics, users and rules cannot be changed. Start a majority of the brokers."
      - alert: TaffrailPartitionsOffline
        expr: max by (job) (taffrail_partitions_leaderless) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader."
          description: "They can be neither read nor written. Run `taffrail cluster health`."
      - alert: TaffrailUnderMinInSync
        expr: sum by (job) (taffrail_partitions_under_min_insync) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} refuse writes with acks=all."
          description: "They have fewer in-sync replicas than min.insync.replicas. Run `taffrail cluster health`."
      - alert: TaffrailUnderReplicated
        expr: sum by (job) (taffrail_partitions_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have a replica out of sync."
          description: "The next failure may stop writes. Run `taffrail cluster health`."
      - alert: TaffrailGroupStalled
        expr: |
          count by (job, group, topic) (
            delta(taffrail:group_lag:records[5m]) > 0
              unless on (job, group, topic, partition) changes(taffrail_group_offset[5m]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} commits no offsets while records arrive in {{ $labels.topic }}."
          description: "Check its consumers, or delete the group if it is no longer used."
      - alert: TaffrailQueueStalled
        expr: |
          sum by (job, group, topic) (taffrail_queue_lag) > 0
            unless sum by (job, group, topic) (taffrail_queue_records{state="waiting"}) >= sum by (job, group, topic) (taffrail_queue_lag)
            unless sum by (job, group, topic) (increase(taffrail_queue_finished_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.group }} finishes none of its {{ $value }} records in {{ $labels.topic }}."
          description: "Run `taffrail queue show`. A long --delay, or scheduled records without a worker, also raise this alert."

  - name: taffrail-disks
    rules:
      - alert: TaffrailDiskFailed
        expr: taffrail_disk_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "The directory {{ $labels.directory }} of {{ $labels.instance }} has failed."
          description: "Its replicas have stopped. Replace the disk."
      - alert: TaffrailDiskFull
        expr: taffrail_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The directory {{ $labels.directory }} of {{ $labels.instance }} refuses records."
          description: "Its disk is full. Enlarge it, or shorten the retention of its largest topics."
      - alert: TaffrailDiskAlmostFull
        expr: taffrail_disk_free_bytes / taffrail_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."
          description: "Enlarge it, or shorten the retention of its largest topics."
      - alert: TaffrailDiskSlow
        expr: rate(taffrail_disk_sync_seconds_total[5m]) / rate(taffrail_disk_syncs_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A sync of {{ $labels.directory }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }} on average."
          description: "Writes with acks=all wait for syncs. Check the disk and its other load."

  - name: taffrail-mirrors
    rules:
      - alert: TaffrailMirrorStopped
        expr: sum by (job, mirror) (taffrail_mirror_stopped_partitions) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of the mirror {{ $labels.mirror }} have stopped copying."
          description: "`taffrail mirror show {{ $labels.mirror }}` gives the reason."
      - alert: TaffrailMirrorBehind
        expr: max by (job, mirror) (taffrail_mirror_lag_seconds) > 60 or (sum by (job, mirror) (taffrail_mirror_partitions) > 0 unless on (job, mirror) taffrail_mirror_round_age_seconds < 300)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The records or offsets of the mirror {{ $labels.mirror }} are behind its source."
          description: "`taffrail mirror show {{ $labels.mirror }}` names what holds it up."

  - name: taffrail-bucket
    rules:
      - alert: TaffrailBucketUnreachable
        expr: taffrail_tier_bucket_unreachable == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The node {{ $labels.instance }} cannot use the bucket."
          description: "Its disk fills, and cold reads fail. `taffrail tier check` gives the cause."
      - alert: TaffrailBucketShared
        expr: taffrail_tier_bucket_shared == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Another cluster may write to this archive, so no object is removed."
          description: "`taffrail tier status` says what to do."
      - alert: TaffrailUploadBehind
        expr: sum by (job) (taffrail_tier_partitions_behind) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The uploads of {{ $value }} partitions are overdue."
          description: "`taffrail tier status` gives the cause."
      - alert: TaffrailObjectDamaged
        expr: taffrail_tier_damaged_objects > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker {{ $labels.instance }} has found damaged or missing objects."
          description: "`taffrail tier status` names them."
      - alert: TaffrailBackupOld
        expr: max by (job) (taffrail_backup_age_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The newest whole backup is older than an hour."
          description: "`taffrail tier status` gives the cause. Raise this limit if taffrail.backup.interval.ms is longer."

  - name: taffrail-security
    rules:
      - alert: TaffrailCertificateExpires
        expr: taffrail_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of {{ $labels.instance }} expires within 14 days, or has expired."
          description: "Replace its file. The node loads it without a restart."
      - alert: TaffrailCredentialsStale
        expr: taffrail_credentials_stale == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The broker {{ $labels.instance }} cannot load changed certificates, secrets or users."
          description: "It still uses the previous files. Its log has the reason."
      - alert: TaffrailAuditLinesLost
        expr: increase(taffrail_audit_lines_lost_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The audit log of {{ $labels.instance }} has left out events because of its rate limit."
          description: "Look for a client whose logins or requests are refused again and again."
