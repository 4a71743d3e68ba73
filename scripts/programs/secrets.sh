#!/usr/bin/env bash
# secrets.sh URL LOG: what the log, an MD5 hash and a dropped table must not give away. LOG has the targets audit and statement.
set -euo pipefail
. "$(dirname "$0")/../lib.sh"
url=$1 log=$2
answer() { psql "$url" -X -q -A -t -v VERBOSITY=sqlstate "$@" 2>&1 || true; }
logged() { grep -q "$1" "$log" || fail "the log lacks: $1"; }

answer >/dev/null <<'SQL'
create role audited password 'hush1' /* hush2 */;
create table ledger (v text);
insert into ledger values ('hush3');
grant select on ledger to audited;
set role audited;
drop table ledger;
reset role;
begin;
revoke select on ledger from audited;
rollback;
set log_statement = 'mod';
select 'hush4';
prepare p as delete from ledger where v in ($1, 'shown');
execute p('hush5');
alter role audited PASSWORD $$hush6$$;
SQL
logged 'audit.*outcome="committed" sql="create role audited password ?"'
logged 'audit.*grant select on ledger to audited'
logged 'audit.*user="root" role="audited".*outcome="42501" sql="drop table ledger"'
logged 'audit.*outcome="rolled back" sql="END"'
logged "statement.*delete from ledger.*'shown'"
logged 'statement.*alter role audited PASSWORD ?'
! grep 'hush[0-9]' "$log" || fail "the log shows a password or a value"

hash=md5e8a48653851e28c69d0506508fb27fc5
[ "$(answer -c "alter role audited password '$hash'")" = "ERROR:  0A000" ] || fail "an MD5 hash became a password"

past="select v from ledger as of system time '$(answer -c 'select now()')'"
[ "$(answer -c 'set role audited' -c "$past")" = hush3 ] || fail "a reader cannot read the past"
answer -c 'revoke select on ledger from audited' -c 'drop table ledger'
[ "$(answer -c 'set role audited' -c "$past")" = "ERROR:  42501" ] || fail "a dropped table gave a revoked privilege back"
[ "$(answer -c "$past")" = hush3 ] || fail "the owner cannot read the past of a dropped table"
answer -c 'drop role audited'
