//! OWNER TO. Grants follow the owner, and a table takes the sequences of its columns along.

use super::{database, enums, grant};
use crate::catalog_store::editor::{Editor, undefined_table};
use crate::error::{SqlError, SqlResult};
use catalog::rights::{Acl, Need};
use planner::parse::ddl::OwnedObject;

/// Returns the command's tag.
pub async fn set(edit: &mut Editor<'_>, object: &OwnedObject, owner: &str) -> SqlResult<&'static str> {
    let (id, tag) = match object {
        OwnedObject::Table(name) => (edit.owned_table(name)?.0, "ALTER TABLE"),
        OwnedObject::Sequence(name) => {
            (edit.find_sequence(name)?.ok_or_else(|| undefined_table(name))?.0, "ALTER SEQUENCE")
        }
        OwnedObject::Schema(name) => (edit.schema(name)?.0, "ALTER SCHEMA"),
        OwnedObject::Database(name) => {
            (edit.snapshot().database(name).ok_or_else(|| database::undefined(name))?.0, "ALTER DATABASE")
        }
        OwnedObject::Type(name) => {
            let (role, _) = edit.role(owner)?;
            edit.catalog.may(Need::Become(role))?;
            return enums::set_owner(edit, name, role).await.map(|()| "ALTER TYPE");
        }
    };
    set_by_id(edit, id, owner).await.map(|()| tag)
}

/// Gives a table, sequence, schema or database to another role.
pub async fn set_by_id(edit: &mut Editor<'_>, id: u32, owner: &str) -> SqlResult<()> {
    let (role, _) = edit.role(owner)?;
    let snapshot = edit.snapshot();
    let Some(object) = snapshot.guarded(id) else { return Ok(()) };
    edit.catalog.may(Need::Own(object))?;
    if object.owner == role {
        return Ok(());
    }
    edit.catalog.may(Need::Become(role))?;

    if let Some(table) = snapshot.sequence(id).and_then(|(_, s)| snapshot.table(s.owned_by_table)) {
        let (sequence, table) = (object.name, &table.descriptor.name);
        return Err(SqlError::unsupported(format!("cannot change owner of sequence \"{sequence}\""))
            .with_detail(format!("Sequence \"{sequence}\" is linked to table \"{table}\".")));
    }

    for id in [vec![id], snapshot.sequences_of(id)].concat() {
        if let Some(acl) = edit.snapshot().guarded(id).map(Acl::of) {
            grant::put_acl(edit, id, acl.with_owner(role)).await?;
        }
    }
    Ok(())
}
