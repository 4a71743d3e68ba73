\set QUIET off
create table chore (id int primary key, state text, unique (state));
create table note (body text);
create table sorted (id int primary key, size int) partition by hash (id);
create table sorted_0 partition of sorted for values with (modulus 2, remainder 0);
create table sorted_1 partition of sorted for values with (modulus 2, remainder 1);
insert into chore values (1, 'a'), (2, 'b'), (3, 'c');
insert into note values ('same'), ('same'), ('same');
insert into sorted values (1, 10), (2, 20);

begin;
declare c cursor for select state from chore order by id for update;
prepare finish (text) as update chore set state = $1 where current of c returning id, state;
fetch c;
execute finish('first');
execute finish('again');
fetch c;
delete from chore where current of c;
delete from chore where current of c;
fetch c;
update chore set id = 30 where current of c;
commit;
select * from chore order by id;

-- Rows without a key, by a cursor that goes back although it does not say SCROLL.
begin;
declare c cursor for select * from note;
move last in c;
fetch prior from c;
update note set body = 'middle' where current of c;
fetch first from c;
delete from note where current of c;
commit;
select * from note order by 1;

begin;
declare c cursor for select size from sorted where size = 20;
fetch c;
update sorted set size = size + 1 where current of c returning *;
declare j cursor for select body from chore, note where body = 'middle' and id = 1 for update of chore;
fetch j;
update chore set state = 'joined' where current of j returning *;
savepoint s;
delete from note where current of j;
rollback to s;
delete from note where current of c;
rollback to s;
delete from note where current of missing;
rollback to s;
declare g cursor for select count(*) from note;
fetch g;
delete from note where current of g;
rollback to s;
declare n cursor for select * from note;
delete from note where current of n;
rollback;

declare h cursor with hold for select * from chore order by id;
fetch h;
delete from chore where current of h;
close h;
drop table chore, note, sorted;
