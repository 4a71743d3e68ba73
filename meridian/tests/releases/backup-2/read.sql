\ir ../backup-1/read.sql
\ir ../format-10/read-shared.sql
select id, name, length(photo), left(photo, 6) from members order by 1;
select member, count(*) from visits group by 1 order by 1;
select * from queue order by 1;
select datistemplate from pg_database where datname = 'origin';

\c bank
select name, phone, meridian_region from customers order by lower(name);
select count(*) from customers where phone in ('1', '2', '4');
