\ir ../format-4/read.sql
select count(*), sum(level), min(level) from readings;
select count(*), sum(id) from readings where sensor = 7;
select attname, n_distinct from pg_stats where tablename = 'readings' and attname = 'sensor';
check table readings;
