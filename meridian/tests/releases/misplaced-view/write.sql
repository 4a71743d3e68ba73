create database shop primary region "eu-west" regions "us-east" placement restricted;
\connect shop
create table far (id int, v text) partition by range (id);
create table far1 partition of far default locality regional by table in "us-east";
insert into far values (1, 'marker');
create materialized view accepted as select * from far;
