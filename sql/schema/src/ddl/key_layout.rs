//! Gives a new index its buckets, directions and storage parameters, and notes where it is to be cut.

use super::storage_parameters::{Holder, checked};
use crate::cuts::{CUTS_MAX, cuts_at, must_last, too_many_cuts, with_shard_key};
use crate::editor::Editor;
use catalog::row::IndexCodec;
use catalog::{IndexDescriptor, TableDescriptor};
use planner::parse::ast::Expr;
use planner::parse::layout::KeyLayout;
use tables::error::{SqlError, SqlResult, SqlState};

/// # Errors
/// 42P16: the index has buckets already, from its table's distribution.
pub fn apply(index: &mut IndexDescriptor, layout: &KeyLayout) -> SqlResult<()> {
    if index.is_inverted() || index.columns.iter().any(|key| key.expression.is_some()) {
        refuse(layout, "a GIN index or an index on expressions")?;
    }
    if index.is_deferrable() {
        refuse(layout, "a deferrable key")?;
    }
    if index.buckets.is_some() && layout.buckets.is_some() {
        let text = format!("key \"{}\" is hashed by the distribution column of its table", index.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint("Leave HASH out."));
    }

    if !layout.parameters.is_empty() {
        index.parameters = checked(Holder::Index(index.method()), &layout.parameters)?;
    }
    index.buckets = index.buckets.or(layout.buckets);
    for (at, column) in index.columns.iter_mut().enumerate() {
        column.descending |= layout.descending.contains(&at);
    }
    Ok(())
}

/// # Errors
/// 0A000, if the layout says anything.
pub fn refuse(layout: &KeyLayout, what: &str) -> SqlResult<()> {
    if layout.buckets.is_none() && layout.split_at.is_empty() && layout.descending.is_empty() {
        return Ok(());
    }
    Err(SqlError::unsupported(format!("HASH, SPLIT and DESC are not supported for {what}")))
}

/// Notes the cuts of SPLIT AT VALUES, which follow the commit.
///
/// # Errors
/// The values are too many, or do not fit the key.
pub async fn note_cuts(
    edit: &mut Editor<'_>,
    (id, table): (u32, &TableDescriptor),
    index: &IndexDescriptor,
    rows: &[Vec<Expr>],
) -> SqlResult<()> {
    if rows.len() > CUTS_MAX {
        return Err(too_many_cuts());
    }
    if rows.is_empty() {
        return Ok(());
    }
    must_last(edit.snapshot(), table, "SPLIT AT")?;

    let (codec, ctx) = (IndexCodec::new(id, table, index)?, &edit.session.eval);
    for row in rows {
        let mut values = Vec::with_capacity(row.len());
        for expr in row {
            let bound = planner::constant(expr, "SPLIT AT", &edit.catalog)?;
            values.push((edit.evaluate(&bound, &[]).await?, bound.ty().id));
        }
        let values =
            with_shard_key(&edit.catalog.snapshot, table, index, &values, ctx, &mut edit.outcome.notices);
        edit.schema.cuts.extend(cuts_at(&codec, &values, ctx)?.into_iter().map(|cut| cut.key));
    }
    Ok(())
}
