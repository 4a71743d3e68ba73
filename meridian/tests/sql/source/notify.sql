SELECT pg_notify('a', 'payload')::text
SELECT pg_notify('a', '')::text
SELECT pg_notify('a', NULL)::text
SELECT pg_notify('', 'payload')
SELECT pg_notify(NULL, 'payload')
SELECT pg_notify(repeat('c', 63), repeat('p', 7999))::text
SELECT pg_notify(repeat('c', 64), 'payload')
SELECT pg_notify('a', repeat('p', 8000))
SELECT count(pg_notify('a', n::text)) FROM generate_series(1, 5000) n
NOTIFY a
NOTIFY a, 'payload'
UNLISTEN a
UNLISTEN *
SELECT count(*) FROM pg_listening_channels()
SELECT pg_notification_queue_usage()
SELECT oid::regprocedure, prorettype::regtype, proretset, provolatile, proisstrict FROM pg_proc WHERE oid IN (3035, 3036, 3296) ORDER BY oid
