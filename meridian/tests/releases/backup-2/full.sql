-- What the full backup holds: all that the backups of 0.9 hold, and the new objects of 0.10.
\ir ../backup-1/full.sql
\ir ../format-10/write-shared.sql

-- The people for erase.sql, inside and outside the super region.
\c bank
create table customers (id uuid primary key default gen_random_uuid(), name text, phone text) locality regional by row;
insert into customers (name, phone, meridian_region) values ('Ada', '1', 'eu-west'), ('Grace', '2', 'us-east'), ('Alan', '3', 'us-east'), ('Ravi', '4', 'ap-south'), ('Mira', '5', 'ap-south');
create index on customers (phone);
\c modern
create table members (id int primary key, name text, photo text); create table visits (id int primary key, member int references members on delete cascade);
insert into members select g, 'member ' || g, repeat(md5(g::text), 200) from generate_series(1, 5) g;
insert into visits select g, g % 5 + 1 from generate_series(1, 20) g;

create database origin is_template true;
