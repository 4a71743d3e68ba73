\ir ../format-1/write.sql
create database network;
\c network
create table sites (id serial primary key, name text unique, net cidr, size int);
create index on sites (name text_pattern_ops);
create table hosts (id bigint generated always as identity primary key, site int references sites on delete cascade, address inet);
insert into sites (name, net, size) values ('north', '10.1/16', 7), ('south', '10.2/16', 9);
insert into hosts (site, address) select 1 + i % 2, '10.1.0.0'::inet + i from generate_series(1, 100) i;
alter table sites alter column size type numeric using size * 1.5;
comment on index sites_pkey is 'by number';
create role keeper;
grant auditor to keeper with admin option;
