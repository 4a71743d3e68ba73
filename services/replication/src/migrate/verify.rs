//! `meridian migrate verify`: compares the definitions and all rows of both databases while the application writes.
//!
//! A temporary slot gives a snapshot of the source and its position. The subscription applies exactly the commits below that position,
//! and returns the timestamp at which the target equals the snapshot.
//!
//! Each server groups a table's rows into buckets by a hash of the key, and sums the rows' hashes in each. Buckets that differ are
//! divided further until their keys can be listed. Unlike spans of keys, buckets do not depend on the servers' collations.

use super::differences;
use super::error::{Error, Result};
use super::findings::{Accepted, Findings};
use super::inventory::{Inventory, Name, Table};
use super::server::{Migration, Server, Side};
use super::state::{self, Role, States};
use super::stream::Stream;
use crate::client::{Connection, Row, identifier, literal};
use std::collections::BTreeMap;

/// The hexadecimal digits of the key's hash that name a bucket, in each pass over a table.
const BUCKET_DIGITS: [usize; 3] = [3, 6, 9];
/// Differing buckets that the next pass examines, and differing keys that are printed.
const DIFFERENCES_MAX: usize = 10;
/// Buckets with more rows than this in total are divided again.
const ROWS_LISTED_MAX: u64 = 10_000;
const KEY_CHARS_MAX: usize = 200;

/// Prints the definitions or the keys of rows that differ, and fails if there are any.
pub async fn verify(migration: &Migration, accepted: &Accepted) -> Result<()> {
    let mut source = migration.lock(Side::Source).await?;
    let mut target = migration.lock(Side::Target).await?;
    let states = States::read(&mut source, &mut target).await?;
    if states.roles != (Some(Role::Primary), Some(Role::Standby)) {
        return Err(states.refusal());
    }
    let skipped = state::skipped(&mut target).await?;
    for name in &skipped {
        migration.output.line(&format!("{name}: skipped"));
    }

    let inventory = Inventory::read(&mut source, &skipped).await?;
    let mut stream = Stream::new(&mut source, &mut target, &states.id);
    stream.cover(&inventory).await?;
    Box::pin(differences::refuse(migration, &mut stream, accepted, Findings::default())).await?;
    stream.catch_up().await?;
    if let Err(error) = begin_at_one_position(migration, &mut stream).await {
        // If this fails too, the hold expires by itself.
        drop(stream.enable().await);
        return Err(error);
    }
    compare(&mut stream, &inventory).await
}

async fn begin_at_one_position(migration: &Migration, stream: &mut Stream<'_>) -> Result<()> {
    let failed = |error| Side::Source.failed(error);
    let mut exporter =
        Connection::connect(&migration.source.clone().for_replication()).await.map_err(failed)?;
    // Otherwise the subscription could pass the position before we know it.
    stream.subscriber.change("ALTER SUBSCRIPTION meridian_migrate HOLD").await?;

    migration.output.progress("waiting for the source's open transactions to end", None);
    let create = format!(
        "CREATE_REPLICATION_SLOT meridian_verify_{} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT",
        exporter.process_id().unsigned_abs()
    );
    let slot = exporter.simple_one(&create).await.map_err(failed)?;
    let (position, snapshot) = (literal(slot.text(1)?), literal(slot.text(2)?));
    let import =
        format!("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT {snapshot}");
    stream.publisher.run(&import).await?;
    exporter.close().await;

    let advance = format!("ALTER SUBSCRIPTION meridian_migrate ADVANCE TO {position}");
    stream.subscriber.say(&advance);
    let timestamp = stream.subscriber.text(&advance).await?;
    stream.subscriber.run(&format!("BEGIN AS OF SYSTEM TIME {}", literal(&timestamp))).await.map(drop)
}

/// Compares the tables as the two sessions see them.
pub(super) async fn compare(stream: &mut Stream<'_>, inventory: &Inventory) -> Result<()> {
    let output = stream.publisher.output.clone();
    let (mut rows, mut differing) = (0, Vec::new());
    for (done, (name, table)) in inventory.tables.iter().enumerate() {
        output.progress(&format!("comparing {name}"), Some((done as u64, inventory.tables.len() as u64)));
        let mut comparison = Comparison::new(stream.publisher, stream.subscriber, name, table);
        let whole = comparison.sums(None, "true").await?;
        let [original, copy] = whole.into_values().next().unwrap_or_default();
        rows += original.rows;
        if original != copy {
            comparison.refuse_replaced().await?;
            let (here, there) = (comparison.original.name(), comparison.copy.name());
            output.line(&format!(
                "{name}: differs, with {} rows at the {here} and {} at the {there}",
                original.rows, copy.rows
            ));
            comparison.print_keys().await?;
            differing.push(name.to_string());
        }
    }

    if !differing.is_empty() {
        return Err(Error::TablesDiffer(differing));
    }
    output.line(&format!("All {} tables are equal, with {rows} rows.", inventory.tables.len()));
    Ok(())
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Sum {
    rows: u64,
    hashes: u128,
}

/// The sums of the original and the copy, for each group of rows.
type Groups = BTreeMap<String, [Sum; 2]>;

struct Comparison<'a> {
    original: &'a mut Server,
    copy: &'a mut Server,
    name: &'a Name,
    /// The quoted names of all columns.
    columns: String,
    /// The quoted names of the primary key's columns, or else of all.
    key: String,
}

impl<'a> Comparison<'a> {
    fn new(original: &'a mut Server, copy: &'a mut Server, name: &'a Name, table: &Table) -> Comparison<'a> {
        let columns = table.columns.keys().map(|column| identifier(column)).collect::<Vec<_>>().join(", ");
        let key = match table.primary_key.as_slice() {
            [] => columns.clone(),
            key => key.iter().map(|column| identifier(column)).collect::<Vec<_>>().join(", "),
        };
        Comparison { original, copy, name, columns, key }
    }

    async fn sums(&mut self, group: Option<&str>, filter: &str) -> Result<Groups> {
        let sql = format!(
            "SELECT {}, count(*), coalesce(sum(('x' || left({}, 15))::bit(60)::int8), 0) FROM ONLY {} WHERE {filter}{}",
            group.unwrap_or("''"),
            hash(&self.columns),
            self.name.sql(),
            if group.is_some() { " GROUP BY 1" } else { "" }
        );
        let (original, copy): (Vec<Row>, Vec<Row>) =
            tokio::try_join!(self.original.run(&sql), self.copy.run(&sql))?;

        let mut groups = Groups::new();
        for (side, rows) in [original, copy].into_iter().enumerate() {
            for row in rows {
                groups.entry(row.text(0)?.to_owned()).or_default()[side] =
                    Sum { rows: row.parse(1)?, hashes: row.parse(2)? };
            }
        }
        Ok(groups)
    }

    /// In PostgreSQL, a table that was truncated or rewritten after a snapshot looks empty there.
    async fn refuse_replaced(&mut self) -> Result<()> {
        let name = self.name;
        let is_replaced = format!(
            "SELECT relfilenode <> pg_relation_filenode(oid) FROM pg_class WHERE oid = {}::regclass",
            literal(&name.sql())
        );
        if self.original.side == Side::Source && self.original.is_true(&is_replaced).await? {
            return Err(Error::Refused(format!(
                "the source truncated or rewrote {name} during the comparison; run the command again, or use `cutover --verify`"
            )));
        }
        Ok(())
    }

    async fn differences(&mut self, group: &str, filter: &str) -> Result<Groups> {
        let groups = self.sums(Some(group), filter).await?.into_iter();
        Ok(groups.filter(|(_, [original, copy])| original != copy).take(DIFFERENCES_MAX).collect())
    }

    async fn print_keys(&mut self) -> Result<()> {
        let mut filter = "true".to_owned();
        for digits in BUCKET_DIGITS {
            let bucket = format!("left({}, {digits})", hash(&self.key));
            let buckets = self.differences(&bucket, &filter).await?;
            let names: Vec<&str> = buckets.keys().map(String::as_str).collect();
            filter = format!("{bucket} = ANY ({}::text[])", literal(&format!("{{{}}}", names.join(","))));
            if buckets.values().flatten().map(|sum| sum.rows).sum::<u64>() <= ROWS_LISTED_MAX {
                break;
            }
        }

        let keys =
            self.differences(&format!("left(ROW({})::text, {KEY_CHARS_MAX})", self.key), &filter).await?;
        for (key, [original, copy]) in &keys {
            let verdict = match original.rows.cmp(&copy.rows) {
                std::cmp::Ordering::Less => "is surplus",
                std::cmp::Ordering::Equal => "has other values",
                std::cmp::Ordering::Greater => "is missing",
            };
            self.copy.output.line(&format!("  ({}) = {key} {verdict} at the {}", self.key, self.copy.name()));
        }
        if keys.len() == DIFFERENCES_MAX {
            self.copy.output.line("  and perhaps more");
        }
        Ok(())
    }
}

/// An expression that hashes columns alike in every database encoding.
fn hash(columns: &str) -> String {
    format!("md5(convert_to(ROW({columns})::text, 'UTF8'))")
}
