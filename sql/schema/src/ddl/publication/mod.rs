//! Publications (`catalog::publication`). They are stored in the descriptor of their database.

mod options;
mod objects;
mod statement;
mod dependents;

pub use dependents::{
    check_dropped_region, check_retyped_column, check_super_regions, drop_owned, forget_dropped, reassign,
    release_column,
};
pub use statement::execute;

use crate::editor::Editor;
use catalog::publication::Publication;
use catalog::{DatabaseDescriptor, DescriptorKind};
use tables::error::{SqlError, SqlResult};

fn all<'e>(edit: &'e Editor<'_>) -> &'e [Publication] {
    edit.snapshot().publications(edit.session.database_id)
}

async fn edit_all(edit: &mut Editor<'_>, change: impl FnOnce(&mut Vec<Publication>)) -> SqlResult<()> {
    let mut publications = all(edit).to_vec();
    change(&mut publications);
    if publications == all(edit) {
        return Ok(());
    }

    check_suspensions(edit, &publications)?;
    let database = DatabaseDescriptor { publications, ..(*edit.database()?).clone() };
    edit.put(edit.session.database_id, DescriptorKind::Database(database)).await
}

/// Refuses to undo the narrowing of a publication after writes. Streams apply a publication as of the commit, so they would send the
/// changes that the transaction meant to withhold.
fn check_suspensions(edit: &mut Editor<'_>, new: &[Publication]) -> SqlResult<()> {
    let (catalog, logged) = (edit.run.committed.clone(), edit.txn.logged_count());
    let committed = catalog.publications(edit.session.database_id);
    let Some(before) = edit.schema.logged_before_narrowing else {
        let narrows = suspended(edit, committed, new, committed).is_some();
        edit.schema.logged_before_narrowing = narrows.then_some(logged);
        return Ok(());
    };
    if logged == before {
        return Ok(());
    }

    let Some(name) = suspended(edit, committed, all(edit), new) else { return Ok(()) };
    let message = format!(
        "cannot widen publication \"{name}\" in a transaction that has narrowed it and then changed rows"
    );
    Err(SqlError::unsupported(message)
        .with_detail("The publication as of the commit applies to the whole transaction.")
        .with_hint("Commit first, and widen the publication in another transaction."))
}

/// Names a publication whose version in `between` may withhold logged changes that its `first` and `last` versions send.
fn suspended(
    edit: &Editor<'_>,
    first: &[Publication],
    between: &[Publication],
    last: &[Publication],
) -> Option<String> {
    let is_logged = |id: u32| edit.snapshot().subtree(id).iter().any(|table| table.descriptor.logs_changes);
    for first in first {
        let Some(between) = between.iter().find(|own| own.oid == first.oid) else { continue };
        let Some(last) = last.iter().find(|own| own.oid == first.oid) else { continue };

        let lacks_operation = (first.operations & last.operations & !between.operations) != 0;
        let lacks_schema =
            first.schemas.keys().any(|id| last.schemas.contains_key(id) && !between.schemas.contains_key(id));
        let lacks_rows = first.tables.keys().copied().any(|id| {
            let [first, between, last] = [first, between, last].map(|own| restriction(own, id));
            last.is_some() && between != first && between != last && is_logged(id)
        });
        if lacks_operation || lacks_schema || lacks_rows {
            return Some(first.name.clone());
        }
    }
    None
}

/// The column list and row filter of a listed table.
fn restriction(publication: &Publication, table_id: u32) -> Option<(&[u32], Option<&str>)> {
    publication
        .tables
        .get(&table_id)
        .map(|listed| (listed.column_ids.as_slice(), listed.filter_sql.as_deref()))
}
