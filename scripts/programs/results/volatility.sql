-- A volatile expression that is written once is evaluated once for a row.
\set VERBOSITY sqlstate
\pset null NULL
set client_min_messages = error;
create schema volatility;
set search_path = volatility;

create sequence draw cache 1;
create table seat(n int);
insert into seat select generate_series(1, 50);
select bool_and(r >= before) from (select r, lag(r, 1, r) over () as before from (select random() as r from seat order by r) a) b;
select bool_and(r >= before) from (select r, lag(r, 1, r) over () as before from (select random() as r from seat order by 1) a) b;
select nextval('draw') as ticket from seat order by ticket limit 3;
select currval('draw') as used;

select count(nullif(nextval('draw'), 0)), currval('draw') from seat;
select count(case floor(random() * 3) when 0 then 'a' when 1 then 'b' when 2 then 'c' end) from seat;
select count(case when random() < 0.5 then (select s.n from seat s where s.n = seat.n) else 0 end) from seat;
select nextval('draw') % 2 as parity, count(*) from seat group by parity order by 1;
select distinct on (parity) nextval('draw') % 2 as parity from seat order by parity;
select percentile_disc(0) within group (order by -nextval('draw')) from seat;
select count(*) from (select nextval('draw') from seat) q;
select currval('draw');
select sum(random()) = sum(random()) from seat;
create table pair(id int primary key, x float8, y float8);
insert into pair select generate_series(1, 9);
update pair set (x, y) = (select r, r from (select random() + id as r) q);
select count(*) from pair where x = y;
update pair set (x, y) = (select n, n from seat order by random() limit 1);
select count(*) from pair where x = y;

drop schema volatility cascade;
