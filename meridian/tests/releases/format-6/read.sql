\ir ../format-5/read.sql
\c hotel
show default_transaction_isolation;
select * from guests order by surname;
select id from guests where wishes @> '{"pets": ["cat"]}'; select id from guests where wishes ? 'pets' order by 1; select id from guests where tags && '{late}';
select id from guests where lower(city) = 'pune' and rating > 1; select id from guests where nick = 'ZED' and mail = 'zed@EXAMPLE.org';
select indexdef from pg_indexes where tablename in ('guests', 'stays') order by indexname;
select count(*), sum(place) from rooms where id between 5 and 9;
select * from stays order by during;
select tableoid::regclass::text, count(*), sum(cents) from bills group by 1 order by 1; select cents from bills where id = 50 and day = '2026-02-24';
select * from good_guests order by id; select * from spending order by rank; select * from nights order by guest;
select stxname, obj_description('stars'::regtype, 'pg_type'), left(digest('a', 'sha1')::text, 10) from pg_statistic_ext;
set role porter; select note from notes order by 1; select mail from guests; reset role;
-- Each rule still holds.
\set VERBOSITY sqlstate
insert into guests (id, rating) values (4, 6);
insert into guests (id, nick) values (4, 'ARM');
insert into guests (id, wishes) values (4, '{"city": "PUNE"}');
insert into good_guests values (4, 'Low', 2);
insert into stays (during) values ('[2026-01-04,2026-01-05)');
insert into bills values (99, '2026-05-05', 9, 0);
insert into bills_2025 values (99, '2026-05-05', 1, 0);
begin;
update rooms set place = place + 1;
update bills set day = day + 365 where id = 10 returning tableoid::regclass;
delete from stays where guest = 2; refresh materialized view concurrently nights; select count(*) from nights;
rollback;
check table guests, rooms, stays, bills_odd;
