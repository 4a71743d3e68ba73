#!/usr/bin/env bash
# catalog-facts.sh PSQL_ARGUMENT...: writes the numbers that PostgreSQL 15 gives its built-in types, operators, classes, conversions,
# casts and their functions, from a server with a new database. The files hold all of them; the catalogs show those that Meridian has.
set -euo pipefail
cd "$(dirname "$0")/.."
connection=("$@")

facts() { # FILE COMMENT QUERY
  { echo "# $2"; echo "# Written by scripts/catalog-facts.sh."; psql "${connection[@]}" -XAtF ' ' -v ON_ERROR_STOP=1 -c "$3" | sed 's/ *$//'; } >"$1"
}

facts sql/virtual-catalog/src/types.txt \
  "pg_type: oid, typbyval, typalign, typstorage, typcollation, typsubscript, typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze." \
  "select oid, typbyval, typalign, typstorage, typcollation, typsubscript::oid, typinput::oid, typoutput::oid, typreceive::oid,
     typsend::oid, typmodin::oid, typmodout::oid, typanalyze::oid from pg_type where oid < 10000 and typtype <> 'c' order by 1"

facts sql/virtual-catalog/src/operators.txt "pg_operator: oid, oprcode, oprcom, oprnegate, oprrest, oprjoin, oprcanmerge, oprcanhash." \
  "select oid, oprcode::oid, oprcom, oprnegate, oprrest::oid, oprjoin::oid, oprcanmerge, oprcanhash from pg_operator order by 1"

facts sql/virtual-catalog/src/casts.txt "pg_cast: castsource, casttarget, oid, castfunc, castmethod." \
  "select castsource, casttarget, oid, castfunc, castmethod from pg_cast order by 1, 2"

facts sql/virtual-catalog/src/procs.txt \
  "Functions that other catalogs name: oid, name, who names it (t: a type or method, o: an operator or cast), volatility, result, arguments." \
  "with named (oid, who) as (
     select unnest(array[typsubscript, typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze])::oid, 't' from pg_type
     union select oid, 't' from pg_proc where proname in ('enum_in', 'enum_out', 'enum_recv', 'enum_send')
     union select amhandler, 't' from pg_am union select unnest(array[rngcanonical, rngsubdiff]), 't' from pg_range
     union select unnest(array[oprcode, oprrest, oprjoin]), 'o' from pg_operator union select castfunc, 'o' from pg_cast)
   select oid, proname, max(who), provolatile, prorettype, proargtypes from pg_proc join named using (oid) group by oid order by 1"

facts sql/virtual-catalog/src/classes.txt \
  "pg_opclass, for hash and the defaults of BRIN: opcmethod, oid, opcname, opcfamily, opfname, opcintype, opcdefault." \
  "select opcmethod, c.oid, opcname, opcfamily, opfname, opcintype, opcdefault from pg_opclass c join pg_opfamily f on f.oid = opcfamily
     join pg_am m on m.oid = opcmethod where amname = 'hash' or amname = 'brin' and opcdefault order by 1, 2"

facts sql/virtual-catalog/src/conversions.txt "pg_conversion, from and to UTF8: oid, conname, conforencoding, contoencoding." \
  "select oid, conname, conforencoding, contoencoding from pg_conversion
     where pg_char_to_encoding('UTF8') in (conforencoding, contoencoding) order by 1"

facts model/datum/src/functions/of_operators.txt "The function behind each operator: the operator's OID, the function's OID and name." \
  "select o.oid, p.oid, proname from pg_operator o join pg_proc p on p.oid = oprcode order by 1"
