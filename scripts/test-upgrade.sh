#!/usr/bin/env bash
# test-upgrade.sh COMMIT: rolls three cells and a router from that release to this one, back, and forward again under load. Then it
# finishes the upgrade and replaces the certificates.
#   MERIDIAN_PREVIOUS   the previous release's binary; without it, previous-release.sh builds one
#   MERIDIAN            the new binary (bin/meridian)
# Ends only what it started.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
old=${MERIDIAN_PREVIOUS:-$(scripts/previous-release.sh "$1")}
new=$MERIDIAN
version_of() { "$1" --version | grep -o '[0-9]*\.[0-9]*' | head -1; }
from=$(version_of "$old") to=$(version_of "$new")
# Until a release gets its own step of the version gate, there is no upgrade to finish, and the old binary is not shut out.
raises_version() { [ "$from" != "$to" ]; }

make_work upgrade
processes=(cell1 cell2 cell3 router)

# --- processes
on() { sql "$(url_of "$1")" "$2"; }
admin() { "$new" "$@" --join "$join" --certs "$work/certs/admin"; }
any_may_stop() { local list; list=$(admin cell list) && [[ $list != *"may not stop"* ]]; }
start() { MERIDIAN=$1 start_cells; }

stop() { # NAME
  until_true "every range can do without one cell" 120 any_may_stop
  kill -TERM "$(pid "$1")"
  await_end "$1" 60
  rm "$work/$1.pid"
}

roll() { # BINARY NAME...
  local name
  for name in "${@:2}"; do
    stop "$name"
    start "$1"
    all_serve "$name" "$name runs $("$1" --version)"
  done
}

# --- load
# Moves money between accounts until told to stop. A transfer may fail while a process restarts, but never by half.
transfer() { # URL
  until [ -e "$work/enough" ]; do
    sql "$1" "begin; select from accounts where id = $((RANDOM % 20)) for share;
      update accounts set balance = balance - 1 where id = $((RANDOM % 20));
      update accounts set balance = balance + 1 where id = $((RANDOM % 20));
      insert into transfers default values returning id; commit" >"$work/transfer.$BASHPID" 2>/dev/null &&
      grep . "$work/transfer.$BASHPID" >>"$work/acknowledged" || sleep 0.2
  done
}

# One process changes the schema; then every process, whatever its release, must use the result.
round=0
all_serve() { # CHANGER NAME
  local table=round_$((++round)) name
  on "$1" "create table $table (id serial primary key, who text check (who <> '')); grant select on $table to reader" &&
    on "$1" "alter table $table add column note varchar(9) default lower('KEPT')" &&
    on "$1" "create unique index on $table (who)" || fail "$2: schema changes"
  for name in "${processes[@]}"; do
    on "$name" "insert into $table (who) values ('$name')" || fail "$2: $name writes"
  done
  is "$2; all processes serve, and the accounts balance" "4|2000" \
    "$(on "$1" "select count(*), (select sum(balance) from accounts) from $table where note = 'kept'")"
  large_statements "$1" "$2"
  ! has_streams || follow_stream "${1/router/cell1}" "$2"
}

# Two slots are made on the old release. "eager" is read in every round, and "idle" only at the end.
# They belong to the cells' region, so the router, which has none, cannot read them.
has_streams() { [ "$from" = 0.10 ]; }
start_stream() {
  local slot
  on router "create table events (id int primary key); create publication events for table events"
  for slot in eager idle; do
    on cell1 "select from pg_create_logical_replication_slot('$slot', 'pgoutput')" >/dev/null
  done
  events=0
  add_events
}

add_events() {
  local name
  for name in "${processes[@]}"; do
    on "$name" "insert into events values ($((++events)))" || fail "$name writes an event"
  done
}

# Prints the ids of the inserted rows. In an insertion of one column, its text begins at the 14th byte.
read_events() { # NAME SLOT
  on "$1" "select convert_from(substr(data, 14), 'utf8')
    from pg_logical_slot_get_binary_changes('$2', null, null, 'proto_version', '1', 'publication_names', 'events')
    where get_byte(data, 0) = ascii('I')" >>"$work/$2.events" || fail "$1 reads the slot $2"
}

# Leaves unread changes for the next step. Without change logs, the commits of 8 ms come in the order of their keys, which is the same.
follow_stream() { # READER NAME
  read_events "$1" eager
  is "$2; a slot of $from has given each event once, in order" "$(seq "$events")" "$(cat "$work/eager.events")"
  add_events
}

# These go as blocks once the upgrade is finished. Until then every release must be able to apply and read them.
large_statements() { # CHANGER NAME
  local table=large_$round name
  on "$1" "create table $table (id int primary key, v int)" &&
    on "$1" "insert into $table select n, -n from generate_series(1, 3000) n" &&
    { [ "$from" = 0.1 ] || on "$1" "alter table $table split at values (1000), (2000)" >/dev/null; } &&
    on "$1" "create unique index on $table (v)" &&
    on "$1" "begin; delete from $table where id > 1500; update $table set v = -v; commit" || fail "$2: large statements"
  for name in "${processes[@]}"; do
    [ "$(on "$name" "select count(*), sum(id) from $table where v > 0")" = "1500|1125750" ] || fail "$2: $name reads what large statements wrote"
  done
}

# Statements whose results an earlier release would misread. Whatever this release adds to the catalog belongs into the first list.
after_0_10=(
  "create database closed allow_connections false"
  "grant pg_read_verifiers to keeper"
  "create publication hidden with (publish_hidden_columns)"
  "create subscription standby connection 'host=127.0.0.1 user=nobody' publication news with (connect = false, slot_name = none, failover)"
  "create extension if not exists \"uuid-ossp\"; revoke execute on function uuid_nil() from public"
)
after_0_9=(
  "grant pg_maintain to keeper"
  "grant reader to keeper with set false"
  "create table patterns (name text check (textregexeq(name, '^a')))"
  "create operator ~~~ (leftarg = text, rightarg = text, function = textlike)"
  "create function doubled(x xml) returns xml return xmlconcat2(x, x)"
  "create extension if not exists citext; create view found as select public.strpos('A'::citext, 'a')"
  "alter role keeper set temp_file_limit = '1GB'"
  "create extension pgaudit"
  "alter system set pgaudit.log_relation = on"
  "alter system set meridian.hba = 'host all all all scram-sha-256'"
  "alter role keeper record declaration 'none'"
  "create extension ltree; create table paths (path ltree primary key)"
  "create view versions as select id, xmin as version from parents"
  "create table ancestors (id int); create table heirs () inherits (ancestors)"
  "create database cloned template postgres"
  "purge database postgres with detached"
  "alter database postgres set purge every '30 days'; alter database postgres reset purge"
  "create table forgotten (id int primary key); insert into forgotten values (1); set meridian.erasure = 'upgrade'; delete from forgotten"
  "create database newer postgres_version 18"
  "create table unenforced (a int check (a > 0) not enforced)"
  "create function total(a int[]) returns int language plpgsql immutable as 'begin return (select sum(n) from unnest(a) n); end';
   create table totals (a int[], total int generated always as (total(a)) stored)"
  "create function stale(int) returns boolean language sql immutable as 'select random() < 0.5'; create index on parents (stale(id))"
  "create table fleeting (ends timestamptz) with (ttl_expiration_expression = 'ends')"
  "create extension pg_cron"
  "create publication news for table parents"
  "select pg_create_logical_replication_slot('news', 'pgoutput', true)"
  "create subscription later connection 'host=127.0.0.1 user=nobody' publication news with (connect = false, slot_name = none)"
)
after_0_8=(
  "create function one() returns int return 1"
  "create table portals (name refcursor)"
  "revoke usage on language plpgsql from public"
  "create table unchecked (parent int references parents); alter table unchecked disable trigger all"
  "create table hashed_stays (during daterange) partition by hash (during)"
  "create table letters (body xml)"
  "create trigger unchanged before update on parents for each row execute function suppress_redundant_updates_trigger()"
  "create view distances as select point(id, id) <-> point(0, 0) as far from parents"
  "alter table parents set copies 3"
  "select meridian_residency_report(current_database()) is null"
)
[ "$from" = 0.1 ] || after_0_8+=(
  "select alter_distributed_table('tenants', shard_count => 4)"
  "select isolate_tenant_to_new_shard('tenants', 7)"
)
after_0_1=(
  "grant pg_monitor to keeper"
  "create table children (id int primary key, parent int references parents)"
  "alter table parents alter column size type bigint"
  "create table hosts (address inet)"
  "create table peers (address text check (family(address::inet) = 4))"
  "create index on parents (name text_pattern_ops)"
  "create table initials (who name check (who[0] <> 'x'))"
  "begin; alter table parents add column code int; create index on parents (code); commit"
  "comment on index parents_pkey is 'by number'"
  "grant reader to keeper with admin option"
  "create table spread (id int primary key using hash with (bucket_count = 2))"
  "create table inside (id int primary key) interleave in parents"
  "select create_distributed_table('tenants', 'id')"
  "create table notes (doc jsonb)"
  "create table drafts (doc json check (doc ->> 'title' <> ''))"
  "create index on parents (lower(name))"
  "create index on parents (size) where size > 0"
  "create table seats (place int unique deferrable)"
  "create view names as select name from parents"
  "select pg_advisory_xact_lock(1)"
  "begin; lock table parents in share mode; commit"
  "create extension pgcrypto"
  "alter default privileges grant select on tables to reader"
  "alter role keeper set default_transaction_isolation = 'read committed'"
  "create domain positive as int check (value > 0)"
  "create type pair as (a int, b int)"
  "create type halves as range (subtype = float8)"
  "create table stays (during daterange, exclude using gist (during with &&))"
  "create table alarms (at time, days bit(7))"
  "create table words (word text collate \"de-x-icu\")"
  "create table years (year int) partition by range (year)"
  "grant select (name) on parents to reader"
  "create policy everybody on parents using (true)"
  "create statistics together on name, size from parents"
  "create table marks (xact xid8)"
  "create index on parents (hashtext(name))"
  "create view hashes as select (select hashtext(name)) from parents"
  "create view loops as with recursive w (n) as (select 1 union all select n from w) cycle n set seen using path select n from w"
  "create policy hashed on parents using (hashtext(name) > 0)"
  "create domain hashable as text check (hashtext(value) <> 0)"
  "create domain series as int[]; create table runs (laps series[])"
  "create type label as (word text collate \"de-x-icu\")"
  "create type colour as enum ('red'); revoke usage on type colour from public"
  "create statistics noted on id, size from parents; comment on statistics noted is 'kept'"
  "create table surnames (name text collate \"de-x-icu\") partition by range (name)"
  "create table shelves (id int primary key) partition by hash (id); create table books (shelf int references shelves)"
  "alter role keeper set statement_timeout = '5s'"
  "alter role keeper valid until '2100-01-01'"
  "grant pg_checkpoint to keeper"
  "create view sums as select (((select 1)) + 1) as two"
  "create type version as (major int, minor int); create table builds (release version) partition by range (release)"
  "create view places as select ctid from parents"
  "create policy placed on parents using (ctid <> '(0,0)')"
  "create table spots (place tid); insert into spots values ('(0x0180,0)')"
  "create extension if not exists pgcrypto; create table sealed (secret bytea check (pgp_key_id(secret) <> ''))"
  "begin; create table decided (id int); prepare transaction 'upgraded'"
)
case $from in
0.1) gated=("${after_0_9[@]}" "${after_0_8[@]}" "${after_0_1[@]}") released=() ;;
0.8) gated=("${after_0_9[@]}" "${after_0_8[@]}") released=() ;;
0.9) gated=("${after_0_9[@]}") released=("${after_0_8[@]}") ;;
0.10) gated=() released=("${after_0_8[@]}") ;;
*) fail "this test knows the releases 0.1, 0.8, 0.9 and 0.10, and not $from" ;;
esac
gated+=("${after_0_10[@]}")
ignores_expiry() { [ "$from" = 0.8 ] || [ "$from" = 0.9 ]; }

start "$old"
on router "create role reader; create role keeper; create table parents (id int primary key, name text, size int);
  create table accounts (id int primary key, balance int); create table transfers (id bigserial primary key);
  create table tenants (id int primary key)"
on router "insert into parents values (1, 'one', 1); insert into accounts select generate_series(0, 19), 100"
# Earlier releases accept the options of expiry, and ignore them.
! ignores_expiry || on router "create table lasting (ends timestamptz) with (ttl_expiration_expression = 'ends', ttl_job_cron = '@every 1 s');
  insert into lasting values ('2020-01-01')"
# Release 0.8 lets the second statement put a duplicate into the key.
[ "$from" != 0.8 ] || on router "create table queue (id int primary key deferrable, n int); insert into queue values (1, 0)"
[ "$from" != 0.8 ] || on router "insert into queue select n, n from generate_series(1, 400) n"
[ "$from" = 0.1 ] || on router "select create_distributed_table('tenants', 'id', shard_count => 2)" >/dev/null
! has_streams || start_stream
"$new" workload ledger --url "$(url_of cell2)" --clients 2 --seconds 3600 >"$work/ledger.log" 2>&1 &
ledger=$!
transfer "$(url_of router)" &
transfer "$(url_of cell1)" &
all_serve router "a cluster of $("$old" --version)"

# A new operator works with both releases.
finds_homes() { # RELEASE
  is "the operator finds the regions and the placement of $1" "local|zone|restricted|local|public|confined" \
    "$(on router "$(cat operator/src/layout.sql)" | grep '|confined$')"
}
if [ "$from" != 0.1 ]; then
  on router 'create database confined primary region "local" placement restricted'
  finds_homes "$from"
fi

# --- forward and back
if raises_version; then refuses "a cluster of old cells cannot finish" "cell 1 at .* runs $from" admin upgrade finish; fi
roll "$new" cell1
if raises_version; then refuses "an old cell holds the upgrade up" "cell 3 at .* runs $from" admin upgrade finish; fi
roll "$new" cell2 cell3 router
is "the version is not raised by itself" "$from|$to" "$(on router "select * from meridian_catalog.cluster")"
for statement in "${gated[@]}"; do
  refuses "refused before the finish: $statement" "until the upgrade to version .* is finished" on router "$statement"
done
refuses "older backups cannot be dropped before the finish" "until the upgrade to version .* is finished" \
  on router "drop backup series 'none' in location none before '2027-01-01'"
for statement in "${released[@]}"; do
  on router "$statement" && ok "allowed before the finish: $statement" || fail "$statement"
done
roll "$old" router cell3 cell2 cell1

# --- the old release leaves two jobs unfinished: an index that can be built, and one that cannot
on router "create table sound (id int primary key, v int); insert into sound values (1, 1), (2, 2);
  create table twins (id int primary key, v int); insert into twins values (1, 1), (2, 1)"
job() { on cell1 "select $1 from meridian_catalog.jobs where description like 'create unique index% on $2 %'"; }
job_is() { [ "$(job state "$1")" = "$2" ]; }
for table in sound twins; do
  # The jobs wait for the frozen router, so the pause reaches them in time.
  on router "select from $table" >/dev/null
  kill -STOP "$(pid router)"
  on cell1 "create unique index concurrently on $table (v)" 2>/dev/null &
  until_true "the job on $table runs" 60 job_is $table running
  on cell1 "pause job $(job id $table)"
  until_true "the job on $table is paused" 60 job_is $table paused
  kill -CONT "$(pid router)"
done

# --- forward for good
roll "$new" cell1 cell2 cell3
if raises_version; then
  [ "$from" = 0.10 ] || refuses "replicas are not compared before the finish" "once the upgrade to 0.10 is finished" admin cell compare
  refuses "an old router holds the upgrade up" "a router that runs $from" admin upgrade finish
  stop cell3
  refuses "a cell that is down holds the upgrade up" "cell 3 at .* does not answer" admin upgrade finish
  start "$new"

  # No check can see a frozen router: it must find itself shut out when it wakes.
  kill -STOP "$(pid router)"
  until_true "the upgrade is finished" 120 admin upgrade finish
  kill -CONT "$(pid router)"
  shut_out="$from.0 does not fit a cluster of version $to"
  refuses "an old router that slept through the finish serves nobody" "$shut_out" on router "select * from parents"
  stop router
  refuses "an old router does not start" "$shut_out" \
    "$old" router --join "$join" --certs "$work/certs/router" --listen-sql 127.0.0.1:0
  stop cell3
  refuses "an old cell does not open its store" "store of version ${to#0.}," "$old" cell --store "$work/cell3" \
    --region local --zone zone-3 --join "$join" --certs "$work/certs/cell3" --listen 127.0.0.1:0
  start "$new"
else
  skip "the version gate: both binaries have version $to"
  roll "$new" router
fi
is "finishing again changes nothing" "the cluster is at version $to" "$(admin upgrade finish)"
# Only a change log has this event.
! has_streams || on cell1 "begin; insert into events values ($((++events))); delete from events where id = $events; commit"
all_serve router "the upgrade is finished"
[ "$from" = 0.1 ] || finds_homes "$to"

for table in sound twins; do on router "resume job $(job id $table)"; done
until_true "a job of $from is finished" 60 job_is sound succeeded
until_true "a job of $from is taken back" 60 job_is twins failed
is "its indexes agree with their tables" "sound_v_idx|0" "$(on router "check table sound, twins" | cut -d'|' -f2,5 | grep _idx)"

if [ "$from" = 0.8 ]; then
  is_rebuilt() { on router "select description from meridian_catalog.jobs where state = 'succeeded'" | grep '"queue_pkey" has duplicates' >/dev/null; }
  until_true "a deferrable key of $from is rebuilt, and its duplicates are named" 60 is_rebuilt
  is "its index finds both rows" "2" "$(on router "select count(*) from queue where id = 1")"
  refuses "it takes no third one" "duplicate key" on router "insert into queue values (1, 2)"
fi

for statement in "${gated[@]}"; do
  on cell1 "$statement" && ok "allowed after the finish: $statement" || fail "$statement"
done
if ignores_expiry; then
  on cell1 "alter table lasting set (fillfactor = 70, ttl_job_cron = '@every 1 s'); insert into fleeting values ('2020-01-01')"
  on cell1 "alter table fleeting set (ttl_job_cron = '@every 1 s')"
  has_expired() { [ "$(on cell1 "select count(*) from fleeting")" = 0 ]; }
  until_true "the rows of a new table expire" 120 has_expired
  is "a table of $from has no expiry, even after ALTER TABLE" "1|{fillfactor=70}" \
    "$(on cell1 "select (select count(*) from lasting), reloptions from pg_class where relname = 'lasting'")"
fi
[ "$from" != 0.1 ] || on cell1 "commit prepared 'upgraded'" || fail "a prepared schema change commits"
on cell1 "create table if not exists children (id int primary key, parent int references parents)"
for name in "${processes[@]}"; do
  refuses "$name enforces the foreign key" "violates foreign key constraint" on "$name" "insert into children values (1, 2)"
done

# --- certificates get the cluster's name, as docs/operations/security.md says
reissue() { # OPTION...
  local name
  for name in "${processes[@]}" admin; do
    rm "$work/certs/$name"/node.{crt,key}
    "$new" certs node --ca "$work/certs/ca" --dir "$work/certs/$name" --role "${name%[0-9]}" --cluster three "$@"
    admin cell list >/dev/null || fail "the cells answer after $name has got a new certificate"
  done
}
cp -r "$work/certs/admin" "$work/old-admin"
reissue --transitional
reissue
refuses "a certificate without the cluster's name opens nothing" "names no cluster" "$new" cell list --join "$join" --certs "$work/old-admin"
roll "$new" cell3 router

# --- nothing is lost
if has_streams; then
  read_events cell2 idle
  is "a slot that was never read since $from has each event once, in order" "$(seq "$events")" "$(cat "$work/idle.events")"
fi
touch "$work/enough"
kill -TERM $ledger
wait $ledger || fail "the ledger has every acknowledged row"
ok "the ledger: $(grep -v '^after ' "$work/ledger.log" | paste -sd,)"
wait
[ -s "$work/acknowledged" ] || fail "no transfer was acknowledged"
is "all $(wc -l <"$work/acknowledged") acknowledged transfers are there" "" \
  "$(comm -23 <(sort "$work/acknowledged") <(on router "select id from transfers" | sort))"
is "the accounts balance" 2000 "$(on router "select sum(balance) from accounts")"
replicas_agree all
echo "upgrade: $passed passed, 0 failed"
