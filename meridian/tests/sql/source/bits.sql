SELECT B'101', X'1f', B'', bit '101', bit(4) '101', '101'::bit, 'x0F'::varbit, bit varying(2) '101', pg_typeof(B'1')
SELECT B'102'
SELECT 'xG'::varbit
SELECT '1'::bit(0)
SELECT 44::bit(10), 44::bit(3), (-44)::bit(40), 5::bit, (-2)::int8::bit(66), B'1110'::int, X'FFFFFFFF'::int, X'FFFFFFFF'::int8
SELECT '{5,6}'::int[]::bit(3)[], ARRAY[5, 6]::bit(3)[], '{1,101}'::varbit[]::bit(2)[]
SELECT X'1FFFFFFFF'::int
SELECT B'10001' & B'01101', B'10001' | B'01101', B'10001' # B'01101', ~B'10001', B'10001' || B'011'
SELECT B'1000100011' << 3, B'1000100011' >> 3, B'101' << -1, B'101' >> 2147483647, B'101' << (-2147483648)
SELECT B'1' & B'11'
SELECT length(B'101'), bit_length(X'FF'), octet_length(B'100000001'), bit_count(B'10111'), position(B'01' IN B'11101'), position(B'' IN B'1'), position(B'' IN B'')
SELECT substring(B'110010111' FROM 3 FOR 4), substring(B'1100' FROM -1 FOR 4), substring(B'1100' FROM 9), overlay(B'000000' PLACING B'11' FROM 2), overlay(B'000000' PLACING B'1' FROM 2 FOR 3)
SELECT substring(B'1100' FROM 1 FOR -1)
SELECT get_bit(B'001', 2), set_bit(B'001', 0, 1), varbit_send(B'101'), to_jsonb(B'101')
SELECT get_bit(B'001', 3)
SELECT set_bit(B'001', 0, 2)
CREATE TABLE flags (v varbit(9) PRIMARY KEY, b bit(3) DEFAULT B'010', n int)
INSERT INTO flags VALUES ('', '000', 1), ('0', '111', 2), ('00', '110', 3), ('1', DEFAULT, 4), ('000000000', NULL, 5), (X'80', B'011', 6)
INSERT INTO flags VALUES ('11', '1')
INSERT INTO flags VALUES (X'FFF')
INSERT INTO flags VALUES (B'00')
CREATE INDEX ON flags (b DESC)
SELECT * FROM flags ORDER BY v
SELECT n FROM flags WHERE v > B'0' AND v <= '1' ORDER BY v DESC
SELECT n, n::bit(3) & b FROM flags WHERE b >= B'011'
SELECT bit_and(b), bit_or(b), bit_xor(b), count(DISTINCT v) FROM flags WHERE n > 1
SELECT bit_or(v) FROM flags
SELECT column_name, data_type, character_maximum_length, column_default FROM information_schema.columns WHERE table_name = 'flags'
CREATE VIEW masked AS SELECT b & B'011' AS low, v::bit(2) AS head FROM flags
SELECT replace(pg_get_viewdef('masked'), E'\n', '')
SELECT * FROM masked
SELECT '1234567.891'::money, '-$0.005'::money, '($1,000)'::money, '5-'::money, '.5'::money, 12::money, 12.345::money, '-92233720368547758.08'::money::numeric
SELECT '1 dollar'::money
SELECT '92233720368547758.08'::money
SELECT '10'::money / 3, '10'::money / 3::float8, '10'::money / '4'::money, 1.5 * '0.03'::money, '1'::money - '2', cash_words('-1000115.01'), cash_words('0.42')
SELECT '1'::money / 0
SELECT '92233720368547758.07'::money * 2
CREATE TABLE prices (amount money PRIMARY KEY, seen pg_lsn UNIQUE)
INSERT INTO prices VALUES (-1, '0/0'), (2.5, '16/B374D848'), ('$1,000', 'ffffffff/1')
SELECT * FROM prices WHERE amount > '-2' ORDER BY seen DESC
SELECT sum(amount), min(amount), max(seen), max(seen) - min(seen) FROM prices
SELECT '0/10'::pg_lsn + 16, '1/0'::pg_lsn - 1, pg_lsn(255), pg_wal_lsn_diff('0/1', '0/3')
SELECT '0/0'::pg_lsn - 1
SELECT '0/+1'::pg_lsn
