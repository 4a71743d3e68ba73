{{- if .Values.backupAlerts.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "meridian.name" . }}-backups
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "meridian.labels" . | nindent 4 }}
    {{- with .Values.backupAlerts.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: meridian-backups
      # Every router of a Database reports every schedule, and `job` names the Database.
      rules:
        - alert: MeridianBackupLags
          expr: max by (namespace, job, schedule) (meridian_backup_lag_seconds and meridian_backup_continuous == 1) > {{ int .Values.backupAlerts.lagSeconds }}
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
