//! Sets the sequences of a database that takes over the writes. The stream does not carry them.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::inventory::{self, Name, RELATIONS};
use super::server::Server;
use crate::client::{identifier, literal};
use std::collections::BTreeMap;
use std::num::ParseIntError;
use std::ops::Range;
use std::str::FromStr;

/// A value of `--sequence-gap`: the number of values that one sequence skips, or every sequence that has no gap of its own.
#[derive(Clone)]
pub struct SequenceGap {
    sequence: Option<String>,
    count: u64,
}

impl FromStr for SequenceGap {
    type Err = ParseIntError;

    fn from_str(text: &str) -> std::result::Result<SequenceGap, ParseIntError> {
        Ok(match text.rsplit_once('=') {
            Some((name, count)) => SequenceGap { sequence: Some(name.to_owned()), count: count.parse()? },
            None => SequenceGap { sequence: None, count: text.parse()? },
        })
    }
}

/// How far a sequence has got, as far as PostgreSQL can tell. The wide type has room for a step beyond the bounds.
struct Position {
    /// The last value that is known to be used, or one step before the first.
    used: i128,
    step: i128,
    low: i128,
    high: i128,
    /// The values that the types of its columns hold.
    types: Vec<Range<i128>>,
}

impl Position {
    /// Whether the sequence can give out this value, to every column that still takes its values.
    fn allows(&self, value: i128) -> bool {
        (self.low..=self.high).contains(&value)
            && self.types.iter().all(|range| range.contains(&value) || !range.contains(&self.used))
    }
}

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

/// Returns the statements that move each sequence of PostgreSQL past all values that the lost original may have given out.
///
/// PostgreSQL cannot know these: it has no trace of deleted rows and of lost commits. So a sequence without a gap is a blocker.
pub(super) async fn plan_advance(
    source: &mut Server,
    gaps: &[SequenceGap],
    findings: &mut Findings,
) -> Result<Vec<String>> {
    let positions = read_positions(source).await?;
    let names: Vec<String> = positions.keys().map(ToString::to_string).collect();
    findings.add(
        Severity::Blocker,
        "--sequence-gap names no sequence",
        gaps.iter().filter_map(|gap| gap.sequence.clone()).filter(|name| !names.contains(name)).collect(),
        "Write schema.sequence without quotes.",
    );

    let gap_of =
        |name: Option<String>| gaps.iter().filter(|gap| gap.sequence == name).map(|gap| gap.count).max();
    let mut statements = Vec::new();
    for (name, position) in positions {
        let Position { used, step, low, high, .. } = position;
        let subject = vec![format!("{name} (at {used})")];
        let Some(count) = gap_of(Some(name.to_string())).or_else(|| gap_of(None)) else {
            findings.add(
                Severity::Blocker,
                "the target may have taken these sequences further, for rows that are deleted or lost, so they would repeat values",
                subject,
                "Pass --sequence-gap COUNT, or SCHEMA.NAME=COUNT for one sequence, with more values than it can have given out beyond this position.",
            );
            continue;
        };

        let last = used.saturating_add(step.saturating_mul(i128::from(count)));
        if count > 0 && !position.allows(last.saturating_add(step)) {
            let remedy = "Pass a smaller one with --sequence-gap SCHEMA.NAME=COUNT.";
            findings.add(Severity::Blocker, "the gap would leave these sequences no value", subject, remedy);
        } else if (step > 0 && last >= low) || (step < 0 && last <= high) {
            statements.push(format!("SELECT setval({}, '{}')", literal(&name.sql()), last.clamp(low, high)));
        }
    }
    Ok(statements)
}

async fn read_positions(source: &mut Server) -> Result<BTreeMap<Name, Position>> {
    let mut positions = BTreeMap::new();
    for name in inventory::names(source, "c.relkind = 'S'").await? {
        let sql = format!(
            "SELECT last_value - CASE WHEN is_called THEN 0 ELSE seqincrement::numeric END, seqincrement, seqmin, seqmax
            FROM {}, pg_sequence WHERE seqrelid = {}::regclass",
            name.sql(),
            literal(&name.sql())
        );
        let row = source.row(&sql).await?;
        let position = Position {
            used: row.parse(0)?,
            step: row.parse(1)?,
            low: row.parse(2)?,
            high: row.parse(3)?,
            types: Vec::new(),
        };
        positions.insert(name, position);
    }

    for row in source.run(&columns_query()).await? {
        let Some(position) = positions.get_mut(&Name::of(&row)?) else { continue };
        let (table, column, bound) = (row.text(2)?, identifier(row.text(3)?), row.parse::<i128>(4)?);
        let (step, low, high) = (position.step, position.low, position.high);
        position.types.push(-bound..bound);

        // A value outside the sequence's bounds has not come from it.
        let extreme = if step > 0 { "max" } else { "min" };
        let sql = format!(
            "SELECT round({extreme}({column})::numeric) FROM {table} WHERE {column} BETWEEN {low} AND {high}"
        );
        let Ok(value) = source.text(&sql).await?.parse::<i128>() else { continue };

        // The sequence moves by whole steps, since the values between may be another writer's.
        let distance = (value - position.used) * step.signum();
        if distance > 0 {
            position.used += (distance + step.abs() - 1) / step.abs() * step;
        }
    }
    Ok(positions)
}

/// Lists the numeric columns that hold a sequence's values, each with the power of two that bounds its type.
///
/// These are the columns that own the sequence, and those whose default or whose domain's default is its next value. The columns of a
/// sequence that cycles do not show its position.
fn columns_query() -> String {
    format!(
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
        SELECT s.nspname, s.relname, relation::regclass::text, attname,
            CASE base WHEN 'int2' THEN 32768 WHEN 'int4' THEN 2147483648 ELSE 9223372036854775808 END
        FROM sequences s JOIN pg_sequence ON seqrelid = s.oid JOIN uses ON sequence = s.oid
            JOIN pg_class r ON r.oid = relation AND r.relkind IN ('r', 'p') JOIN pg_attribute ON attrelid = relation AND attnum = number
            JOIN (SELECT t.oid, t.typcategory, coalesce(b.typname, t.typname) AS base
                FROM pg_type t LEFT JOIN pg_type b ON b.oid = t.typbasetype) t ON t.oid = atttypid
        WHERE NOT seqcycle AND typcategory = 'N' AND base !~ '^(money|oid|reg.*)$' GROUP BY 1, 2, 3, 4, 5 HAVING bool_and(is_plain)"
    )
}
