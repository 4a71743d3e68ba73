\ir ../format-3/read.sql
select count(*), sum(cents), count(distinct number) from orders;
select id from orders where note = 'order 7';
select id from orders where cents = 0.21;
check table orders;
