//! A fault on request: one wrong row in the new shape of a reshard, to show that the comparison stops the switch.
//!
//! It is allowed only while the reshard rests before its switch. No client reads that shape, and no switch comes without a comparison.

use crate::editor::Editor;
use catalog::TableDescriptor;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::ScanOptions;

/// Gives the first row the values of the second, or else deletes it.
///
/// # Errors
/// 55000: the reshard is at another stage, or this region may read none of its rows.
pub async fn inject_wrong_row(edit: &mut Editor<'_>, id: u32, table: &TableDescriptor) -> SqlResult<()> {
    let refusal = |text: String| SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text);
    let rests = table.reshard().is_some_and(|reshard| !reshard.is_switched) && table.job_ids.is_empty();
    let Some(primary) = table.other_indexes().next().filter(|_| rests) else {
        return Err(refusal(format!(
            "table \"{}\" does not rest before the switch of a reshard",
            table.name
        )));
    };
    edit.lock(&[id]).await?;

    let database = edit.database()?;
    for domicile in primary.domiciles() {
        if database.hides(domicile, edit.txn.gateway_region()) {
            continue;
        }
        let span = kv::key::index_span(domicile, id, primary.id);
        let page = edit.txn.scan(span, ScanOptions { keys_max: 2, ..Default::default() }).await?;
        match &page.rows[..] {
            [] => continue,
            [first, second] if first.value != second.value => {
                edit.txn.put(first.key.clone(), second.value.clone()).await?;
            }
            [first, ..] => edit.txn.delete(first.key.clone()).await?,
        }
        return Ok(());
    }
    Err(refusal(format!("table \"{}\" has no row in this region", table.name)))
}
