{{- if .Values.alerts.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "meridian.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "meridian.labels" . | nindent 4 }}
    {{- with .Values.alerts.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: meridian
      rules:
        - alert: MeridianProcessUnhealthy
          expr: meridian_healthy == 0
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: A process fails its probe of health.
            description: Read /healthz of the pod. Look at its disk, or restart it.
        - alert: MeridianRangesUnavailable
          expr: meridian_ranges{state="unavailable"} > 0
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: A range has no majority.
            description: Bring cells back. meridian_catalog.ranges names the range.
        - alert: MeridianRangesUnwatched
          # The driver may run in another Kubernetes cluster. The last term covers cells before 0.10, which export no ages.
          expr: min by (namespace, job) (meridian_heartbeat_age_seconds) > 30 or max by (namespace, job) (meridian_placement_age_seconds) > 600 or (count by (namespace, job) (meridian_cell_replicas) unless count by (namespace, job) (meridian_ranges or meridian_heartbeat_age_seconds))
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: These cells reach no working placement driver. The first range has probably lost its majority.
            description: Bring cells back, or repair the network between them.
        - alert: MeridianRangesUnderReplicated
          expr: meridian_ranges{state="under_replicated"} > 0
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: Ranges lack replicas.
            description: Read placement in meridian_catalog.ranges.
        - alert: MeridianStalls
          expr: rate(meridian_stalls_total{kind!="lock"}[1m]) > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: A process keeps waiting too long.
            description: Search the log of the pod for "stalled".
        - alert: MeridianLongLockWait
          expr: meridian_stall_seconds{kind="lock"} > 300
          labels: { severity: info }
          annotations:
            summary: A statement has waited five minutes for a lock.
            description: Find the holder with pg_blocking_pids().
        - alert: MeridianReplicasStopped
          expr: meridian_cell_stopped_replicas > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: A cell has stopped a replica.
            description: The log of the cell says why.
        - alert: MeridianReplicaQuarantined
          expr: meridian_cell_quarantined_replicas > 0
          labels: { severity: critical }
          annotations:
            summary: A replica contradicts its range, and may hold the only copy of acknowledged commits.
            description: Keep the volume. Export the rows with "meridian cell quarantine", and then discard the replica.
        - alert: MeridianAssertionFailed
          expr: increase(meridian_cell_assertions_failed_total[1h]) > 0
          labels: { severity: warning }
          annotations:
            summary: A safety check has failed in a cell.
            description: Keep the log and report it. This is a bug or damaged data.
        - alert: MeridianReplicasDiffer
          expr: increase(meridian_cell_replica_differences_total[2d]) > 0
          labels: { severity: critical }
          annotations:
            summary: The replicas of a range hold different data.
            description: The log of the cell names the range and the table. Keep all stores, and run meridian cell compare.
        - alert: MeridianDiskFills
          expr: meridian_cell_disk_level > 0
          labels: { severity: critical }
          annotations:
            summary: The disk of a cell is nearly full.
            description: Enlarge the volume, or add cells.
        - alert: MeridianDiskSlow
          expr: histogram_quantile(0.99, rate(meridian_wait_seconds_bucket{kind="log_sync"}[5m])) > 0.25
          for: 10m
          labels: { severity: info }
          annotations:
            summary: A cell syncs its log slowly.
            description: Use a faster disk.
        - alert: MeridianOverloaded
          expr: rate(meridian_admission_refused_total[5m]) > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: A process refuses statements or requests.
            description: Send less, or add cells and routers.
        - alert: MeridianClockNotTrusted
          expr: meridian_clock_trusted == 0
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: A process serves nothing, because its clock disagrees with those of the cells.
            description: Repair the time service of its node.
        - alert: MeridianConnectionsRefused
          expr: rate(meridian_sql_connections_refused_total[5m]) > 0
          for: 5m
          labels: { severity: info }
          annotations:
            summary: A router turns clients away.
            description: Use a pool, or add routers.
        - alert: MeridianDatabaseNotReady
          expr: meridian_database_condition{condition="Ready"} == 0
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: A Database is not ready.
            description: Read the status of the Database.
    - name: meridian-slots
      # Every router of a Database reports every replication slot.
      rules:
        - alert: MeridianSlotStalled
          expr: max by (namespace, job, slot) (meridian_replication_slot_lag_seconds / meridian_replication_slot_retention_seconds) > 0.01
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: A replication slot lags by more than a hundredth of its retention.
            description: Restart its consumer, or drop the slot. Read meridian_catalog.replication_slots.
        - alert: MeridianSlotLost
          expr: max by (namespace, job, slot) (meridian_replication_slot_lost) == 1
          labels: { severity: critical }
          annotations:
            summary: A replication slot can no longer deliver every change.
            description: Drop the slot, and start its consumer again from a new copy of the tables.
    - name: meridian-erasure
      # Every router of a Database reports every purge and every table whose rows expire.
      rules:
        - alert: MeridianPurgeHeldBack
          expr: max by (namespace, job, database) (meridian_purge_running_seconds) > {{ int .Values.alerts.purgeSeconds }}
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: A purge has been running for too long.
            description: Read held_back_by in meridian_catalog.purges.
        - alert: MeridianPurgeIncomplete
          expr: max by (namespace, job, database) (meridian_purge_incomplete) == 1
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: A purge could not remove all deleted data.
            description: Read incomplete_because in meridian_catalog.purges.
        - alert: MeridianExpiredRowsStay
          expr: max by (namespace, job, database, table) (meridian_expiry_oldest_row_seconds) > 24 * 3600
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: A row expired more than a day ago, and cannot be deleted.
            description: Read meridian_catalog.row_expiry.
        - alert: MeridianExpiryOverdue
          expr: max by (namespace, job, database, table) (meridian_expiry_overdue_seconds) > 6 * 3600
          labels: { severity: warning }
          annotations:
            summary: The deletion of a table's expired rows has been due for six hours.
            description: Read meridian_catalog.row_expiry.
        - alert: MeridianTokenKeysFailing
          expr: max by (namespace, job, provider) (meridian_token_keys_failing) == 1
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: A router cannot load the keys of a token provider, and will refuse its tokens within a day.
            description: Read the router's log.
    - name: meridian-backups
      # Every router of a Database reports every schedule, and `job` names the Database.
      rules:
        - alert: MeridianSubscriptionFails
          expr: max by (namespace, job, database, subscription) (meridian_subscription_failing) == 1
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: A subscription has stopped, and its source keeps the log for it.
            description: Read error in meridian_catalog.subscriptions.
        - alert: MeridianSubscriptionLags
          expr: max by (namespace, job, database, subscription) (meridian_subscription_lag_seconds) > 300
          for: 15m
          labels: { severity: warning }
          annotations:
            summary: A subscription is more than five minutes behind its source.
            description: Read meridian_catalog.subscriptions, and watch the source's disk.
        - alert: MeridianBackupLags
          expr: max by (namespace, job, schedule) (meridian_backup_lag_seconds and meridian_backup_continuous == 1) > {{ int .Values.alerts.backupLagSeconds }}
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: The last restorable moment is too old.
            description: Read held_back_by and error in meridian_catalog.backup_status.
        - alert: MeridianBackupFails
          expr: max by (namespace, job, schedule) (meridian_backup_failing) == 1
          for: 5m
          labels: { severity: critical }
          annotations:
            summary: A backup schedule fails.
            description: Read error in meridian_catalog.backup_status.
        - alert: MeridianBackupOverdue
          expr: max by (namespace, job, schedule) (meridian_backup_overdue_seconds) > 3 * 3600
          labels: { severity: warning }
          annotations:
            summary: A backup has been due for three hours.
            description: Read progress and error in meridian_catalog.backup_jobs.
        - alert: MeridianBackupNotRestorable
          expr: max by (namespace, job, schedule) (meridian_backup_verify_failing) == 1
          labels: { severity: critical }
          annotations:
            summary: A backup has failed its verification.
            description: Read verify_error in meridian_catalog.backup_status, and make a full backup now.
        - alert: MeridianBackupNotCurrent
          expr: meridian_database_condition{condition="BackupCurrent"} == 0
          for: 1h
          labels: { severity: warning }
          annotations:
            summary: A Database has a BackupLocation, and its schedules are missing, paused, behind or out of reach.
            description: Read the condition BackupCurrent of the Database.
{{- end }}
