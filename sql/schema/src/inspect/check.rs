//! CHECK TABLE: all domiciles of the tables at one timestamp, and their unique keys across regions.

use super::finding::Finding;
use super::subject::Subject;
use super::task::{Check, Inspector, Work};
use catalog::{IndexDescriptor, row::IndexCodec};
use datum::{Datum, EvalContext};
use futures::future::BoxFuture;
use futures::future::try_join_all;
use kv::{Key, key::INDEX_PREFIX_LEN, request::ColumnIds};
use planner::CatalogView;
use std::collections::BTreeSet;
use tables::compiled::entries::{Entries, PageOptions};
use tables::compiled::exclusion::count_conflicts;
use tables::compiled::rewrite::settings;
use tables::compiled::span::Target;
use tables::compiled::table::IndexEntry;
use tables::{SqlResult, SqlState};
use txn::{Transaction, TxnOptions};

const NOT_COMPARED: &str = "regions not compared: the keys may not leave them";

/// Checks what is committed now, and gives a row for each index and constraint. The caller has asked for the rights.
///
/// # Errors
/// A table cannot be read. Damage is no error.
pub fn check_tables<'a>(
    inspector: &'a Inspector<'_>,
    table_ids: &'a [u32],
    eval: &'a EvalContext,
) -> BoxFuture<'a, SqlResult<Vec<Vec<Datum>>>> {
    Box::pin(async move {
        let check = check_now(inspector, eval, None);
        let all = async {
            let mut rows = Vec::new();
            for id in table_ids {
                let subject = check.subject(inspector.db, *id).await?;
                let findings = check_table(inspector, &subject, &check).await?;
                rows.extend(
                    findings.into_iter().map(|finding| finding.into_row(&subject.table.descriptor.name)),
                );
            }
            Ok(rows)
        };
        txn::history::keep(inspector.db, check.at, Box::pin(all)).await
    })
}

/// As `check_tables`, for one index of a table. Returns what is wrong with the index or the rows, such as "2 missing".
///
/// # Errors
/// As `check_tables`.
pub fn check_index<'a>(
    inspector: &'a Inspector<'_>,
    table_id: u32,
    index_oid: u32,
    eval: &'a EvalContext,
) -> BoxFuture<'a, SqlResult<Vec<String>>> {
    Box::pin(async move {
        let check = check_now(inspector, eval, Some(index_oid));
        let problems = async {
            let subject = check.subject(inspector.db, table_id).await?;
            let findings = check_table(inspector, &subject, &check).await?;
            Ok(findings.iter().flat_map(Finding::problems).collect::<Vec<String>>())
        };
        txn::history::keep(inspector.db, check.at, Box::pin(problems)).await
    })
}

fn check_now(inspector: &Inspector<'_>, eval: &EvalContext, only_index: Option<u32>) -> Check {
    Check { at: inspector.db.clock().now().to_timestamp(), settings: settings::capture(eval), only_index }
}

async fn check_table(inspector: &Inspector<'_>, subject: &Subject, check: &Check) -> SqlResult<Vec<Finding>> {
    let indexes: Vec<&IndexDescriptor> = subject.indexes().collect();
    let domiciles: BTreeSet<_> = indexes.iter().flat_map(|index| index.domiciles()).collect();
    let parts = domiciles
        .into_iter()
        .map(|domicile| inspector.run(subject.table.id, domicile, Work::Check(check.clone())));
    let mut parts = try_join_all(parts).await?;

    let mut findings = parts.pop().unwrap_or_default().findings;
    for part in parts {
        findings.iter_mut().zip(part.findings).for_each(|(sum, finding)| sum.add(finding));
    }

    // It reads in the client's name, so cells ask the table's policy before keys leave their region.
    let client = inspector.db.begin(TxnOptions {
        name: "check".to_owned(),
        start: Some(check.at),
        principal: inspector.catalog.current_user().to_owned(),
        catalog_version: inspector.catalog.snapshot.version,
        ..Default::default()
    });
    let table = &subject.table.descriptor;
    let is_hidden = subject.catalog.database_by_id(table.database_id).is_none_or(|database| {
        table.domiciles().into_iter().any(|domicile| database.hides(domicile, client.gateway_region()))
    });

    for (index, finding) in indexes.into_iter().zip(&mut findings) {
        finding.has_prefix_keys = index.has_prefix_keys() && !table.is_partitioned();
        if !index.keeps_rows_apart() || index.over_row_ids || !index.is_unique_over_regions() {
            continue;
        }
        let entry = IndexEntry::new(&subject.table, index)?;
        if is_hidden && (index.is_searched() || !index.may_repeat_keys) {
            finding.gap = Some(NOT_COMPARED.to_owned());
            continue;
        }
        if index.is_searched() {
            match Box::pin(count_conflicts(&client, &subject.table, &entry, None)).await {
                Ok(conflicts) => finding.set_conflicts(index, conflicts),
                Err(error) if error.code() == SqlState::INSUFFICIENT_PRIVILEGE => {
                    finding.gap = Some(NOT_COMPARED.to_owned())
                }
                Err(error) => return Err(error),
            }
            continue;
        }
        if !entry.over_regions {
            continue;
        }
        match repeated_keys(&client, &entry.codec).await? {
            Some(repeated) => finding.duplicate += repeated,
            None => finding.gap = Some(NOT_COMPARED.to_owned()),
        }
    }
    Ok(findings)
}

/// Merges the parts of a unique index and counts the keys that an earlier part has too. `None`: a policy keeps the keys at home.
async fn repeated_keys(reader: &Transaction, codec: &IndexCodec) -> SqlResult<Option<u64>> {
    let parts = codec.spans().map(Target::of).collect();
    let mut entries = Entries::new(codec, parts, reader.gateway_region(), false, true)
        .with_columns(&ColumnIds::default().into());

    let (mut last, mut repeated) = (Key::new(), 0);
    loop {
        let page = match entries.next(reader, PageOptions::all()).await {
            Ok(Some(page)) => page,
            Ok(None) => return Ok(Some(repeated)),
            Err(error) if error.code() == SqlState::INSUFFICIENT_PRIVILEGE => return Ok(None),
            Err(error) => return Err(error),
        };
        for (key, _) in page.entries {
            let columns = key.slice(INDEX_PREFIX_LEN..);
            repeated += u64::from(columns == last && !codec.has_null(&key));
            last = columns;
        }
    }
}
