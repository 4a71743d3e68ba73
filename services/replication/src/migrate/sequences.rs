//! Sets the sequences of a database that takes over the writes. The stream does not carry them.

use super::error::{Result, list};
use super::inventory::{self, Name, RELATIONS};
use super::server::{Server, rejection};
use crate::client::{identifier, literal};

pub(super) async fn copy(original: &mut Server, copy: &mut Server, sequences: &[Name]) -> Result<()> {
    if sequences.is_empty() {
        return Ok(());
    }
    copy.say(&format!("setting {} sequences", sequences.len()));
    let reads: Vec<String> =
        sequences.iter().map(|name| format!("SELECT last_value, is_called FROM {}", name.sql())).collect();
    let mut writes = Vec::new();
    for (name, row) in sequences.iter().zip(original.run(&reads.join("; ")).await?) {
        writes.push(format!(
            "SELECT setval({}, '{}', {})",
            literal(&name.sql()),
            row.parse::<i64>(0)?,
            row.is_true(1)
        ));
    }
    copy.run(&writes.join("; ")).await.map(drop)
}

/// Moves each sequence of PostgreSQL past the values of its columns, for want of the original. None moves backwards.
///
/// A sequence's columns are those that own it, and those whose default or whose domain's default is its next value.
pub(super) async fn advance(source: &mut Server) -> Result<()> {
    let sql = format!(
        r"WITH defaults AS (
            SELECT tableoid AS class, oid AS id, adrelid AS relation, adnum AS number, pg_get_expr(adbin, adrelid) AS text FROM pg_attrdef
            UNION ALL SELECT t.tableoid, t.oid, attrelid, attnum, typdefault FROM pg_type t JOIN pg_attribute ON atttypid = t.oid
                WHERE typdefault IS NOT NULL
        ), uses AS (
            SELECT objid AS sequence, refobjid AS relation, refobjsubid AS number, true AS is_plain FROM pg_depend
                WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i')
            UNION ALL SELECT refobjid, relation, number, text ~ '^\(*nextval\(''([^'']|'''')*''::regclass\)(\)::[a-z ]+)*$'
                FROM defaults JOIN pg_depend ON classid = class AND objid = id WHERE refclassid = 'pg_class'::regclass
        ), sequences AS (SELECT c.oid, n.nspname, c.relname FROM {RELATIONS} AND c.relkind = 'S')
        SELECT s.nspname, s.relname, relation::regclass::text, attname, bool_and(is_plain AND typcategory = 'N'),
            seqincrement, seqmin, seqmax
        FROM sequences s JOIN pg_sequence ON seqrelid = s.oid JOIN uses ON sequence = s.oid
            JOIN pg_class r ON r.oid = relation AND r.relkind IN ('r', 'p')
            JOIN pg_attribute ON attrelid = relation AND attnum = number JOIN pg_type t ON t.oid = atttypid
        WHERE NOT seqcycle GROUP BY 1, 2, 3, 4, 6, 7, 8"
    );
    let mut unknown = inventory::names(source, "c.relkind = 'S'").await?;
    if !unknown.is_empty() {
        source.say(&format!("advancing {} sequences", unknown.len()));
    }

    let mut computed = Vec::new();
    for row in source.run(&sql).await? {
        let name = Name::of(&row)?;
        if !row.is_true(4) {
            computed.push(name);
            continue;
        }
        let (table, column) = (row.text(2)?, identifier(row.text(3)?));
        let (step, low, high) = (row.parse::<i64>(5)?, row.parse::<i64>(6)?, row.parse::<i64>(7)?);
        let (extreme, beyond) = if step > 0 { ("max", ">=") } else { ("min", "<=") };
        // A value outside the sequence's bounds has not come from it. The sequence moves by whole steps, since the values between
        // may be another writer's.
        let sql = format!(
            "SELECT setval({}, greatest({low}, least({high}, value + mod({step} - mod(value - last_value, {step}), {step})))::bigint)
            FROM (SELECT round({extreme}({column})::numeric) FROM {table} WHERE {column} BETWEEN {low} AND {high}) own (value), {} s
            WHERE value {beyond} last_value",
            literal(&name.sql()),
            name.sql()
        );
        // An empty table, such as an outbox, may have used any number of values.
        let has_rows = format!("SELECT EXISTS (SELECT FROM {table})");
        if rejection(source.run(&sql).await)?.is_none() && source.is_true(&has_rows).await? {
            unknown.retain(|other| *other != name);
        } else {
            computed.push(name);
        }
    }

    computed.retain(|name| !unknown.contains(name));
    let names: Vec<String> = unknown.iter().chain(&computed).map(ToString::to_string).collect();
    if !names.is_empty() {
        source.output.line(&format!(
            "warning: no column shows how far these sequences have got, so they may repeat values until you call setval: {}",
            list(&names)
        ));
    }
    Ok(())
}
