-- Tables that PostgreSQL cannot express, each with a row outside of the primary region.
create policy module by_country from builtin 'by-country' with ("eu-west" = 'FR', "us-east" = 'US');
create table people (id int, note text not visible, primary key (meridian_region, id)) locality regional by row;
create table customers (id int primary key, country text not null) residency by_country(country);
create table keyed (id int, country text not null, primary key (meridian_region, id)) residency by_country(country);
create table complaints (customer int, foreign key (meridian_region, customer) references customers (meridian_region, id))
  locality regional by row;
insert into people (id, note, meridian_region) values (1, 'unseen', 'us-east');
insert into customers values (1, 'US');
insert into keyed values (1, 'US');
