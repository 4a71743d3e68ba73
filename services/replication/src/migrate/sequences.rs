//! Sets the sequences of a database that takes over the writes. The stream does not carry them.

use super::error::{Result, list};
use super::fence::{self, Blockers};
use super::inventory::{self, Name, RELATIONS};
use super::server::{Server, rejection};
use crate::client::{identifier, literal};
use std::collections::BTreeSet;

const FUNCTIONS: &str = include_str!("sequences.sql");
const TRIGGERS: &str = "SELECT tgname FROM pg_trigger WHERE tgname ~ '^meridian_migrate_'";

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

/// A column that owns a sequence, or whose default or whose domain's default calls it.
struct Use {
    sequence: Name,
    sequence_oid: u32,
    /// Quoted.
    table: String,
    column: String,
    /// Whether the column gets the sequence's very values.
    is_plain: bool,
    is_ascending: bool,
    bounds: (i64, i64),
    /// The name of the trigger that `follow` adds for it.
    trigger: String,
}

/// Defines the functions of `sequences.sql`, and lists the columns of the sequences that do not cycle.
async fn prepare(source: &mut Server) -> Result<Vec<Use>> {
    source.run(FUNCTIONS).await?;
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
            seqincrement > 0, seqmin, seqmax, s.oid, 'meridian_migrate_' || md5(concat_ws(' ', s.oid, relation, attname))
        FROM sequences s JOIN pg_sequence ON seqrelid = s.oid JOIN uses ON sequence = s.oid
            JOIN pg_class r ON r.oid = relation AND r.relkind IN ('r', 'p')
            JOIN pg_attribute ON attrelid = relation AND attnum = number JOIN pg_type t ON t.oid = atttypid
        WHERE NOT seqcycle GROUP BY 1, 2, 3, 4, 6, 7, 8, 9, 10"
    );
    let mut uses = Vec::new();
    for row in source.run(&sql).await? {
        uses.push(Use {
            sequence: Name::of(&row)?,
            sequence_oid: row.parse(8)?,
            table: row.text(2)?.to_owned(),
            column: row.text(3)?.to_owned(),
            is_plain: row.is_true(4),
            is_ascending: row.is_true(5),
            bounds: (row.parse(6)?, row.parse(7)?),
            trigger: row.text(9)?.to_owned(),
        });
    }
    Ok(uses)
}

/// Lets PostgreSQL's sequences pass the values of the rows that its subscription inserts. Later, no column shows those of deleted rows.
pub(super) async fn follow(source: &mut Server) -> Result<()> {
    let present = source.texts(TRIGGERS).await?;
    for Use { sequence_oid, table, column, is_plain, trigger, .. } in prepare(source).await? {
        if is_plain && !present.contains(&trigger) {
            let sql = format!(
                "CREATE TRIGGER {trigger} AFTER INSERT ON {table} FOR EACH ROW
                EXECUTE FUNCTION meridian_migrate.pass_row('{sequence_oid}', {});
                ALTER TABLE {table} ENABLE REPLICA TRIGGER {trigger}",
                literal(&column)
            );
            fence::alter(source, &sql, Blockers::Spare).await?;
        }
    }
    Ok(())
}

/// Moves each sequence of PostgreSQL past the values of its columns, for want of the original. None moves backwards.
pub(super) async fn advance(source: &mut Server) -> Result<()> {
    let mut unknown = inventory::names(source, "c.relkind = 'S'").await?;
    if !unknown.is_empty() {
        source.say(&format!("advancing {} sequences", unknown.len()));
    }

    let followed = source.texts(TRIGGERS).await?;
    let mut doubtful = Vec::new();
    for own in prepare(source).await? {
        let (column, (low, high)) = (identifier(&own.column), own.bounds);
        let sql = format!(
            "SELECT meridian_migrate.pass_value({}, {}({column})::numeric) FROM {} WHERE {column} BETWEEN {low} AND {high}",
            own.sequence_oid,
            if own.is_ascending { "max" } else { "min" },
            own.table
        );
        if own.is_plain && rejection(source.run(&sql).await)?.is_none() && followed.contains(&own.trigger) {
            unknown.retain(|other| *other != own.sequence);
        } else {
            doubtful.push(own.sequence);
        }
    }

    let names: BTreeSet<String> = unknown.iter().chain(&doubtful).map(ToString::to_string).collect();
    if !names.is_empty() {
        source.output.line(&format!(
            "warning: no column shows how far these sequences have got, so they may repeat values until you call setval: {}",
            list(&Vec::from_iter(names))
        ));
    }
    Ok(())
}
