SELECT '(7,9)'::tid, '(-2,65535)'::tid, '( 1, 2)'::tid, '{"(1,2)",NULL}'::tid[], '(3,4)'::text::tid, to_json('(3,4)'::tid), tidsend('(1,2)')
SELECT '(1,65536)'::tid
SELECT '(4294967296,0)'::tid
SELECT '(1)'::tid
SELECT '(1,2)'::tid < '(1,10)', '(2,0)'::tid > '(1,10)', '(1,2)'::tid = '(1,2)', tidne('(1,2)', '(1,2)')
SELECT '17'::xid8, '017'::xid8, '0x17'::xid8, '-2'::xid8, '0'::xid8, '4294967301'::xid8::xid, xid('9'::xid8), '{1,2}'::xid8[]
SELECT '1'::xid8 + 1
SELECT 1::xid8
CREATE TABLE changes (made xid8 PRIMARY KEY, place tid, seen pg_snapshot, old txid_snapshot)
CREATE INDEX ON changes (place DESC)
INSERT INTO changes VALUES ('256', '(0,256)', '5:9:5,7,7', '5:9:6'), ('3', '(1,0)', '4:4:', '4:4:'), ('18446744073709551615', '(0,1)', NULL, NULL), ('7', NULL, '1:8:', NULL)
INSERT INTO changes (made) VALUES ('0x3')
SELECT * FROM changes ORDER BY made
SELECT made FROM changes WHERE made > '3' AND made <= '256' ORDER BY made DESC
SELECT place FROM changes WHERE place < '(1,0)' ORDER BY place DESC
SELECT min(made), max(made), min(place), max(place), count(DISTINCT place) FROM changes
SELECT a.made, b.made FROM changes a JOIN changes b USING (place) ORDER BY 1
SELECT a.made, b.made FROM changes a, changes b WHERE pg_visible_in_snapshot(a.made, b.seen) ORDER BY 1, 2
SELECT pg_snapshot_xmin(seen), pg_snapshot_xmax(seen), ARRAY(SELECT pg_snapshot_xip(seen)) FROM changes ORDER BY made
SELECT txid_snapshot_xmin(old), txid_snapshot_xmax(old), ARRAY(SELECT txid_snapshot_xip(old)), txid_visible_in_snapshot(6, old), txid_visible_in_snapshot(7, old) FROM changes ORDER BY made
SELECT seen FROM changes ORDER BY seen
CREATE INDEX ON changes (seen)
SELECT '9:5:'::pg_snapshot
SELECT '0:5:'::pg_snapshot
SELECT '5:9:7,6'::pg_snapshot
SELECT '5:9:9'::txid_snapshot
SELECT pg_current_xact_id_if_assigned()
SELECT pg_current_xact_id()::text = txid_current()::text, pg_typeof(pg_current_xact_id())
SELECT typname, typlen, typarray::regtype FROM pg_type WHERE typname IN ('tid', 'xid8', 'pg_snapshot', 'txid_snapshot') ORDER BY 1
