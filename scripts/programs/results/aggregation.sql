-- Grouping sets, ordered sets, and what may not be grouped.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema aggregation;
set search_path = aggregation;

create table die(a int, b int);
insert into die values (1, 1), (1, 4), (3, 2);
select a as p, a as q, count(*) from die group by p, rollup(q) order by 1, 2, 3;
select a, rank(a) within group (order by b) from die group by rollup(a) order by 1;
select a, (select grouping(a)) as g from die group by rollup(a) order by 1, 2;
select a, b, rank(a + b) within group (order by b), cume_dist(coalesce(a, 0)) within group (order by b) from die group by cube(a, b) order by 1, 2;
select a + 1, percentile_cont((a + 1) / 4.0) within group (order by b) from die group by rollup(a + 1) order by 1;
select count(p), count(q), count(p + q) from (select a as p, a as q from die group by grouping sets (p, q)) g;
select p, (select percentile_cont(p) within group (order by b) from die) from (values (0::float8), (1)) v(p);
select sum(a * 1.0), sum(a * 1.00) from die;
select distinct array_agg(b order by b) from die group by a order by array_agg(b order by b);
select distinct rank() over (order by a) from die order by rank() over (order by a);
select (select max(min(a)) from (values (1)) v) from die;
select (select max(x + min(a)) from (values (1)) v(x)) from die;

create table em(id int primary key, dep varchar(5), sal int);
insert into em values (1, 'x', 10), (2, 'y', 20);
select rank(sal) within group (order by sal) from em;
select percentile_cont(sal / 100.0) within group (order by sal) from em;
select (select max(min(sal)) from em e2) from em;
select string_agg(distinct dep, ',' order by dep::text) from em;
select count(*) over w from em window w as (order by id), w as (order by sal);
select distinct from em;
select json_build_object(array['a'], 1);
select distinct json '1';
select string_agg(distinct dep, ',' order by dep), string_agg(distinct dep::text, ',' order by dep::text) from em;
select id, rank(sal) within group (order by sal) from em group by id order by 1;
select id, sal, dep from em group by id, rollup(dep) order by 1, 3;
select id, sal from em group by rollup(id);
select json '1' union select json '1';
select json '1' union all select json '1';
select count(distinct to_json(id)) from em;
select to_json(id) from em group by 1;

drop schema aggregation cascade;
