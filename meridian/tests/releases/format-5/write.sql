\ir ../format-4/write.sql
create table readings (id int primary key, sensor int, level numeric);
create index readings_by_sensor on readings (sensor);
insert into readings select i, i % 40, i / 8.0 from generate_series(1, 20000) i;
delete from readings where id % 4 = 0;
analyze readings;
