-- NOT NULL constraints, virtual columns and checks that are not enforced, with children
create table parent (a int constraint needed not null, b int not null no inherit, c int, twice int generated always as (a * 2), constraint hoped check (a > 0) not enforced)
create table child (d int, not null c) inherits (parent)
insert into child (a, c) values (-1, 1)
insert into child (c) values (1)
select tableoid::regclass, * from parent where a < 0
select count(*) from parent where b is null
select conname, coninhcount, conislocal, conenforced from pg_constraint where conrelid = 'child'::regclass order by 1
alter table child drop constraint needed
alter table child alter a drop not null
alter table parent add constraint later not null c
alter table parent drop constraint later
alter table parent rename constraint needed to required
select conname from pg_constraint where conrelid = 'child'::regclass and contype = 'n' order by 1
alter table parent drop constraint required
select attname, attnotnull from pg_attribute where attrelid = 'child'::regclass and attname in ('a', 'c') order by 1
update parent set a = 5 returning old.a, new.a, old.twice, new.twice, new.tableoid::regclass
merge into parent p using (values (5, 'seen'), (6, 'unseen')) v (a, what) on p.a = v.a when matched then update set c = 2 when not matched then insert (a, b) values (v.a, 1) returning merge_action(), v.what, p.tableoid::regclass, p.twice, old.c
create table base (id int not null, v int not null)
create table keyed (primary key (id)) inherits (base)
create table withheld (v int not null no inherit) inherits (base)
create table withheld (id int not null, v int not null no inherit)
alter table withheld inherit base
alter table base alter id drop not null, alter v drop not null
select conname, coninhcount, conislocal from pg_constraint where conrelid = 'keyed'::regclass and contype = 'n' order by 1
