-- A subquery gives one value for a row, wherever it stands and however often it is named.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema subqueries;
set search_path = subqueries;

create table a(id int primary key, k int, s varchar(5));
create table b(id int primary key, a int, v int);
insert into a values (1, 1, 'x'), (2, 1, 'y'), (3, null, null), (4, 2, 'x');
insert into b values (1, 1, 10), (2, 1, 20), (3, 2, 20), (4, null, null);

-- Copies
select id, (select sum(v) from b where b.a = a.id) as n from a order by n, id;
select id, nullif((select max(v) from b where b.a = a.id), 20) from a order by 1;
select id from a where ((select count(*) from b where b.a = a.id), k) in ((2, 1), (0, 2)) order by 1;
select id, (select count(*) from b where b.a = a.id) in (k, id, 7, 0) from a order by 1;
select id, case (select count(*) from b where b.a = a.id) when 0 then -1 when 1 then (select min(v) from b where b.a = a.id) else 9 end from a order by 1;
select (select max(v) from b where b.a = a.id) as m, count(*) from a group by m order by m;
select (select max(v) from b where b.a = a.id), count(*) from a group by (select max(v) from b where b.a = a.id) order by 1;
select (select max(v) from b where b.a = a.id), count(*) from a group by (select min(v) from b where b.a = a.id);
select exists (select from b where b.a = a.id) as e, count(*) from a group by rollup(e) order by 1;
select distinct (select v from b where b.a = a.id order by v limit 1) from a order by (select v from b where b.a = a.id order by v limit 1);
select id, (select v from b where b.a = a.id order by v limit 1) from a order by (select v from b where b.a = a.id order by v desc limit 1), id desc;
select distinct on (m) (select max(v) from b where b.a = a.id) as m, id from a order by m, id;
select percentile_disc(0.5) within group (order by (select sum(v) from b where b.a = a.id)), count(*) from a;
select rank(25) within group (order by (select sum(v) from b where b.a = a.id)), count(*) from a;
select id, rank() over w, count(*) over w from a window w as (order by (select sum(v) from b where b.a = a.id)) order by 1;

-- Nesting and branches
select id, (select sum((select max(c.v) from b c where c.id = b.id)) from b where b.a = a.id) from a order by 1;
select id, (select count(*) filter (where (select c.v from b c where c.id = b.id) > 10) from b where b.a = a.id) from a order by 1;
select id, case when k = 1 then (select count(*) from b where v not in (select c.v from b c where c.a = b.id)) else 0 end from a order by 1;
select id, case when id = 1 then 0 else (select v from b where b.a = a.id) end from a order by 1;
select id, case when id = 1 then 0 when (select v from b where b.a = a.id) > 0 then 1 end from a order by 1;
select id, id = 1 or coalesce(2 / (id - 1), (select v from b where b.a = a.id)) > 0, id > 1 and (select v from b where b.a = a.id) > 0 from a order by 1;
select id, coalesce(k, (select v from b where b.a = a.id)) from a order by 1;
select a.id, b.id from a left join b on case when a.k = 1 then (select c.a from b c where c.id = b.id) end = a.id order by 1, 2;
select a.id, q.v from a left join lateral (select v from b where b.a = a.id) q on q.v > (select min(v) from b where b.a = a.id) order by 1, 2;
select id, g from a, generate_series(1, (select count(*) from b where b.a = a.id)) g order by 1, 2;

-- Rows against subqueries
select id, (id, 10) <> all (select a, v from b where v > 0), (id, 20) <> any (select a, v from b where id = 3) from a order by 1;
select id from a where (id, 20) <> any (select a, v from b where id = 3) order by 1;
select (1, 2) = (select 1, 2 where false), (1, 2) < (select 1, 3), (1, 2) <> (select 1, 3);
select (1, 10) = (select a, v from b);

-- ALL over nothing keeps the padded rows of an outer join
select a.id, v from a left join b on b.a = a.id where v <> all (select v from b where id > 9) order by 1, 2;
select a.id, v from b right join a on b.a = a.id where not (v = any ('{}')) order by 1, 2;
select a.id, v from a full join b on b.a = a.id where k > all ('{}') and v < all ('{}') order by 1, 2;
select a.id, v from a left join b on b.a = a.id where (v in (select v from b where id > 9)) = false order by 1, 2;
select a.id, v from a left join b on b.a = a.id where v <> all ('{10}') order by 1, 2;

-- Counts that name the outer row
select n, (select string_agg(g::text, ',') from (select g from generate_series(1, 9) g order by g limit n offset n - 1) q) as some from generate_series(1, 3) n;
select n, (select g from generate_series(10, 19) g order by g limit 1 offset n) as nth from generate_series(0, 2) n;
select a.id, q.id from a, lateral (select id from b order by id limit a.k) q order by 1, 2;
select id, array(select id from b union select 0 order by 1 limit (select count(*) from b where b.a = a.id)) from a order by 1;
select id, array(select sum(v) over (order by id rows a.id preceding) from b) from a order by 1;
select id from a where exists (select from b offset a.id) order by 1;
select id from a limit k;
select id from a limit (select k);

-- What nobody reads is not computed, but a constant's error needs no row
select id from (select id, (select v from b where b.a = a.id), (select v from b), 1 / 0 from a) q order by 1;
select count(*) from (select x + 1 as y from (select (select v from b where b.a = a.id) as x from a) p) q;
select exists (select 1 / 0 from a);
select * from a where id = 9 and 1 / 0 = 1;
update a set k = 2147483647 + 1 where id = 9;
select case when true then 1 else 1 / 0 end, coalesce(1, 1 / 0), false and 1 / 0 = 1;
prepare fails as select 1 / 0 from a where id = 9;
execute fails;

-- WITH
create table pin(id int primary key, v text, w text);
insert into pin values (1, 'old', 'old');
with c as (select 'new' as v) insert into pin values (1, 'x') on conflict (id) do update set (v, w) = (select v, 'too' from c) returning *;
with recursive r(n) as (select 1 union all (with s as materialized (select n + 1 as m from r where n < 4) select m from s)) select * from r;
with recursive r(n) as (select 1 union all (with s as (select n + 1 as m from r where n < 4) select m from s where m in (select m from s))) select * from r;
select id, (with c as (select v from b where b.a = a.id) select count(*) from c, c d where c.v <= d.v) from a order by 1;
select id, (with c as materialized (select a.id * 2 as n), d as materialized (select n + 1 as n from c) select n from d) from a order by 1;
select id, (with recursive r(n) as (select a.id union all select n - 1 from r where n > 1) select sum(r.n * s.n) from r, r s) from a order by 1;
with recursive w as (with w as (select 1) select * from w) select * from w;
with c as (select v from b) select nullif((select max(v) from c), 1);
with recursive r(n) as (select 1 union all select count(*)::int from r) select count(*) from r;
with recursive r(n) as (select 1 union all select max(n) + 1 from r) select count(*) from r;
create table three(n int);
insert into three values (1), (2), (3);
with recursive r(n) as (select 1 union all select r.n + 1 from three left join r on r.n = three.n where r.n < 3) select * from r;
with recursive r(n) as (select 1 union (select 2 except select n from r)) select * from r;
with recursive r(n) as (select 1 union (select n + 1 from r except select 4)) select * from r;
with recursive r(n) as (select 1 union select least(max(n) + 1, 3) from (select n from r) q) select * from r;
with recursive r(n) as (select 1 union all select r.n + 1 from r left join three t on r.n = t.n where r.n < 3) select * from r;

drop schema subqueries cascade;
