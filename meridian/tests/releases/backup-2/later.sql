-- What the log has after the moment, and a restore must not show. These deletions are not marked, so their rows come back.
\ir ../backup-1/later.sql
\c bank
delete from customers where name = 'Mira';
\c modern
delete from members where id = 5; drop publication some_rows;
