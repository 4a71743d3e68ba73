-- A table's row as a value: it has names, and is NULL only where an outer join found none.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema whole_rows;
set search_path = whole_rows;

create table cat(id int, name text);
create table toy(cat int, what text);
insert into cat values (1, 'Tom'), (2, 'Kim');
insert into toy values (1, 'ball'), (null, null);
select cat.id, count(toy) as toys from cat left join toy on toy.cat = cat.id group by cat.id order by 1;
select cat.id, toy from cat left join toy on toy.cat = cat.id order by 1;
select count(toy.*) as a, count(toy) as b from toy;
select row(cat.*) as a, row(cat.*, 5) as b from cat order by cat.id;
select v.* from cat, lateral (values (cat.*)) v order by 1;
select to_json(cat), row_to_json(cat.*), json_build_object('cat', cat), to_json(row(cat.*)) from cat order by id;
select to_json(q) from (select c, 1 as one from cat c(x, y) order by x) q;
select id, to_json(toy), toy is null from cat left join toy on toy.cat = cat.id order by 1;
select c, t from (select * from cat) c full join (select * from toy) t on t.cat = c.id order by c.id;
select id, v from (values (null::int, null::int)) v right join cat on id = 1 order by 1;
select c.id, j is null from cat c left join (toy join cat on id = toy.cat) j on j.id = c.id order by 1;
with t as (select * from toy) select id, (select t::text) from cat left join t on t.cat = id order by 1;
select id, q from cat left join lateral (select what from toy where toy.cat = id) q on true order by 1;
select t, count(*) from cat left join (select * from toy) t on t.cat = id group by t order by 1;
select count(*) from toy x, toy y where x = y;
select count(*) from toy x where x in (select y from toy y);
select id from cat where cat = (1, 'Tom'::text);
select v.* from cat, lateral (values (cat.*), (0, 'x')) v order by 1;
select v.* from cat, lateral (values (cat.*), (0)) v;

create table note(id int primary key, body text, kind text);
insert into note values (1, 'old', 'k');
update note set (body) = row('new') where id = 1 returning body;
update note set (body) = ('other') where id = 1 returning body;
update note set (body, kind) = row(v.*) from (values ('b', 'c')) v where id = 1 returning body, kind;
update note set (body) = (select 'sub') returning to_json(note);
update note set (body, kind) = row(default, 'd') returning *;
update note set (body) = row('a', 'b');
insert into note values (1, 'e', 'f') on conflict (id) do update set (id, body, kind) = row(excluded.*) returning *;

drop schema whole_rows cascade;
