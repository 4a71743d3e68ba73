-- What the log has after the moment, and a restore must not show.
\c store
drop table late; delete from people; update sales.bills set total = 0;
create role intruder;
