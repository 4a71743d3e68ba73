-- What the first page of the console and `meridian status` say in words.
--
-- Each check is one query, which runs alone. It gives `level` (error, warning, note or ok) and `finding`.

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
                         WHEN 'unheard' THEN 'did not answer just now; the other findings take ten seconds to count that'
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
       format('%s no majority and cannot be written, in %s.',
              CASE sum(unavailable) WHEN 1 THEN 'One range has' ELSE format('%s ranges have', sum(unavailable)) END,
              string_agg(domicile, ', ' ORDER BY domicile)) AS finding
FROM counted WHERE unavailable > 0 HAVING count(*) > 0
UNION ALL
SELECT 'error',
       format('The rows of %s are unavailable. Each of these domiciles counts as one range, because no cell that knows its ranges answers.',
              string_agg(domicile, ', ' ORDER BY domicile))
FROM counted WHERE unheard > 0 HAVING count(*) > 0
UNION ALL
SELECT 'warning',
       format('%s fewer live copies than wanted, in %s.',
              CASE sum(short) WHEN 1 THEN 'One range has' ELSE format('%s ranges have', sum(short)) END,
              string_agg(domicile, ', ' ORDER BY domicile))
FROM counted WHERE short > 0 HAVING count(*) > 0
UNION ALL
SELECT 'ok', format('All %s ranges have their copies.', sum(ranges))
FROM counted HAVING sum(unavailable + short + unheard) = 0
UNION ALL
SELECT 'warning', format('Copies of %s still lie in a region that is not permitted.', string_agg(domicile, ', ' ORDER BY domicile))
FROM counted WHERE abroad > 0 HAVING count(*) > 0
UNION ALL
SELECT 'ok', format('Every %s lies in a region that is permitted.', CASE sum(unheard) WHEN 0 THEN 'copy' ELSE 'known copy' END)
FROM counted HAVING sum(abroad) = 0

-- check: Clocks
SELECT 'warning' AS level, format('The clock of %s %s in %s: %s.', kind, id, region, trouble) AS finding
FROM meridian_catalog.clocks WHERE error_ms IS NOT NULL AND trouble IS NOT NULL

-- check: Backups
SELECT CASE WHEN coalesce(error, verify_error) IS NULL THEN 'ok' ELSE 'warning' END AS level,
       format('%s in location %s %s.', coalesce('The backup of ' || database, 'The backup of the cluster'), location,
              CASE WHEN error IS NOT NULL THEN 'fails: ' || error
                   WHEN verify_error IS NOT NULL THEN 'was not verified: ' || verify_error
                   ELSE 'reaches to ' || to_char(last_restorable AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS') || ' UTC' END) AS finding
FROM meridian_catalog.backup_status WHERE last_restorable IS NOT NULL OR error IS NOT NULL
UNION ALL
SELECT 'note', 'No backup can be restored yet.'
FROM meridian_catalog.backup_status HAVING count(last_restorable) = 0 AND pg_has_role('pg_read_all_stats', 'USAGE')

-- check: Jobs
SELECT 'warning' AS level, format('Job %s %s.', id, CASE state WHEN 'paused' THEN 'is paused' ELSE 'failed in the last hour' END) AS finding
FROM meridian_catalog.jobs WHERE state = 'paused' OR (state = 'failed' AND finished > now() - interval '1 hour')

-- check: Failures
SELECT CASE WHEN bool_and(is_harmless) AND is_whole THEN 'ok'
            WHEN bool_and(is_harmless) OR kind = 'region' THEN 'note' ELSE 'warning' END AS level,
       CASE WHEN bool_and(is_harmless) AND is_whole THEN format('Any one %s may fail, and %s goes on.', kind, current_database())
            WHEN bool_and(is_harmless) THEN format('The loss of one more %s would stop no further writes of %s.', kind, current_database())
            WHEN NOT bool_or(is_harmless) THEN format('No %s may fail: %s of %s would stop taking writes.', kind, part, current_database())
            ELSE format('%s of %s would stop taking writes without %s %s.%s', initcap(part), current_database(), kind,
                        string_agg(name, ' or ' ORDER BY name) FILTER (WHERE NOT is_harmless),
                        CASE WHEN is_whole THEN format(' Any other %s may fail.', kind) END) END AS finding
-- During an outage, this names the losses that stop further ranges. It calls no other safe: that may take a stopped range's last copy.
FROM (SELECT kind, substr(lose, strpos(lose, '=') + 1) AS name, ranges_stopped = ranges_stopped_now AS is_harmless,
             ranges_stopped_now = 0 AS is_whole, CASE ranges_stopped_now WHEN 0 THEN 'part' ELSE 'more' END AS part
      FROM meridian_catalog.whatif WHERE database = current_database()) losses
GROUP BY kind, is_whole, part ORDER BY CASE kind WHEN 'cell' THEN 1 WHEN 'zone' THEN 2 ELSE 3 END
