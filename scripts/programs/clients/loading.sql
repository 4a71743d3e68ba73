-- Line ends in COPY, and upserts of a batch with equal keys.
\set VERBOSITY sqlstate
set client_min_messages = warning;
create schema clients;
set search_path = clients;
create table p(id int, name text, joined date, amount numeric(10,2));
\copy p from program 'printf "id,name,joined,amount\r1,Ana,2024-03-05,12.5\r2,Bo,2024-03-06,1\r"' csv header
select * from p order by id;
\copy p from program 'printf "3,Cy,2024-03-05,12.5\r4,Di,2024-03-06,1\r"' csv
\copy p from program 'printf "5\tEd\t2024-03-05\t1\r6\tFi\t2024-03-06\t2\r"'
select id, name from p order by id;
\copy p from program 'printf "7,Gi,2024-03-05,1\r\n8,Ho,2024-03-05,1\n"' csv
\copy p from program 'printf "9,Ib,2024-03-05,1\n10,Jo,2024-03-05,1\r\n"' csv
\copy p from program 'printf "11\tKa\t2024-03-05\t1\r\n12\tLo\t2024-03-05\t1\n"'
\copy p from program 'printf "   \n"' csv
\copy p from program 'printf "13;Mo;2024-03-05;1\n"' csv
select count(*) from p;
create table address (id int primary key, street text, city text);
\copy address from program 'printf "id,street,city\r\n1,\"Main St 1\r\n2nd floor\r\n\r\nring twice\",Bonn\r\n2,\"a \"\"b\"\",\r\nc\",\"K\303\266ln\"\r\n3,x,Rom"' csv header
select id, replace(replace(street, chr(13), '<CR>'), chr(10), '<LF>') as street, city, length(city) from address order by id;
-- lines of old Macs end by CR
\copy address from program 'printf "4,d,Wien\r5,e,Graz\r"' csv
-- a file with both is refused: 22P04
\copy address from program 'printf "6,f,Linz\r\n7,g,Enns\n"' csv
-- an empty line at the end, and a comma too many: 22P04 both
\copy address from program 'printf "8,h,Wels\n\n"' csv
\copy address from program 'printf "9,i,Lienz,\n"' csv
select id, city from address where id > 3 order by id;
drop table address;
create table locker (no int unique, owner text);
insert into locker values (1, 'ann');
-- the first row moves ann away to 50, the second one then finds 1 free
insert into locker values (1, 'bob'), (1, 'cem') on conflict (no) do update set no = 50;
select * from locker order by no;
-- only the first of equal rows stays
insert into locker values (7, 'dee'), (7, 'eva'), (1, 'flo') on conflict do nothing returning no, owner;
insert into locker values (8, 'gus'), (8, 'hal') on conflict (no) do nothing;
select * from locker order by no;
-- 21000: not the same row twice
insert into locker values (9, 'ida'), (9, 'jon') on conflict (no) do update set owner = excluded.owner;
select count(*) from locker where no = 9;
-- from a query, with the old value and a condition
insert into locker select no, 'new' from locker on conflict (no) do update set owner = locker.owner || '+' where locker.no < 10
returning no, owner;
select * from locker order by no;
drop table locker;
copy p to stdout with (header match);
\copy p from program 'printf "14,Ny\n"' csv
\copy p from program 'printf "15,O\rz,2024-03-05,1\n"' csv
-- A row counts as affected at the key that it was given, and only if it was updated.
create table slot(no int primary key, v int);
insert into slot values (1, 0);
insert into slot values (1, 1), (2, 2) on conflict (no) do update set no = 2;
insert into slot values (1, 1), (1, 2) on conflict (no) do update set v = excluded.v where excluded.v = 2 returning *;
insert into slot values (1, 3), (1, 4) on conflict (no) do update set no = 9 returning *;
drop schema clients cascade;
