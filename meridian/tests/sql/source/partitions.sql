create table pm (id int not null, day date not null, v int default 7 check (v > 0), note text, primary key (id, day)) partition by range (day)
insert into pm values (1, '2024-01-05')
select count(*), max(id) from pm
create table pm_jan partition of pm for values from ('2024-01-01') to ('2024-02-01')
create table pm_feb partition of pm (note default 'feb', check (v < 100)) for values from ('2024-02-01') to ('2024-03-01')
create table pm_old partition of pm for values from (minvalue) to ('2024-01-01')
create table pm_bad partition of pm for values from ('2024-01-20') to ('2024-04-01')
create table pm_bad partition of pm for values from ('2024-05-01') to ('2024-04-01')
create table pm_bad partition of pm for values in ('2024-05-01')
create table pm_bad partition of pm for values from (null) to ('2024-04-01')
create table pm_bad partition of pm_jan default
insert into pm (id, day) values (1, '2024-01-05'), (2, '2024-02-01'), (3, '2020-03-03'), (4, '2024-01-31') returning tableoid::regclass, *
insert into pm values (5, '2024-03-01')
insert into pm values (5, '2024-02-02', 100)
insert into pm values (5, '2024-01-02', 0)
insert into pm values (1, '2024-01-05')
insert into pm_jan values (5, '2024-02-02')
insert into pm_feb (id, day) values (5, '2024-02-02') returning *
update pm_jan set day = '2024-02-09' where id = 1
select tableoid::regclass, * from pm order by id
select * from only pm
select id from pm where day = '2024-01-05'
select id from pm where day >= '2024-01-31' and day <= '2024-02-01' order by id
select id from pm where day in ('2020-03-03', '2024-02-02') order by id
select id from pm where day < '2024-01-06' or day > '2024-02-01' order by id desc
select id from pm where day <> '2024-01-05' order by day desc limit 2
select id from pm where day < timestamp '2024-02-01 10:00' order by id
select id from pm where day = (select max(day) from pm)
select id from pm where day is null
select p from pm p where id = 1
select a.id, b.id from pm a join pm b on b.day = a.day + 1 order by 1
select x, (select count(*) from pm where day = x) from (values (date '2024-01-05'), ('2030-01-01')) as t (x) order by 1
select id from pm where day < '2024-02-01' order by id for update
update pm set v = v + 1 where day < '2024-02-01'
update pm set day = day + 31 where id = 1 returning tableoid::regclass, *
update pm set day = '2025-01-01' where id = 1
update pm set day = '2024-02-01', id = 2 where id = 4
update pm set day = '2024-02-20', v = 200 where id = 4
insert into pm values (1, '2024-02-05', 1), (6, '2024-01-06', 1) on conflict (id, day) do update set v = pm.v + excluded.v returning *
insert into pm values (1, '2024-02-05', 1), (7, '1999-01-06', 1) on conflict do nothing returning id
insert into pm values (1, '2024-02-05', 1) on conflict (id, day) do update set day = '2024-01-01'
merge into pm using (values (1), (3), (8)) as s (id) on pm.id = s.id when matched and s.id = 1 then update set day = '2024-01-09' when matched then delete when not matched then insert values (s.id, '2024-02-28')
with gone as (delete from pm where id = 7 returning *) select * from gone
delete from only pm
select tableoid::regclass, * from pm order by id
create table pm_rest partition of pm default
insert into pm values (9, '2024-03-15'), (10, '2024-06-01')
insert into pm_rest values (11, '2024-01-15')
create table pm_mar partition of pm for values from ('2024-03-01') to ('2024-04-01')
create table pm_apr partition of pm for values from ('2024-04-01') to ('2024-05-01')
insert into pm_rest values (11, '2024-04-15')
create table pm_other partition of pm default
create table pm_may (note text, gone int, v int, day date not null, id int not null)
alter table pm_may drop gone
insert into pm_may values ('may', 5, '2024-05-05', 12), ('june', 5, '2024-06-05', 13)
alter table pm attach partition pm_may for values from ('2024-05-01') to ('2024-06-01')
alter table pm_may add constraint pm_v_check check (v > 0)
alter table pm attach partition pm_may for values from ('2024-05-01') to ('2024-06-01')
alter table pm attach partition pm_may for values from ('2024-05-01') to ('2024-07-01')
delete from pm_may where id = 13
alter table pm attach partition pm_may for values from ('2024-05-01') to ('2024-06-01')
alter table pm attach partition pm_may for values from ('2024-08-01') to ('2024-09-01')
insert into pm values (12, '2024-05-05')
insert into pm values (12, '2024-05-05', 2) on conflict (id, day) do update set v = pm.v * excluded.v returning *
update pm set day = '2024-05-06' where id = 9 returning *
select * from pm_may order by id
create index on pm (v)
create unique index on pm (v)
alter table pm add unique (note, day)
alter table pm add extra int default 3 not null
alter table pm rename note to remark
alter table pm add constraint small check (extra < 3)
alter table pm add constraint small check (extra < 4)
alter table pm alter v type bigint
alter table pm alter v set not null
alter table pm_jan alter v drop not null
alter table pm_jan add more int
alter table pm_jan drop v
alter table pm_jan rename v to w
alter table pm_jan drop constraint small
alter table pm_jan drop constraint pm_jan_pkey
drop index pm_jan_v_idx
alter table pm drop day
alter table pm alter day type timestamp
alter table only pm add more int
insert into pm_may (id, day, v, extra) values (14, '2024-05-09', 1, 4)
select tableoid::regclass, * from pm order by id
select relname, relkind, relispartition, pg_get_expr(relpartbound, oid) from pg_class where relname ~ '^pm(_|$)' order by relname
select inhrelid::regclass::text, inhparent::regclass::text from pg_inherits where inhparent::regclass::text ~ '^pm(_|$)' order by 1
select conname, conislocal, coninhcount, conparentid <> 0 from pg_constraint where conrelid = 'pm_feb'::regclass order by 1
select partstrat, partnatts, partdefid::regclass, partattrs, pg_get_partkeydef(partrelid) from pg_partitioned_table where partrelid = 'pm'::regclass
select pg_get_partition_constraintdef('pm_jan'::regclass), pg_get_indexdef('pm_v_idx'::regclass)
alter table pm detach partition pm_may
alter table pm detach partition pm_may
insert into pm_may (id, day, v) values (14, '2030-01-01', 1)
insert into pm values (15, '2024-05-09') returning tableoid::regclass
alter table pm_may drop constraint small
drop index pm_may_v_idx
drop table pm_apr
insert into pm_rest values (11, '2024-04-15')
alter table pm drop extra
truncate only pm
truncate pm_jan
select count(*) from pm
analyze pm
truncate pm
select count(*) from pm_rest
create view pm_view as select * from pm_feb
drop table pm
drop table pm cascade
select relname from pg_class where relname ~ '^pm(_|$)' order by 1
create table pl (n serial, kind text, size int, twice int generated always as (size * 2) stored) partition by list (lower(kind))
create table pl_ab partition of pl for values in ('a', 'b') partition by range (size, n)
create table pl_null partition of pl for values in (null, 'z')
create table pl_bad partition of pl for values in ('c', 'b')
create table pl_ab_low partition of pl_ab for values from (minvalue, minvalue) to (10, 3)
create table pl_ab_high partition of pl_ab for values from (10, 3) to (20, maxvalue)
create table pl_bad partition of pl_ab for values from (30, 1) to (maxvalue, 1)
insert into pl (kind, size) values ('A', 10), ('b', 10), ('a', 10), (null, 1), ('Z', null), ('B', 20) returning tableoid::regclass, *
insert into pl_ab (kind, size) values ('z', 1)
insert into pl_ab_low (kind, size) values ('z', 1)
insert into pl (kind, size) values ('a', null)
update pl_ab set kind = 'z'
update pl_ab set size = 15 where n = 1 returning tableoid::regclass, *
update pl set kind = 'a', size = 2 where kind is null returning tableoid::regclass, *
select n from pl where lower(kind) = 'a' and size = 10 and n >= 3 order by n
select n from pl where lower(kind) = any (array['z', 'b']) order by n
select kind, count(*), sum(twice) from pl group by kind order by kind
select relid::text, parentrelid::text, isleaf, level from pg_partition_tree('pl') order by 1
select * from pg_partition_ancestors('pl_ab_low')
select count(*) from pg_partition_tree(0)
select pg_partition_root('pl_ab_low'), pg_get_partkeydef('pl'::regclass)
create index pl_size on only pl_ab (size)
create index pl_low_size on pl_ab_low (size)
create index pl_high_size on pl_ab_high (size)
create index pl_high_kind on pl_ab_high (kind)
alter index pl_size attach partition pl_low_size
select indisvalid from pg_index where indexrelid = 'pl_size'::regclass
alter index pl_size attach partition pl_high_kind
alter index pl_size attach partition pl_high_size
select indisvalid from pg_index where indexrelid = 'pl_size'::regclass
drop index pl_size
select indexname from pg_indexes where tablename ~ '^pl_' order by 1
alter table pl_ab attach partition pl default
create table pk (size int primary key)
insert into pk values (2), (10), (15)
alter table pl add foreign key (size) references pk on delete cascade
insert into pk values (20)
alter table pl add foreign key (size) references pk on delete cascade
create table pl_c partition of pl for values in ('c')
insert into pl (kind, size) values ('c', 3)
update pl set kind = 'c', size = 4 where n = 1
delete from pk where size = 10
select n from pl order by n
alter table pl drop constraint pl_size_fkey
insert into pl_c (kind, size) values ('c', 3)
drop table pl, pk
create table pbad (a int, b int) partition by list (a, b)
create table pbad (a int) partition by range (c)
create table pbad (a int) partition by range ((a + random()))
create table pbad (a int, b int primary key) partition by range (a)
create table ph (k bigint, t text, id int generated always as identity) partition by hash (k, t)
create table ph0 partition of ph for values with (modulus 2, remainder 0)
create table ph1 partition of ph for values with (modulus 4, remainder 1)
create table pbad partition of ph for values with (modulus 3, remainder 1)
create table pbad partition of ph for values with (modulus 4, remainder 2)
create table pbad partition of ph for values with (modulus 4, remainder 4)
create table pbad partition of ph default
create table ph3 partition of ph for values with (modulus 4, remainder 3)
insert into ph (k, t) select nullif(g, 3) * 1000000007::bigint * (1 - g % 2 * 2), nullif(repeat('é.', g), repeat('é.', 5)) from generate_series(0, 30) g
select tableoid::regclass::text, array_agg(id order by id) from ph group by 1 order by 1
select id from ph where k = 2000000014 and t = 'é.é.'
select id from ph where k is null and t = 'é.é.é.'
select count(*) from ph3 where not satisfies_hash_partition('ph'::regclass, 4, 3, k, t)
insert into ph1 select * from ph3
create table pt (a smallint, b int, c numeric, d float8, e real, f bool, g date, h timestamp, i timestamptz, j uuid, k bytea, l varchar, m char(9), n interval, o int[], p inet) partition by hash (a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
create table pt0 partition of pt for values with (modulus 2, remainder 0)
create table pt1 partition of pt for values with (modulus 2, remainder 1)
insert into pt (a) select x - 8 from generate_series(1, 16) x
insert into pt (b) select (x - 8) * 99991 from generate_series(1, 16) x
insert into pt (c) select round((x - 8) * 1234.567 * 10::numeric ^ (x - 9), 6) from generate_series(1, 16) x
insert into pt (d) select (x - 8) / 4.0 from generate_series(1, 16) x
insert into pt (e) select (x - 8) / 4.0 from generate_series(1, 16) x
insert into pt (f) values (true), (false)
insert into pt (g) select date '1999-12-25' + x from generate_series(1, 16) x
insert into pt (h) select date '1999-12-25' + x from generate_series(1, 16) x
insert into pt (i) select date '1999-12-25' + x from generate_series(1, 16) x
insert into pt (j) select md5(x::text)::uuid from generate_series(1, 16) x
insert into pt (k) select decode(repeat('f1', x), 'hex') from generate_series(1, 16) x
insert into pt (l) select repeat('x', x) from generate_series(1, 16) x
insert into pt (m) select x from generate_series(1, 16) x
insert into pt (n) select (x - 8) * interval '1 month 1 day 1 second' from generate_series(1, 16) x
insert into pt (o) select array[x, null, 2] from generate_series(1, 16) x
insert into pt (p) select ('10.0.0.' || x)::inet from generate_series(1, 16) x
select array_agg(a order by a) filter (where a is not null), array_agg(b order by b) filter (where b is not null), array_agg(c order by c) filter (where c is not null) from pt0
select string_agg(d::text, ' ' order by d), string_agg(e::text, ' ' order by e), string_agg(f::text, ' ' order by f) from pt0
select string_agg(extract(day from g)::text, ' ' order by g), string_agg(extract(day from h)::text, ' ' order by h), string_agg(extract(day from i)::text, ' ' order by i) from pt0
select string_agg(left(j::text, 3), ' ' order by j), string_agg(length(k)::text, ' ' order by k), string_agg(length(l)::text, ' ' order by l), string_agg(m, ' ' order by m) from pt0
select string_agg(extract(day from n)::text, ' ' order by n), string_agg(o[1]::text, ' ' order by o), string_agg(host(p), ' ' order by p) from pt0
drop table ph, pt
create table pc (a text collate "en-x-icu") partition by range (a collate "C")
select pg_get_partkeydef('pc'::regclass)
create table pc_upper partition of pc for values from ('A') to ('a')
create table pc_rest partition of pc default
insert into pc values ('B'), ('a'), ('b'), ('Z')
insert into pc_upper values ('Y')
insert into pc_upper values ('c')
select tableoid::regclass, a from pc where a > 'a' order by a
select a from pc where a < 'a' collate "C" order by a
drop table pc
create table pc (a text) partition by range (a collate "missing")
create table pc (a int) partition by range (a collate "C")
create table keyed (a int primary key) partition by list (a)
create table keyed1 partition of keyed for values in (1)
select d.deptype, d.refclassid::regclass::text from pg_depend d join pg_constraint c on c.oid = d.objid where d.classid = 'pg_constraint'::regclass and c.conname = 'keyed1_pkey' order by 1
grant select (tableoid) on keyed to public
select attname, attnum, attacl::text like '{=r/%' from pg_attribute where attrelid = 'keyed'::regclass and attacl is not null
-- An index that lacks the partitions of its table does not stand for the new parent's.
create table halves (a int) partition by range (a)
create unique index halves_a on halves (a)
create table half (a int) partition by range (a)
create table quarter partition of half for values from (0) to (10)
create unique index half_only on only half (a)
alter table halves attach partition half for values from (0) to (20)
select indisvalid from pg_index where indexrelid = 'halves_a'::regclass
insert into halves values (1), (1)
-- The lock of a view reaches the partitions.
create view halves_seen as select * from halves
do $$ begin lock halves_seen; assert exists (select from pg_locks where relation = 'quarter'::regclass and mode = 'AccessExclusiveLock'); end $$
-- Each temporary partition has its own ON COMMIT.
begin; create temp table brief (a int) partition by list (a) on commit delete rows; create temp table brief1 partition of brief for values in (1); create temp table brief2 partition of brief for values in (2) on commit delete rows; insert into brief values (1), (2); commit; do $$ begin assert array(select a from brief) = '{1}'; end $$; drop table brief
