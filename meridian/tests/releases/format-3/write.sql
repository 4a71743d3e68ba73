\ir ../format-2/write.sql
grant pg_monitor to keeper;
create table reshaped (id int not null, gone text, kept int);
insert into reshaped select i, 'x', i from generate_series(1, 50) i;
create index reshaped_gone on reshaped (gone);
create unique index reshaped_kept on reshaped (kept);
alter table reshaped drop column gone;
alter table reshaped add primary key (id);
create table dropped (id serial primary key);
drop table dropped;
