//! Finds the conflicts among the stored entries of an exclusion constraint, in one pass in the order of their keys.

use super::rule::{Entry, Rule};
use crate::compiled::entries::{Entries, PageOptions};
use crate::compiled::span::Target;
use crate::compiled::table::IndexEntry;
use crate::error::{SqlError, SqlResult, SqlState};
use datum::EvalContext;
use kv::request::ColumnIds;
use kv::{DomicileId, Key, Span};
use planner::TableRef;
use txn::Transaction;

/// Entries that are kept because later ones may still conflict with them.
const OPEN_MAX: usize = 1 << 20;

/// Gives `each` every entry that conflicts with an earlier one, after that one. `only`: the domicile of the one part to read.
async fn sweep(
    reader: &Transaction,
    rule: &Rule<'_>,
    only: Option<DomicileId>,
    mut each: impl FnMut(&Key, &Key) -> SqlResult<()> + Send,
) -> SqlResult<()> {
    let codec = &rule.index.codec;
    let is_wanted = |span: &Span| only.is_none() || kv::key::domicile_of(&span.start).ok() == only;
    let target = |span: Span| Some(span).filter(is_wanted).map(Target::of).unwrap_or_default();
    let mut entries =
        Entries::new(codec, codec.spans().map(target).collect(), reader.gateway_region(), false, true)
            .with_columns(&ColumnIds::default().into());

    let (mut group, mut identity, mut open) = (Vec::new(), Vec::new(), Vec::<Entry>::new());
    while let Some(page) = entries.next(reader, PageOptions::all()).await? {
        for entry in page.entries.iter().filter_map(|(key, _)| rule.entry(key)) {
            if std::mem::replace(&mut group, rule.group(&entry)) != group {
                open.clear();
            }
            open.retain(|earlier| !rule.is_past(earlier, &entry));
            if let Some(earlier) = open.iter().find(|earlier| rule.conflict(earlier, &entry)) {
                each(&earlier.key, &entry.key)?;
            }

            if std::mem::replace(&mut identity, rule.identity(&entry)) != identity {
                open.push(entry);
            }
            if open.len() > OPEN_MAX {
                let text = format!(
                    "constraint \"{}\" compares a row with more than {OPEN_MAX} others",
                    rule.index.name
                );
                return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text)
                    .with_hint("Add a column WITH = to it."));
            }
        }
        // A cell of this process may answer without a wait, and a cancellation needs one.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Sees that a filled index has no conflict: in the part that lies in a domicile, or in all parts together.
///
/// # Errors
/// 23P01; as reads of the transaction.
pub async fn refuse_conflicts(
    reader: &Transaction,
    table: &TableRef,
    index: &IndexEntry,
    only: Option<DomicileId>,
) -> SqlResult<()> {
    let rule = Rule::new(table, index)?;
    sweep(reader, &rule, only, |first, second| Err(rule.unfit(first, second, &EvalContext::default()))).await
}

/// How many entries conflict with an earlier one. `only` as for `refuse_conflicts`.
///
/// # Errors
/// As reads of the transaction.
pub async fn count_conflicts(
    reader: &Transaction,
    table: &TableRef,
    index: &IndexEntry,
    only: Option<DomicileId>,
) -> SqlResult<u64> {
    let mut count = 0;
    let note = |_: &Key, _: &Key| {
        count += 1;
        Ok(())
    };
    sweep(reader, &Rule::new(table, index)?, only, note).await?;
    Ok(count)
}
