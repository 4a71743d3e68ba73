-- Statements over many rows: writes, indexes, and the operators of queries.
create table events (id bigserial primary key, account int, note text);
create index on events (account);
create table customers (id int primary key, name varchar(40), segment char(10), balance numeric(15, 2));
create table orders (id int primary key, customer int, placed date, note text);
create table items (
  order_id int not null, line int not null, part int, quantity numeric(15, 2), price numeric(15, 2), shipped date, flag char(1), note text
);

insert into customers select n, 'customer ' || n, 'segment ' || n % 5, n * 37 % 1000000 / 100.0 from generate_series(1, 5000) n;
insert into orders select n, n * 7 % 5000 + 1, date '2020-01-01' + n % 2000, md5(n::text) from generate_series(1, 50000) n;
insert into items
  select n / 4 + 1, n % 4, n::bigint * 7919 % 20000, n % 50 + 1, n % 99991 / 10.0, date '2020-01-01' + n % 2100, chr(65 + n % 3), md5(n::text)
  from generate_series(0, 199999) n;
alter table items add primary key (order_id, line);
create index on items (part);
create index on orders (customer);
analyze;

select flag, sum(quantity), sum(price * (1 - quantity / 100)), avg(price), count(*) from items where shipped < '2025-06-01' group by 1 order by 1;
select sum(price * quantity) from items where shipped between '2021-01-01' and '2021-12-31' and quantity < 24;
select count(*), min(note), max(price) from items where note like '%ab%' or flag in ('A', 'B');
select c.segment, extract(year from o.placed), sum(case when i.flag = 'A' then i.price else 0 end)
  from customers c join orders o on o.customer = c.id join items i on i.order_id = o.id where i.shipped > o.placed group by 1, 2 order by 3 desc;
select order_id, sum(quantity) from items group by 1 having sum(quantity) > 150 order by 2 desc, 1 limit 100;
select count(*) from orders o where exists (select from items where order_id = o.id and quantity > 45) and customer < 1000;
select count(*) from items i where part < 200 and quantity < (select avg(quantity) from items where part = i.part);
select c.id, count(o.id) from customers c left join orders o on o.customer = c.id and o.note not like '%a%b%' group by 1 order by 2 limit 10;
select count(distinct part), count(*) from items where order_id not in (select id from orders where placed < '2021-01-01');
select id, rank() over (partition by customer order by placed), substring(note from 1 for 2) from orders order by note;

update orders set customer = customer + 1;
delete from items where order_id > 25000;
