-- Types of IN lists, formats, time zones and small functions.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema expressions;
set search_path = expressions;

set timezone = 'UTC';
select timestamp '2021-05-05 08:00' in (date '2021-05-09', '2021-05-05 08:00') as found;
create table visit(id int primary key, at timestamp, card bigint);
insert into visit values (1, '2021-05-05 00:00', 5000000000), (2, '2021-05-05 08:00', 7);
select id from visit where at in (date '2021-05-09', '2021-05-05 08:00') order by id;
select id from visit where at not in (date '2021-05-09', '2021-05-05 08:00') order by id;
select id from visit where card in (7, '5000000000') order by id;
select relname from pg_class where oid::regclass in ('visit', 'pg_class') order by 1;
select 1.1::float4 in (1.1, 2.2), 'a'::char(3) in ('a ', 'b'), 2 in (1.5, '2'), null in (1, 2), '1' in (1, 2);
select id from visit where card not in (id, '5000000000', 8);
prepare cards as select id from visit where card in (1, $1);
execute cards(5000000000);

select to_timestamp('2020-01-02 03:04:05.987654', 'YYYY-MM-DD HH24:MI:SS.FF2') = '2020-01-02 03:04:05.99+00' as ff2, to_timestamp('2020-01-02 03:04:05.987654', 'YYYY-MM-DD HH24:MI:SS.FF3') = '2020-01-02 03:04:05.988+00' as ff3;
select to_char(interval '-2 months', 'rm') as rm, to_char(interval '-11 months', 'RM') as rm11;
set intervalstyle = 'sql_standard';
select interval '-3 days 4 hours' as a, interval '-23 hours 45 min' as b, interval '-1 2:00' as c;
set intervalstyle = 'postgres';
select m, to_char(m * interval '1 month', 'RM') from unnest('{-24,-13,-12,-1,0,1,12,13}'::int[]) m;
select to_timestamp('1999-12-31 23:59:59.95', 'YYYY-MM-DD HH24:MI:SS.FF1'), to_timestamp('2020-12-31 23:59:59.95', 'YYYY-MM-DD HH24:MI:SS.FF1');
select interval 'PT1.5e-1H', interval 'P-1E+1D', pg_size_bytes('-1.5E-1MB');
select pg_size_bytes('1e kB');
select pg_size_bytes('1e3 kB'), interval 'P1e1Y';
select generate_series(timestamp '2022-01-01', 'infinity', '1 month') limit 2;
select collation for ('x'::text);
select pg_typeof(nullif(1, 2.5));
select make_timestamptz(2014, 12, 10, 10, 10, 10, 'FOO8BAR') at time zone 'UTC';
create table as_run(id) as values (1), (2);
prepare runs as select id from as_run;
create table copy_of_run as execute runs;
select count(*) from copy_of_run;
prepare some_runs(int) as select id, $1 as bound from as_run where id > $1;
create table later_runs(n) as execute some_runs(1);
select n, bound from later_runs;
prepare removal as delete from as_run;
create table removed as execute removal;
select collation for ('x'), collation for ('x' collate "POSIX"), collation for (current_user);
select collation for (1);
truncate only as_run, only later_runs;

set time zone 5.5;
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone -3.5;
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone '<+05:45>-05:45';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone 'UTC+3:30';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone '-02:15';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone '1:30';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone 'AB-1:30';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone 'FOO3:30BAR';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone 'A-9:30B-10:30,M10.1.0,M4.1.0/3';
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone interval '+05:30' hour to minute;
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
set time zone interval '-8' hour;
select timestamptz '2020-01-01 12:00Z', timestamptz '2020-07-01 12:00Z';
show timezone;

drop schema expressions cascade;
