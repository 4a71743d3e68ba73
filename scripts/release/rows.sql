-- Statements that are transactions by themselves, on the tables of pgbench and of large.sql.
\set id random(1, 300000)
\set order random(1, 50000)
update pgbench_accounts set abalance = abalance + 1 where aid = :id;
update pgbench_accounts set abalance = abalance - 1 where aid = :id;
insert into events (account, note) values (:id, 'a note') returning id;
select id, note from events where account = :id order by id desc limit 10;
select o.placed, c.name from orders o join customers c on c.id = o.customer where o.id = :order;
select 1;
