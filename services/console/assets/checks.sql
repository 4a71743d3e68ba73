-- What the first page of the console and `meridian status` say in words.
--
-- Each check is one query, which runs alone. It gives `level` (error, warning, note or ok) and `finding`.
-- Names that users have chosen stand in double quotes.

-- check: Cells
WITH asked AS MATERIALIZED (
  -- The registry takes ten seconds to miss a cell.
  SELECT store_id, region,
         CASE WHEN state = 'live' AND store_id IN (SELECT id FROM meridian_catalog.clocks WHERE kind = 'cell' AND error_ms IS NULL)
              THEN 'unheard' ELSE state END AS state
  FROM meridian_catalog.cells
)
SELECT CASE state WHEN 'silent' THEN 'error' WHEN 'full' THEN 'error' WHEN 'unheard' THEN 'warning' ELSE 'note' END AS level,
       format('%s %s in %s %s.', CASE count(*) WHEN 1 THEN 'Cell' ELSE 'Cells' END,
              string_agg('s' || store_id::text, ', ' ORDER BY store_id), region,
              CASE state WHEN 'silent' THEN 'sent no heartbeat for ten seconds or more'
                         WHEN 'unheard' THEN 'did not answer just now. The other checks notice that within ten seconds'
                         WHEN 'full' THEN 'ran out of disk, so writes are refused'
                         WHEN 'leaving' THEN 'will be decommissioned'
                         ELSE 'can be shut down for good' END) AS finding
FROM asked WHERE state <> 'live' GROUP BY region, state
UNION ALL
SELECT 'ok', CASE count(*) WHEN 1 THEN 'The only cell answers.' ELSE format('All %s cells answer.', count(*)) END
FROM asked HAVING bool_and(state NOT IN ('silent', 'unheard'))

-- check: Ranges
WITH alike AS (
  -- Range 0 stands for the ranges that only silent cells know.
  SELECT domicile, CASE range_id WHEN 0 THEN 'unheard' ELSE state END AS state, replica_regions, count(*) AS ranges
  FROM meridian_catalog.ranges GROUP BY 1, 2, 3
), counted AS MATERIALIZED (
  SELECT domicile, sum(ranges) AS ranges,
         CASE WHEN domicile = 'system' THEN 'the catalog'
              WHEN domicile LIKE '%/global' THEN format('the global tables of database "%s"', left(domicile, -7))
              WHEN domicile LIKE '%/primary' THEN format('the tables of database "%s" in its primary region', left(domicile, -8))
              WHEN domicile LIKE '%/%' THEN regexp_replace(domicile, '^(.*)/([^/]*)$', 'the rows of database "\1" in \2')
              ELSE format('database "%s"', domicile) END AS contents,
         count(*) FILTER (WHERE state = 'unheard') AS unheard,
         sum(CASE state WHEN 'unavailable' THEN ranges ELSE 0 END) AS unavailable,
         sum(CASE state WHEN 'under_replicated' THEN ranges ELSE 0 END) AS short,
         count(*) FILTER (WHERE NOT is_permitted) AS abroad
  -- The domiciles of a dropped database stay for a while, and those of a new one may have the same names.
  FROM (SELECT r.domicile, r.state, r.ranges,
               bool_or(d.permitted_regions IS NULL OR array_remove(r.replica_regions, '') <@ d.permitted_regions) AS is_permitted
        FROM alike r LEFT JOIN meridian_catalog.domiciles d ON d.domicile = r.domicile
        GROUP BY r.domicile, r.state, r.replica_regions, r.ranges) judged
  GROUP BY domicile
)
SELECT 'error' AS level,
       format('%s cannot be written, because too many voting replicas are down. This affects %s.',
              CASE sum(unavailable) WHEN 1 THEN 'One range' ELSE format('%s ranges', sum(unavailable)) END,
              string_agg(contents, '; ' ORDER BY domicile)) AS finding
FROM counted WHERE unavailable > 0 HAVING count(*) > 0
UNION ALL
SELECT 'error',
       format('Some ranges are unavailable and cannot be counted, because none of their cells answers. This affects %s.',
              string_agg(contents, '; ' ORDER BY domicile))
FROM counted WHERE unheard > 0 HAVING count(*) > 0
UNION ALL
SELECT 'warning',
       format('%s too few live replicas, but can still be written. This affects %s.',
              CASE sum(short) WHEN 1 THEN 'One range has' ELSE format('%s ranges have', sum(short)) END,
              string_agg(contents, '; ' ORDER BY domicile))
FROM counted WHERE short > 0 HAVING count(*) > 0
UNION ALL
SELECT 'ok', format('All %s ranges are fully replicated.', sum(ranges))
FROM counted HAVING sum(unavailable + short + unheard) = 0
UNION ALL
SELECT 'warning', format('Some replicas are still stored in a region that is not permitted. This affects %s.', string_agg(contents, '; ' ORDER BY domicile))
FROM counted WHERE abroad > 0 HAVING count(*) > 0
UNION ALL
SELECT 'ok', format('Every %s is stored in a permitted region.', CASE sum(unheard) WHEN 0 THEN 'replica' ELSE 'known replica' END)
FROM counted HAVING sum(abroad) = 0

-- check: Residency
SELECT 'warning' AS level,
       format('Database "%s" has materialized views with rows that must stay in another region: %s.', database,
              string_agg(DISTINCT format('"%s"', view_name), ', ')) AS finding
FROM meridian_catalog.misplaced_views GROUP BY database
UNION ALL
SELECT 'warning', format('The last purge of database "%s" %s.', database, CASE state WHEN 'failed' THEN 'failed' ELSE 'is incomplete' END)
FROM (SELECT DISTINCT ON (database) database, state FROM meridian_catalog.purges ORDER BY database, started DESC) newest
WHERE state IN ('failed', 'incomplete')

-- check: Clocks
SELECT 'warning' AS level,
       format('The clock of %s%s in %s has a problem: %s.', CASE kind WHEN 'cell' THEN 'cell s' ELSE 'router ' END, id, region, trouble) AS finding
FROM meridian_catalog.clocks WHERE error_ms IS NOT NULL AND trouble IS NOT NULL

-- check: Backups
WITH backups AS MATERIALIZED (
  SELECT b.*, s.paused, coalesce('database "' || b.database || '"', 'the cluster') AS subject,
         -- Without a log, RESTORE accepts only the exact time of a backup.
         coalesce('The newest restore point is ' || to_char(b.last_restorable AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US"+00."'),
                  'There is no restore point.') AS newest,
         -- Both limits are those of the operator's condition BackupCurrent.
         s.continuous AND b.last_restorable < now() - (s.log_every_seconds + 50) * interval '1 s' AS is_lagging,
         least(s.due_since, s.next_full, s.next_incremental) < now() - interval '3 hours' AS is_overdue
  FROM meridian_catalog.backup_status b LEFT JOIN meridian_catalog.backup_schedules s ON s.name = b.schedule
), judged AS (
  SELECT *,
         CASE WHEN paused THEN format('have stopped, because schedule "%s" is paused', schedule)
              WHEN error IS NOT NULL THEN 'fail: ' || error
              WHEN verify_error IS NOT NULL THEN 'failed their verification: ' || verify_error
              WHEN is_lagging THEN 'lag behind' || coalesce(', held back by ' || held_back_by, '')
              WHEN is_overdue THEN 'are more than three hours overdue'
              -- A schedule made the newest restore point, the database still exists, and no other schedule covers it.
              WHEN schedule IS NULL
                   AND (last_restorable > last_backup
                        OR (series, last_backup) IN (SELECT series, moment FROM meridian_catalog.backup_jobs WHERE schedule IS NOT NULL))
                   AND (database IS NULL OR database IN (SELECT datname::text FROM pg_catalog.pg_database))
                   AND NOT EXISTS (SELECT FROM backups o WHERE NOT o.paused AND (o.database IS NULL OR o.database = b.database))
              THEN 'have stopped, because their schedule was dropped' END AS trouble
  FROM backups b
)
SELECT CASE WHEN trouble IS NOT NULL THEN 'warning' WHEN schedule IS NULL THEN 'note' ELSE 'ok' END AS level,
       format('Backups of %s to "%s" %s. %s', subject, location,
              coalesce(trouble, CASE WHEN schedule IS NULL THEN 'have no schedule' ELSE 'are on schedule' END), newest) AS finding
FROM judged WHERE last_restorable IS NOT NULL OR trouble IS NOT NULL
UNION ALL
SELECT 'note', 'No backup can be restored yet.'
FROM backups HAVING count(last_restorable) = 0 AND pg_has_role('pg_read_all_stats', 'USAGE')

-- check: Replication
SELECT 'warning' AS level, format('Subscription "%s" %s.', name, CASE state WHEN 'failed' THEN 'has failed' ELSE 'is ' || state END) AS finding
FROM meridian_catalog.subscriptions WHERE state IN ('failed', 'paused', 'retrying')
UNION ALL
SELECT 'warning', format('Replication slot "%s" is lost.', name) FROM meridian_catalog.replication_slots WHERE lost IS NOT NULL

-- check: Jobs
SELECT 'warning' AS level,
       format('%s %s.', CASE count(*) WHEN 1 THEN format('Job %s', min(id)) ELSE format('%s jobs', count(*)) END,
              CASE WHEN state = 'failed' THEN 'failed in the last hour' WHEN count(*) = 1 THEN 'is paused' ELSE 'are paused' END) AS finding
FROM meridian_catalog.jobs WHERE state = 'paused' OR (state = 'failed' AND finished > now() - interval '1 hour')
GROUP BY state ORDER BY state

-- check: Failures
SELECT CASE WHEN bool_and(is_harmless) AND is_whole THEN 'ok'
            WHEN bool_and(is_harmless) OR kind = 'region' THEN 'note' ELSE 'warning' END AS level,
       CASE WHEN bool_and(is_harmless) AND is_whole THEN format('Database "%s" survives the loss of any one %s.', current_database(), kind)
            WHEN bool_and(is_harmless) THEN format('Losing one more %s would stop no further writes in database "%s".', kind, current_database())
            WHEN NOT bool_or(is_harmless) THEN format('Losing any %s would stop %s writes in database "%s".', kind, amount, current_database())
            ELSE format('Losing %s %s would stop %s writes in database "%s".%s', kind,
                        string_agg(name, ' or ' ORDER BY length(name), name) FILTER (WHERE NOT is_harmless), amount, current_database(),
                        CASE WHEN is_whole THEN format(' It survives the loss of any other %s.', kind) END) END AS finding
-- During an outage, this names the losses that stop further ranges. It calls no other safe: that may take a stopped range's last replica.
FROM (SELECT kind, CASE kind WHEN 'cell' THEN 's' ELSE '' END || substr(lose, strpos(lose, '=') + 1) AS name,
             ranges_stopped = ranges_stopped_now AS is_harmless,
             ranges_stopped_now = 0 AS is_whole, CASE ranges_stopped_now WHEN 0 THEN 'some' ELSE 'further' END AS amount
      FROM meridian_catalog.whatif WHERE database = current_database()) losses
GROUP BY kind, is_whole, amount ORDER BY CASE kind WHEN 'cell' THEN 1 WHEN 'zone' THEN 2 ELSE 3 END
