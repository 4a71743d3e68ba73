//! Settles literals in descriptors (`planner::bind::literals`), where a statement could not before it ran.

use super::texts::{self, Part};
use crate::editor::Editor;
use catalog::rewrite::Assignment;
use catalog::{ColumnDescriptor, EnumDescriptor, TableDescriptor};
use datum::{EvalContext, TypeId};
use planner::bind::literals::{Origin, Settler, require_objects};
use planner::bind::views::{StoredIn, with_old_casts};
use planner::parse::stored::names_column;
use tables::SessionCatalog;
use tables::error::SqlResult;

/// Settles the names that meant nothing before a statement, such as that of the table which it has made.
///
/// # Errors
/// One still means nothing.
pub async fn settle_names(edit: &mut Editor<'_>, missing: &[(TypeId, String)]) -> SqlResult<()> {
    if missing.is_empty() || !edit.outcome.catalog_changed {
        return Ok(());
    }
    require_objects(&edit.catalog, missing)?;

    for id in edit.touched.clone() {
        let Some(old) = edit.snapshot().table(id).map(|table| table.descriptor) else { continue };
        let mut table = (*old).clone();
        settle_stored_names(edit, &mut table)?;
        if table != *old {
            edit.put_table(id, table).await?;
        }
    }
    Ok(())
}

fn settle_stored_names(edit: &Editor<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
    let mut settler = Settler::new(&edit.catalog, &edit.session.eval, Origin::StatementEnd);
    texts::expressions_of(edit.snapshot(), table, &mut |sql, place| match place.part {
        Part::Default(_) | Part::Column(_) | Part::Check(_) => Ok(settler.settle(sql, place.site)?),
        _ => Ok(()),
    })
}

/// Adapts the checks and indexes that read columns which have got other types. They keep the casts that they had over the columns
/// `before`. A literal that takes the new type is settled: `'2025-01-01'` is open beside a `timestamptz`.
///
/// # Errors
/// A literal is no value of the new type.
pub fn settle_readers(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    before: &[ColumnDescriptor],
    retyped: &[Assignment],
) -> SqlResult<()> {
    let old = TableDescriptor { columns: before.to_vec(), ..table.clone() };
    let mut settler = Settler::new(&edit.catalog, &edit.session.eval, Origin::Statement);

    texts::expressions_of(edit.snapshot(), table, &mut |sql, place| {
        let stored_in = match place.part {
            Part::Check(_) => StoredIn::Check(&old),
            Part::Index(_) => StoredIn::Table(&old),
            _ => return Ok(()),
        };
        if !retyped.iter().any(|own| names_column(sql, &own.column.name).unwrap_or(false)) {
            return Ok(());
        }

        if let Some(kept) = with_old_casts(&edit.catalog, sql, stored_in, place.site) {
            *sql = kept;
        }
        Ok(settler.settle(sql, place.site)?)
    })
}

/// Settles what an earlier release has stored in a table or a view, also in the new shape of an unfinished rewrite.
///
/// # Errors
/// A stored text does not parse.
pub fn settle_earlier_table(
    catalog: &SessionCatalog,
    ctx: &EvalContext,
    table: &mut TableDescriptor,
) -> SqlResult<()> {
    let mut settler = Settler::new(catalog, ctx, Origin::EarlierRelease);
    texts::of_table(&catalog.snapshot, table, &mut |sql, place| {
        // The literals of keys have always been read alike, and stored entries rest on that.
        let is_key = matches!(place.part, Part::Index(_) | Part::Whole) && !place.holds_query();
        if is_key { Ok(()) } else { Ok(settler.settle(sql, place.site)?) }
    })?;

    if let Some(rewrite) = &mut table.rewrite {
        settle_earlier_table(catalog, ctx, &mut rewrite.other)?;
    }
    Ok(())
}

/// As `settle_earlier_table`, of a domain.
///
/// # Errors
/// As `settle_earlier_table`.
pub fn settle_earlier_domain(
    catalog: &SessionCatalog,
    ctx: &EvalContext,
    ty: &mut EnumDescriptor,
) -> SqlResult<()> {
    let mut settler = Settler::new(catalog, ctx, Origin::EarlierRelease);
    texts::of_domain(ty, &mut |sql, place| Ok(settler.settle(sql, place.site)?))
}
