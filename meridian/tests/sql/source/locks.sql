SELECT pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_unlock(1), pg_advisory_unlock(1), pg_advisory_unlock(1)
SELECT pg_try_advisory_lock(1), pg_advisory_unlock_shared(1), pg_advisory_unlock(0, 1), pg_advisory_unlock(1)
SELECT pg_advisory_lock(NULL), pg_try_advisory_lock(1, NULL)
SELECT pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock_shared(1, 2), pg_advisory_unlock(1)
SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'
CREATE TABLE lock_jobs (id int PRIMARY KEY); CREATE TABLE lock_seen (id int)
LOCK TABLE lock_jobs
BEGIN; LOCK TABLE ONLY lock_jobs, lock_seen * IN SHARE ROW EXCLUSIVE MODE NOWAIT; DELETE FROM lock_seen; LOCK lock_seen; COMMIT
LOCK lock_jobs IN ROW MODE
DROP TABLE lock_jobs, lock_seen
