-- The tables of everyday.txt. Each statement ends with a semicolon at the end of a line.
create extension if not exists citext with schema public;
create type state as enum ('new', 'paid', 'sent', 'void');
create domain code as varchar(20);

create table users (
  id int primary key, tenant int not null, email varchar(80) not null, nick citext, token uuid, code code, land char(8), born date,
  seen timestamp, score numeric(12, 2), weight float8, small smallint, boss int, active bool, tags text[], profile jsonb,
  deleted timestamptz, path text);
create unique index on users (email);
create index on users (lower(email));
create index on users (nick);
create index on users (token);
create index on users (code);
create index on users (land);
create index on users (born);
create index on users (seen);
create index on users (score);
create index on users (weight);
create index on users (small);
create index on users (boss);
create index on users (tenant, id);
create index on users (id) where not active;
create index on users (deleted) where deleted is not null;
create index on users (path text_pattern_ops);
create index on users ((profile ->> 'ref'));
create index on users using gin (tags) with (fastupdate = off);
create index on users using gin (profile) with (fastupdate = off);
insert into users
  select g, g % 1000, 'User' || g || '@example.com', 'Nick' || g, md5(g::text)::uuid, 'c' || g, 'l' || g, date '1950-01-01' + g / 5,
    timestamp '2020-01-01' + g * interval '1 min', g / 4.0, g / 8.0, g % 3000, nullif(g / 4, 0), g % 2000 <> 0,
    array['t' || g % 2000, 'all'], jsonb_build_object('ref', 'r' || g, 'n', g),
    case when g % 1000 = 0 then timestamptz '2024-01-01 00:00+00' end, '/' || g % 1000 || '/' || g
  from generate_series(1, 10000) g;

create table orders (
  id bigint primary key, user_id bigint not null, tenant int not null, state state not null, placed timestamptz not null,
  total numeric(10, 2), priority int, note text);
create index on orders (user_id);
create index on orders (placed);
create index on orders (tenant, placed desc);
create index on orders (state, id);
create index on orders (priority);
create index on orders (priority, placed) where state = 'new';
insert into orders
  select g, 1 + g % 10000, g % 1000, (case when g % 400 = 0 then 'new' when g % 3 = 0 then 'paid' else 'sent' end)::state,
    timestamptz '2024-01-01 00:00+00' + g * interval '10 min', g % 997, case when g % 2000 <> 0 then g % 7 end, 'n' || g
  from generate_series(1, 20000) g;

create table lines (order_id int, n smallint, item int, amount int, primary key (order_id, n));
create index on lines (item);
insert into lines select 1 + g / 2, g % 2, g % 2000, g % 9 from generate_series(0, 19999) g;

create table events (id bigint, at timestamptz not null, user_id int, what text, primary key (id, at)) partition by range (at);
create table events_1 partition of events for values from ('2024-01-01 00:00+00') to ('2024-02-01 00:00+00');
create table events_2 partition of events for values from ('2024-02-01 00:00+00') to ('2024-03-01 00:00+00');
create table events_3 partition of events for values from ('2024-03-01 00:00+00') to ('2024-04-01 00:00+00');
create index on events (at);
create index on events (user_id);
insert into events select g, timestamptz '2024-01-01 00:00+00' + g * interval '10 min', g % 2000, 'e' from generate_series(1, 12000) g;

create table chosen (id int, big bigint, name text);
insert into chosen select g * 7, g * 11, 'User' || g || '@example.com' from generate_series(1, 5) g;

create table parents (id bigint primary key, name text);
insert into parents select g, 'p' from generate_series(1, 5000) g;
create table children (id int primary key, parent int references parents on delete cascade);
create index on children (parent);
insert into children select g, 1 + g % 5000 from generate_series(1, 10000) g;

create table words (word text collate "en-x-icu" primary key);
insert into words select md5(g::text) from generate_series(1, 2000) g;
create table bookings (id int primary key, during int4range);
create index on bookings using gist (during);
insert into bookings select g, int4range(g * 10, g * 10 + 5) from generate_series(1, 2000) g;

create view spent as select user_id, sum(total) as total, count(*) as n from orders group by user_id;
create view ranked as select id, user_id, row_number() over (partition by user_id order by placed) as r from orders;
create view both_ids as select id, placed as at from orders union all select id, at from events;
create view placed_by as select o.id, o.placed, o.user_id, u.email from orders o left join users u on u.id = o.user_id;

create table notes (id int primary key, tenant int, body text);
create index on notes (tenant);
insert into notes select g, g % 500, 'b' from generate_series(1, 10000) g;
alter table notes enable row level security;
create policy mine on notes using (tenant = current_setting('app.tenant')::int);
grant usage on schema everyday to everyday_app;
grant select, update on notes to everyday_app;

analyze users, orders, lines, events, events_1, events_2, events_3, chosen, parents, children, words, bookings, notes;
