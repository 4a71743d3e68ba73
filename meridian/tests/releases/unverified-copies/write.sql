create database shop primary region "eu-west" regions "us-east" placement restricted;
\connect shop
create table far (id int primary key, v text) locality regional by table in "us-east";
create table near (id int primary key, v text);
insert into far values (1, 'marker'), (2, 'marker');
create function rows_of(name text) returns setof text language plpgsql as $$ begin return query execute 'select v from ' || name; end $$;
create view wrapped as select rows_of('far');
create materialized view leaking as select * from wrapped;
create materialized view harmless as select rows_of('near');
create materialized view plain as select * from near;
create function validate(v text) returns text language plpgsql immutable as $$ begin raise exception 'not valid: %', v; end $$;
-- Both jobs fail, and only the first error quotes a row.
create index quoting on far (validate(v));
create unique index duplicate on far (v);
