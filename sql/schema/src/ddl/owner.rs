//! OWNER TO. Grants follow the owner, and a table or a database takes its parts along.

use super::{database, enums, grant};
use crate::editor::{Editor, undefined_table};
use catalog::rights::Acl;
use planner::parse::ddl::OwnedObject;
use tables::error::{SqlError, SqlResult};
use tables::snapshot::CatalogSnapshot;

/// Returns the command's tag.
pub async fn set(edit: &mut Editor<'_>, object: &OwnedObject, owner: &str) -> SqlResult<&'static str> {
    let (id, tag) = match object {
        OwnedObject::Sequence(name) => {
            (edit.find_sequence(name)?.ok_or_else(|| undefined_table(name))?.0, "ALTER SEQUENCE")
        }
        OwnedObject::Schema(name) => (edit.schema(name)?.0, "ALTER SCHEMA"),
        OwnedObject::Database(name) => {
            (edit.snapshot().database(name).ok_or_else(|| database::undefined(name))?.0, "ALTER DATABASE")
        }
        OwnedObject::Type(name) => (enums::named(edit, name)?.0, "ALTER TYPE"),
    };
    set_by_id(edit, id, owner).await.map(|()| tag)
}

/// Gives an object and its parts to another role.
pub async fn set_by_id(edit: &mut Editor<'_>, id: u32, owner: &str) -> SqlResult<()> {
    let (role, _) = edit.role(owner)?;
    let snapshot = edit.snapshot();
    let Some(object) = snapshot.guarded(id).filter(|object| object.owner != role) else { return Ok(()) };

    if let Some(table) = snapshot.sequence(id).and_then(|(_, s)| snapshot.table(s.owned_by_table)) {
        let (sequence, table) = (object.name, &table.descriptor.name);
        return Err(SqlError::unsupported(format!("cannot change owner of sequence \"{sequence}\""))
            .with_detail(format!("Sequence \"{sequence}\" is linked to table \"{table}\".")));
    }

    let ids = [vec![id], snapshot.sequences_of(id), parts_of_database(snapshot, id)].concat();
    hand_over(edit, &ids, role).await
}

/// Gives just these objects to a role.
pub async fn hand_over(edit: &mut Editor<'_>, ids: &[u32], role: u32) -> SqlResult<()> {
    for &id in ids {
        if let Some(acl) = edit.snapshot().guarded(id).filter(|object| object.owner != role).map(Acl::of) {
            grant::put_acl(edit, id, acl.with_owner(role)).await?;
        }
    }
    Ok(())
}

/// The schema `public` and the type of the regions, while the owner of their database has them. PostgreSQL gets the same effect
/// by giving the schema to `pg_database_owner`.
pub fn parts_of_database(catalog: &CatalogSnapshot, id: u32) -> Vec<u32> {
    let Some(database) = catalog.database_by_id(id) else { return Vec::new() };
    let parts = catalog.schema(id, "public").map(|(id, _)| id).into_iter().chain([database.region_type_id]);
    parts.filter(|part| catalog.guarded(*part).is_some_and(|part| part.owner == database.owner)).collect()
}
