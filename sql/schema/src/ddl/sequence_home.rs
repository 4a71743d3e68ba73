//! Chooses the domicile of a sequence's counter.
//!
//! A table that names its region keeps its sequences there, so that a local INSERT asks no other region. All other sequences are
//! stored in the database's primary domicile. A counter that may have been used moves with the commit (`publish::counters`).

use crate::editor::Editor;
use catalog::{DatabaseDescriptor, DescriptorKind, Feature, Locality, SequenceDescriptor, TableDescriptor};
use tables::error::SqlResult;
use tables::snapshot::Object;

/// The id of the domicile for the sequences of a table with this locality.
pub fn domicile_id(edit: &Editor<'_>, locality: &Locality) -> SqlResult<u32> {
    // Release 0.9 would drop a region together with its counters.
    let is_allowed = edit.snapshot().cluster_version.allows(Feature::Of0_10("regional sequences"));
    let database = edit.database()?;
    let region = database.region(&locality.region).filter(|_| is_allowed);
    Ok(region.map_or(database.domicile_id, |region| region.domicile_id))
}

/// Places the unused sequences of a new table, which were made before its locality was known.
pub async fn place_new(edit: &mut Editor<'_>, table_id: u32, table: &TableDescriptor) -> SqlResult<()> {
    let domicile_id = domicile_id(edit, &table.locality)?;
    let ids: Vec<u32> =
        table.columns.iter().map(|column| column.owned_sequence).filter(|id| *id != 0).collect();
    for id in ids {
        if let Some(old) = descriptor(edit, id)
            && old.owned_by_table == table_id
            && old.domicile_id != domicile_id
        {
            edit.put(id, DescriptorKind::Sequence(SequenceDescriptor { domicile_id, ..old })).await?;
        }
    }
    Ok(())
}

/// Moves the sequences of a table that gets this locality.
pub async fn follow_table(edit: &mut Editor<'_>, table_id: u32, locality: &Locality) -> SqlResult<()> {
    let (ids, to) = (edit.snapshot().sequences_of(table_id), domicile_id(edit, locality)?);
    for id in ids {
        move_to(edit, id, to).await?;
    }
    Ok(())
}

/// Moves a sequence after OWNED BY.
pub async fn follow_owner(edit: &mut Editor<'_>, id: u32, table_id: u32) -> SqlResult<()> {
    let to = match Some(table_id).filter(|id| *id != 0).and_then(|id| edit.snapshot().table(id)) {
        Some(table) => domicile_id(edit, &table.descriptor.locality)?,
        None => edit.database()?.domicile_id,
    };
    move_to(edit, id, to).await
}

/// Moves sequences out of a region that is being dropped. A SET LOCALITY whose job has failed leaves them there without their table.
pub async fn evacuate(
    edit: &mut Editor<'_>,
    (database_id, database): (u32, &DatabaseDescriptor),
    region: &str,
) -> SqlResult<()> {
    let from = database.region(region).map(|region| region.domicile_id);
    let mut ids = Vec::new();
    for entry in edit.snapshot().in_database(database_id) {
        if matches!(&entry.object, Object::Sequence(own) if Some(destination(edit, entry.id, own)) == from) {
            ids.push(entry.id);
        }
    }
    for id in ids {
        move_to(edit, id, database.domicile_id).await?;
    }
    Ok(())
}

async fn move_to(edit: &mut Editor<'_>, id: u32, domicile_id: u32) -> SqlResult<()> {
    let Some(sequence) = descriptor(edit, id).filter(|own| destination(edit, id, own) != domicile_id) else {
        return Ok(());
    };
    edit.put(id, DescriptorKind::Sequence(sequence)).await?;
    edit.schema.sequence_moves.insert(id, domicile_id);
    Ok(())
}

/// The id of the domicile that a sequence has after the commit.
fn destination(edit: &Editor<'_>, id: u32, sequence: &SequenceDescriptor) -> u32 {
    edit.schema.sequence_moves.get(&id).copied().unwrap_or(sequence.domicile_id)
}

fn descriptor(edit: &Editor<'_>, id: u32) -> Option<SequenceDescriptor> {
    edit.snapshot().sequence(id).map(|(_, sequence)| (**sequence).clone())
}
