//! Work on stored rows that the client's transaction does itself. Serializability keeps it right, and a rollback undoes it.

use crate::editor::Editor;
use catalog::job::FitRows;
use datum::Datum;
use kv::{Span, reply::Row};
use planner::plan::Check;
use planner::{Scalar, TableRef};
use tables::compiled::fitting::Fitting;
use tables::compiled::foreign_key::{Links, Scope, verify_table};
use tables::compiled::rewrite::draft::Pages;
use tables::compiled::stored::{contains_nulls, violated_by_some_row};
use tables::compiled::table::TableCodec;
use tables::error::{SqlError, SqlResult};
use txn::{ScanOptions, Transaction, TxnError};

/// Bytes that a small table has at most in one region.
const SMALL_TABLE_BYTES_MAX: u64 = 1 << 20;

pub fn own_table(edit: &Editor<'_>, id: u32) -> SqlResult<TableRef> {
    edit.snapshot().table(id).ok_or_else(|| SqlError::internal(format!("table {id} is gone")))
}

/// The spans of a table's rows that may be read in this region.
pub fn readable_spans(edit: &Editor<'_>, table: &TableRef) -> SqlResult<Vec<Span>> {
    let (database, primary) = (edit.database()?, &table.descriptor.primary);
    let mut domiciles = primary.domiciles();
    // All rows of a private table came through this session.
    if !super::attach::is_private(edit, table.id) {
        domiciles.retain(|domicile| !database.hides(*domicile, edit.txn.gateway_region()));
    }
    Ok(domiciles.into_iter().map(|domicile| kv::key::index_span(domicile, table.id, primary.id)).collect())
}

/// Whether all rows of a table may be read in this region.
pub fn reads_all_rows(edit: &Editor<'_>, id: u32) -> SqlResult<bool> {
    let table = own_table(edit, id)?;
    Ok(readable_spans(edit, &table)?.len() == table.descriptor.primary.domiciles().len())
}

/// All rows of the spans, unless there are more than `rows_max` or a policy keeps them in their region.
pub async fn few_rows(txn: &Transaction, spans: Vec<Span>, rows_max: u64) -> SqlResult<Option<Vec<Row>>> {
    let limits =
        ScanOptions { keys_max: rows_max + 1, bytes_max: SMALL_TABLE_BYTES_MAX, ..Default::default() };
    let scans = spans.into_iter().map(|span| txn.scan(span, limits.clone()));
    let pages = match futures::future::try_join_all(scans).await {
        Err(TxnError::TravelRefused(_)) => return Ok(None),
        pages => pages?,
    };

    let is_whole = pages.iter().all(|page| page.resume.is_none());
    let rows: Vec<Row> = pages.into_iter().flat_map(|page| page.rows).collect();
    Ok((is_whole && rows.len() as u64 <= rows_max).then_some(rows))
}

/// Meets the needs of a table. `rows`: all of them, if the transaction has just read them.
///
/// # Errors
/// 23502, 23503, 23505, 23514.
pub async fn fit(edit: &Editor<'_>, fit: &FitRows, rows: Option<Vec<Row>>) -> SqlResult<()> {
    if rows.as_ref().is_some_and(Vec::is_empty) {
        return Ok(());
    }
    if !fit.foreign_key_oids.is_empty() {
        return verify_foreign_keys(edit, fit).await;
    }

    let table = own_table(edit, fit.table_id)?;
    let mut fitting = Fitting::new(&table, fit, edit.session.eval.clone())?;
    let checks = fitting.take_suspending_checks();
    if let Some(rows) = rows {
        return fit_page(edit, &fitting, &checks, &rows).await;
    }
    let mut pages = Pages::of_rows(readable_spans(edit, &table)?);
    while let Some(page) = pages.next(edit.txn).await? {
        fit_page(edit, &fitting, &checks, &page).await?;
    }
    Ok(())
}

/// `checks` are those that `fitting` has left to the editor.
async fn fit_page(edit: &Editor<'_>, fitting: &Fitting, checks: &[Check], rows: &[Row]) -> SqlResult<()> {
    if !checks.is_empty() {
        for stored in rows {
            let input = fitting.input_of_checks(&fitting.check(stored)?);
            for check in checks {
                if edit.evaluate(&check.condition, &input).await?.as_bool() == Some(false) {
                    return Err(violated_by_some_row(fitting.codec.descriptor(), &check.name));
                }
            }
        }
    }
    fitting.write(edit.txn, rows).await
}

async fn verify_foreign_keys(edit: &Editor<'_>, fit: &FitRows) -> SqlResult<()> {
    let scope = Scope {
        links: Links::new(edit.catalog.snapshot.clone()),
        txn: edit.txn.clone(),
        eval: edit.session.eval.clone(),
        role_id: edit.session.role_id,
    };
    for oid in &fit.foreign_key_oids {
        let link = scope.links.get(fit.table_id, *oid)?;
        verify_table(&scope, &link.ok_or_else(|| SqlError::internal(format!("foreign key {oid} is gone")))?)
            .await?;
    }
    Ok(())
}

/// The rows that `compute_column` has left out.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Unfilled {
    None,
    /// Those of regions that keep their rows to themselves, if they have any.
    Abroad,
}

/// Writes a new column into the rows of a table that the transaction owns. `value` reads a row as the descriptor lays it out.
///
/// # Errors
/// 23502, or what the expression or a sequence says.
pub async fn compute_column(
    edit: &mut Editor<'_>,
    table_id: u32,
    column_id: u32,
    value: &Scalar,
) -> SqlResult<Unfilled> {
    let table = own_table(edit, table_id)?;
    let codec = TableCodec::new(&table)?;
    let at = codec.position(column_id)?;
    let column = &table.descriptor.columns[at];
    if edit.skips(table_id, crate::jobs::RowWork::Rewrite) {
        return Ok(Unfilled::None);
    }

    edit.txn.see_own_writes();
    let mut pages = Pages::of_rows(readable_spans(edit, &table)?);
    let (wanted, mut row) = (vec![true; codec.columns_len()], vec![Datum::Null; codec.columns_len()]);
    while let Some(page) = pages.next(edit.txn).await? {
        for stored in page {
            codec.primary().decode(&stored.key, &stored.value, &wanted, &mut row)?;
            row[at] = edit.evaluate(value, &row).await?;
            if row[at].is_null() && column.not_null {
                return Err(contains_nulls(&table.descriptor, at));
            }
            let encoded = codec.primary().encode_value(&row);
            codec.primary().check_size(&stored.key, &encoded)?;
            edit.txn.put(stored.key, encoded).await?;
        }
    }
    edit.txn.see_own_writes();
    Ok(if reads_all_rows(edit, table_id)? { Unfilled::None } else { Unfilled::Abroad })
}
