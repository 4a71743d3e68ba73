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
use catalog::publication::{EarlierPublications, Publication};
use catalog::{DatabaseDescriptor, DescriptorKind, Feature};
use prost::Message;
use tables::error::{SqlError, SqlResult, SqlState};

/// The size limit of the earlier publications that one transaction stores in the database's descriptor.
const EARLIER_BYTES_MAX: usize = 1 << 20;

fn all<'e>(edit: &'e Editor<'_>) -> &'e [Publication] {
    edit.snapshot().publications(edit.session.database_id)
}

async fn edit_all(edit: &mut Editor<'_>, change: impl FnOnce(&mut Vec<Publication>)) -> SqlResult<()> {
    let mut publications = all(edit).to_vec();
    change(&mut publications);
    if publications == all(edit) {
        return Ok(());
    }

    let earlier_publications = keep_earlier(edit)?;
    let database = DatabaseDescriptor { publications, earlier_publications, ..(*edit.database()?).clone() };
    edit.put(edit.session.database_id, DescriptorKind::Database(database)).await
}

/// Returns the publications under which the transaction has logged changes so far. As in PostgreSQL, streams apply them to these changes.
///
/// # Errors
/// 54000: they are too large.
fn keep_earlier(edit: &mut Editor<'_>) -> SqlResult<Vec<EarlierPublications>> {
    let (txn_id, logged) = (edit.txn.id().0.to_vec(), edit.txn.logged_count());
    let mut earlier = edit.database()?.earlier_publications.clone();
    earlier.retain(|own| own.txn_id == txn_id);

    let before = std::mem::replace(&mut edit.schema.logged_before_publications, logged);
    if logged != before && edit.snapshot().cluster_version.allows(Feature::ChangeLogs) {
        let (last_number, publications) = (edit.txn.number_change(), all(edit).to_vec());
        earlier.push(EarlierPublications { txn_id, last_number, publications });
    }

    if earlier.iter().map(|own| own.encoded_len()).sum::<usize>() > EARLIER_BYTES_MAX {
        let text = "the transaction alternates too often between changing rows and changing publications";
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(
            "Change the publications before all rows or after them, or use several transactions.",
        ));
    }
    Ok(earlier)
}
