SELECT time '04:05:06.789', time '4:05 PM', time '040506', time 'T0405', time 'allballs', time '24:00', time '23:59:60', time '2003-04-12 04:05:06 America/New_York'
SELECT timetz '04:05:06-8', timetz '040506+0730', timetz '040506-08', timetz '04:05 PST', timetz '04:05:06+07:30:15', timetz '2003-07-12 04:05 Europe/Berlin', timetz '12:00 UTC', timetz '12:00 Etc/GMT+5', timetz '12:00Z'
SELECT time '24:00:01'
SELECT time '13:00 PM'
SELECT time '12'
SELECT time 'today'
SELECT time '2020-01-01'
SELECT timetz '12:00 Europe/Berlin'
SELECT timetz '12:00+16'
SELECT time(2) '01:02:03.456', '23:59:59.9'::time(0), '01:02:03.55+01'::time(1) with time zone, '{01:02:03.5,NULL}'::time(0)[]
SELECT '01:02'::timetz(1, 2)
SELECT time '23:00' + interval '1 day 2 hours', time '01:00' - interval '2 hours', interval '90 min' + timetz '23:00+02', time '01:00' - time '03:30'
SELECT date '2020-02-28' + time '24:00', time '01:00' + date 'infinity', (date '2020-01-01' + timetz '01:00+05') AT TIME ZONE 'UTC', "timestamp"(date '2020-01-01', time '01:00')
SELECT time '01:00' + time '01:00'
SELECT timestamp '1999-12-31 23:00:01'::time, timestamp 'infinity'::time, interval '-1 hour'::time, time '01:02'::interval, timetz '01:00+05'::time
SELECT timetz '12:00+02' AT TIME ZONE 'UTC', timetz '23:00-03' AT TIME ZONE 'JST', timetz '00:30+00' AT TIME ZONE interval '-01:30'
SELECT timetz '12:00+02' AT TIME ZONE 'Nowhere'
SELECT extract(hour FROM time '24:00'), extract(second FROM time '01:02:03.25'), extract(epoch FROM timetz '01:00+02'), extract(timezone_minute FROM timetz '01:00-02:30'), date_part('milliseconds', time '01:02:03.25')
SELECT extract(day FROM time '01:00')
SELECT extract(timezone FROM time '01:00')
SELECT extract(fortnight FROM timetz '01:00+00')
SELECT make_time(8, 15, 23.5), make_time(hour => 24, min => 0, sec => 0), to_char(time '15:04:05.5', 'HH12:MI:SS.MS AM'), date_trunc('hour', time '15:04')
SELECT make_time(24, 0, 1)
SELECT (time '01:00', time '03:00') OVERLAPS (time '02:00', interval '1 hour'), (time '01:00', interval '1 hour') OVERLAPS (time '02:00', time '03:00'), (timetz '01:00+00', timetz '03:00+00') OVERLAPS (timetz '04:00+02', NULL)
SELECT localtime = now()::time, current_time = now()::timetz, pg_typeof(localtime(2)), pg_typeof(current_time(0)), time 'now' = localtime
SELECT to_json(time '01:02:03.5'), to_jsonb(timetz '01:02+03'), time_send('00:00:01'), timetz_send('00:00:01+01')
SELECT jsonb_path_query('"12:34:56+03"', '$.datetime().type()'), jsonb_path_query('"12:34"', '$.datetime("HH24:MI")')
CREATE TABLE shifts (starts time(3) PRIMARY KEY, zoned timetz UNIQUE, breaks time[] DEFAULT '{12:00}', ends time DEFAULT '17:00' CHECK (ends > '06:00'))
INSERT INTO shifts (starts, zoned) VALUES ('08:00', '12:00+01'), ('08:30:00.0004', '11:00+00'), ('09:15', '10:00-01'), ('24:00', '00:30+05'), ('00:00', NULL)
INSERT INTO shifts (starts) VALUES ('08:30')
SELECT * FROM shifts ORDER BY zoned
SELECT starts FROM shifts WHERE starts BETWEEN '08:15' AND '24:00' ORDER BY starts DESC
SELECT starts FROM shifts WHERE zoned >= '11:00+00' ORDER BY zoned
SELECT min(starts), max(starts), min(zoned), max(zoned), sum(starts), avg(starts) FROM shifts
SELECT ends, count(*), max(starts) FROM shifts GROUP BY ends
SELECT a.starts, b.starts FROM shifts a JOIN shifts b ON a.starts < b.starts AND b.starts < a.starts + interval '1 hour'
SELECT starts, count(*) OVER (ORDER BY starts RANGE BETWEEN '45 min' PRECEDING AND '30 hours' FOLLOWING), count(*) OVER (ORDER BY zoned DESC RANGE '1 hour' PRECEDING) FROM shifts ORDER BY starts
SELECT count(*) OVER (ORDER BY starts RANGE '-1 min' PRECEDING) FROM shifts
SELECT column_name, data_type, datetime_precision, column_default FROM information_schema.columns WHERE table_name = 'shifts'
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'shifts'::regclass AND attnum BETWEEN 1 AND 4
ALTER TABLE shifts ALTER ends TYPE interval USING ends - starts, ALTER ends DROP DEFAULT, DROP CONSTRAINT shifts_ends_check
SELECT starts, ends FROM shifts
SELECT interval '-9223372036854775808 microseconds';
SELECT to_char(date '1990-02-28', '[TMMonth] [TMDAY] [TMmon] [Month] FMDDth')
