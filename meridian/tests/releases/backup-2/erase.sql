-- Erasures after the moment. Only the ledger tells a restore of that moment about them, and it must repeat them.
\c bank
begin; set local meridian.erasure = 'request 1';
delete from customers where name in ('Grace', 'Ravi'); update customers set name = 'erased', phone = null where name = 'Ada';
commit;
do $$ begin while not (select bool_and(backed_up) from meridian_catalog.erasures) loop perform pg_sleep(1); commit; end loop; end $$;

\c modern
begin; set local meridian.erasure = 'request 2';
delete from members where id = 3; update members set name = 'erased', photo = null where id = 4;
commit;
do $$ begin while not (select bool_and(backed_up) from meridian_catalog.erasures) loop perform pg_sleep(1); commit; end loop; end $$;
