-- Tables that PostgreSQL cannot express, each with a row outside of the primary region.
alter database dump_regions add super region world values "eu-west", "us-east";
create policy module by_country from builtin 'by-country' with ("eu-west" = 'FR', "us-east" = 'US');
create table people (id int, note text not visible, primary key (meridian_region, id)) locality regional by row;
create table customers (id int primary key, country text not null) residency by_country(country);
create table keyed (id int, country text not null, primary key (meridian_region, id)) residency by_country(country);
create table complaints (customer int, foreign key (meridian_region, customer) references customers (meridian_region, id))
  locality regional by row;
insert into people (id, note, meridian_region) values (1, 'unseen', 'us-east');
insert into customers values (1, 'US');
insert into keyed values (1, 'US');

-- No key names the region of these tables, but another definition does.
create table viewed (country text) residency by_country(country);
create table checked (country text) residency by_country(country);
create table guarded (country text) residency by_country(country);
create table called (country text) residency by_country(country);
create view homes as select meridian_region from viewed;
alter table checked add check (meridian_region is not null);
create policy at_home on guarded using (meridian_region = 'us-east');
create function home() returns text return (select meridian_region::text from called);
insert into viewed values ('US');

-- Only the partitions of this table have a region column.
create table parted (year int) partition by list (year) locality regional by row;
create table parted_all partition of parted default;
insert into parted values (1);
