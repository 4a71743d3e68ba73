//! Settles literals in descriptors (`planner::bind::literals`), where a statement could not before it ran.

use super::texts::{self, Part, Place};
use crate::editor::Editor;
use catalog::{EnumDescriptor, TableDescriptor};
use datum::{EvalContext, TypeId};
use planner::bind::literals::{Origin, Settler, require_objects};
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
        settle_where(edit, &mut table, Origin::StatementEnd, &|_, place| {
            matches!(place.part, Part::Default(_) | Part::Column(_) | Part::Check(_))
        })?;
        if table != *old {
            edit.put_table(id, table).await?;
        }
    }
    Ok(())
}

/// Settles the checks and indexes that read a column which has got another type: `'2025-01-01'` is open beside a `timestamptz`.
///
/// # Errors
/// A literal is no value of the new type.
pub fn settle_readers(edit: &Editor<'_>, table: &mut TableDescriptor, column: &str) -> SqlResult<()> {
    settle_where(edit, table, Origin::Statement, &|sql, place| {
        matches!(place.part, Part::Check(_) | Part::Index(_)) && names_column(sql, column).unwrap_or(false)
    })
}

fn settle_where(
    edit: &Editor<'_>,
    table: &mut TableDescriptor,
    origin: Origin,
    is_wanted: &dyn Fn(&str, &Place<'_>) -> bool,
) -> SqlResult<()> {
    let mut settler = Settler::new(&edit.catalog, &edit.session.eval, origin);
    texts::expressions_of(edit.snapshot(), table, &mut |sql, place| match is_wanted(sql, &place) {
        true => Ok(settler.settle(sql, place.site)?),
        false => Ok(()),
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
