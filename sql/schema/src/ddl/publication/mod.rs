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
use tables::error::SqlResult;

fn all<'e>(edit: &'e Editor<'_>) -> &'e [Publication] {
    edit.snapshot().publications(edit.session.database_id)
}

async fn edit_all(edit: &mut Editor<'_>, change: impl FnOnce(&mut Vec<Publication>)) -> SqlResult<()> {
    let mut publications = all(edit).to_vec();
    change(&mut publications);
    if publications == all(edit) {
        return Ok(());
    }
    let database = DatabaseDescriptor { publications, ..(*edit.database()?).clone() };
    edit.put(edit.session.database_id, DescriptorKind::Database(database)).await
}
