//! Domains and composite types. Their descriptors are those of enum types with a definition, and tables hold copies of them too.
//!
//! ```text
//! nesting      which types lie within another
//! stored_rows  asks stored rows to meet a condition, while their writers wait
//! dependents   what keeps a type from being dropped, or goes with it
//! sequences    those that the defaults of domains name
//! texts        the walk over all SQL that tables, views and domains keep as text
//! literals     settles those that a statement could not settle before it ran
//! followers    the texts that a change of attributes rewrites
//! attributes   what reads an attribute that is renamed, retyped or dropped
//! domain       CREATE and ALTER DOMAIN
//! typed_table  tables whose columns are the attributes of a type
//! composite    CREATE TYPE AS, and ALTER TYPE of attributes
//! range_type   CREATE TYPE AS RANGE
//! follow       at the end of each statement: brings the copies of row types up to date
//! collation_users  what of types goes with a collation
//! routine_users    what of tables and domains goes with a routine
//! extension_users  what of tables and types goes with an extension
//! ```

mod nesting;
mod stored_rows;
mod dependents;
mod sequences;
pub mod texts;
pub mod literals;
mod followers;
mod attributes;
mod domain;
mod typed_table;
mod composite;
mod range_type;
mod follow;
mod collation_users;
mod routine_users;
mod extension_users;

pub use attributes::Attribute;
pub use collation_users::release_collation;
pub use dependents::release;
pub use extension_users::release_extension;
pub use follow::follow;
pub use range_type::{refuse_lone_multiranges, with_partners};
pub use routine_users::release_routines;
pub use sequences::{release_sequence, rename_sequences};
pub use stored_rows::has_rows;
pub use typed_table::{check_actions, type_of_table};

use super::{enums, schema};
use crate::editor::Editor;
use catalog::descriptor::TypeDefinition;
use catalog::{DescriptorKind, EnumDescriptor, Feature};
use datum::{TypeId, TypeKind};
use planner::parse::ddl::{ObjectName, TEMPORARY_SCHEMA};
use planner::parse::type_statements::TypeStatement;
use tables::error::SqlResult;

/// Returns the command's tag.
pub async fn execute(edit: &mut Editor<'_>, statement: &TypeStatement) -> SqlResult<&'static str> {
    edit.snapshot().cluster_version.require(Feature::CompositeTypes)?;
    match statement {
        TypeStatement::CreateDomain { name, value, checks } => {
            domain::create(edit, name, value, checks).await.map(|()| "CREATE DOMAIN")
        }
        TypeStatement::AlterDomain { name, action } => {
            domain::alter(edit, name, action).await.map(|()| "ALTER DOMAIN")
        }
        TypeStatement::DropDomain { names, if_exists, cascade } => {
            for name in names.iter().filter(|name| enums::exists(edit, name)) {
                domain::named(edit, name, &format!("\"{name}\""))?;
            }
            enums::drop_all(edit, names, *if_exists, *cascade).await.map(|()| "DROP DOMAIN")
        }
        TypeStatement::CreateComposite { name, attributes } => {
            composite::create(edit, name, attributes).await.map(|()| "CREATE TYPE")
        }
        TypeStatement::CreateRange(statement) => {
            range_type::create(edit, statement).await.map(|()| "CREATE TYPE")
        }
        TypeStatement::AlterComposite { name, actions } => {
            composite::alter(edit, name, actions).await.map(|()| "ALTER TYPE")
        }
        TypeStatement::SetTableType { table, if_exists, ty } => {
            typed_table::set(edit, table, *if_exists, ty.as_ref()).await.map(|()| "ALTER TABLE")
        }
    }
}

/// The schema of a new type. The session's temporary one is made if need be.
pub async fn schema_for(edit: &mut Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    if name.schema.as_deref() == Some(TEMPORARY_SCHEMA) && edit.catalog.temporary_schema.is_some() {
        schema::create_temporary(edit).await?;
    }
    Ok(edit.catalog.creation_schema(name)?.0)
}

/// Writes a new type of the session's role.
///
/// # Errors
/// 42710: the name is taken.
pub async fn create(
    edit: &mut Editor<'_>,
    name: &ObjectName,
    kind: TypeKind,
    definition: TypeDefinition,
) -> SqlResult<u32> {
    let (schema_id, database_id) = (schema_for(edit, name).await?, edit.session.database_id);
    enums::check_free(edit, database_id, schema_id, &name.name)?;
    let ty = EnumDescriptor {
        name: name.name.clone(),
        database_id,
        schema_id,
        owner: edit.session.role_id,
        definition: Some(definition),
        ..Default::default()
    };
    let id = edit.new_type_id(kind).await?;
    edit.put(id, DescriptorKind::Enum(ty)).await.map(|()| id)
}

/// The name of a type in messages.
fn shown(edit: &Editor<'_>, ty: TypeId) -> String {
    edit.catalog.name_types(&ty.to_string()).into_owned()
}
