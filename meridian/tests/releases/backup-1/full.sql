-- What the full backup holds.
create role staff; create role clerk login password 'kept' in role staff;
create database store primary region "eu-west" regions "us-east", "ap-south" placement restricted;
\c store
create extension citext;
create type size as enum ('s', 'm', 'l'); create type carton as (w int, sizes size[]);
create domain price as numeric check (value >= 0);
create table goods (id serial primary key, name citext unique, cost price, doc jsonb, shape carton, sizes size[], kept_in regclass) locality global;
insert into goods (name, cost, doc, shape, sizes, kept_in)
select 'Good ' || g, g / 4.0, jsonb_build_object('tags', array['t' || g % 7]), row(g, '{s,l}')::carton, '{m}', 'goods' from generate_series(1, 300) g;
create index on goods using gin (doc);

create policy module by_country from builtin 'by-country' with ('eu-west' = 'DE FR', 'us-east' = 'US', 'ap-south' = 'IN');
create table people (id uuid primary key default gen_random_uuid(), name text, country text not null) locality regional by row;
alter table people set residency by_country(country);
insert into people (name, country) values ('Ada', 'DE'), ('Grace', 'US'), ('Ravi', 'IN');

create schema sales;
create table sales.bills (id int primary key, good int references goods, tenant int, total price) locality regional by table in "us-east";
insert into sales.bills select g, g, g % 10, g from generate_series(1, 200) g;
alter table sales.bills enable row level security; create policy own on sales.bills to staff using (tenant = 7);
grant usage on schema sales to staff; grant select on sales.bills to staff;
create view dear as select id, name from goods where cost > 74;

create table log (day date, what text) partition by range (day);
create table log_old partition of log for values from (minvalue) to ('2026-01-01'); create table log_new partition of log default;
insert into log select date '2025-12-01' + g, 'day ' || g from generate_series(1, 60) g;
create function shout() returns trigger language plpgsql as $$ begin new.what := upper(new.what); return new; end $$;
create trigger shout before insert on log for each row execute function shout();
create table gone (id int primary key); insert into gone values (1);
