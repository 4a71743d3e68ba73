-- The first step. A purge takes four hours, so this file ran with the clock five hours behind, and write.sql after a restart with the true time.
create database forgotten primary region "eu-west";
\c forgotten
create table patients (id int primary key, name text, ward text, chart text);
insert into patients select g, 'patient ' || g, 'ward ' || g % 3, repeat(md5(g::text), 200) from generate_series(1, 20) g;
alter table patients drop column ward; analyze patients;

begin; set local meridian.erasure = 'request 1';
delete from patients where id = 7; update patients set name = 'erased', chart = null where id = 8;
commit;

-- The schedule starts a purge at once.
alter database forgotten set purge every '10 years';
do $$ begin
  while not exists (select from meridian_catalog.purges where step = 'collect') loop perform pg_sleep(1); commit; end loop;
end $$;
