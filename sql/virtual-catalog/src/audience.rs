//! Who sees the rows of a computed table. `tables.txt` names the audience of each, and every scan passes through here.

use super::RangeRow;
use super::definition::{Audience, Definition, Rows};
use catalog::PolicyModuleDescriptor;
use catalog::rights::{Denied, Need, Object, predefined};
use datum::Datum;
use std::collections::HashSet;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};
use tables::residency::may_confine;

/// Whether a role may read the table at all.
///
/// # Errors
/// 42501.
pub fn may_read(catalog: &SessionCatalog, role: u32, definition: &Definition) -> SqlResult<()> {
    let meets = |need: Need<'_>| catalog.snapshot.may(role, need).is_ok();
    let reads_all = || meets(Need::Inherit(predefined::READ_ALL_DATA));
    let denied = || {
        let kind = if definition.kind == b'v' { "view" } else { "table" };
        SqlError::from(Denied::NoPrivilege { kind: kind.into(), name: definition.table.name.to_string() })
    };

    match definition.audience {
        Audience::All | Audience::Database | Audience::Owner => Ok(()),
        Audience::Monitor if is_monitor(catalog, role) => Ok(()),
        Audience::Monitor => {
            Err(denied().with_hint("The database's owner and members of pg_monitor may read it."))
        }
        Audience::Superuser if reads_all() => Ok(()),
        Audience::Administrator if meets(Need::Superuser) => Ok(()),
        Audience::Superuser | Audience::Administrator => Err(denied()),
    }
}

/// Whether a role is of [`Audience::Monitor`].
pub fn is_monitor(catalog: &SessionCatalog, role: u32) -> bool {
    let meets = |need: Need<'_>| catalog.snapshot.may(role, need).is_ok();
    catalog.snapshot.guarded(catalog.database_id).is_some_and(|d| meets(Need::Inspect(d)))
        || meets(Need::Inherit(predefined::READ_ALL_DATA))
}

/// The rows that the current role sees. It sees none whose database or owner is unknown.
pub fn visible(catalog: &SessionCatalog, definition: &Definition, made: Rows<'_>) -> Vec<Vec<Datum>> {
    let mut rows = made.rows;
    match definition.audience {
        Audience::All | Audience::Monitor | Audience::Superuser | Audience::Administrator => {}
        Audience::Database => {
            let seen = catalog.snapshot.databases().filter(|(id, _)| sees_into(catalog, *id));
            let seen: HashSet<&str> = seen.map(|(_, database)| database.name.as_str()).collect();
            let column = definition
                .table
                .columns
                .iter()
                .position(|(name, _)| matches!(&**name, "database" | "database_name"));
            rows.retain(|row| column.and_then(|at| row[at].as_str()).is_some_and(|name| seen.contains(name)));
        }
        Audience::Owner => {
            let mut owners = made.owners.into_iter();
            rows.retain(|_| owners.next().is_some_and(|owner| catalog.may(Need::Observe(owner)).is_ok()));
        }
    }
    rows
}

pub fn sees_into(catalog: &SessionCatalog, database: u32) -> bool {
    database == catalog.database_id
        || catalog.snapshot.guarded(database).is_some_and(|d| catalog.may(Need::Inspect(d)).is_ok())
}

/// Whether the session may be shown the values of a database's tenants. The check on copies goes by the rules of the session's database
/// alone, so it could not keep those of another in their region.
pub fn sees_tenants_of(catalog: &SessionCatalog, database: u32) -> bool {
    database == catalog.database_id || !may_confine(&catalog.snapshot, database)
}

/// The ranges of the system, and of the databases that the current role sees into.
pub fn ranges(catalog: &SessionCatalog, mut ranges: Vec<RangeRow>) -> Vec<RangeRow> {
    let sees = sees_domicile(catalog);
    ranges.retain(|range| kv::key::domicile_of(&range.span.start).ok().is_none_or(&sees));
    ranges
}

/// Says whether the current role sees the ranges of a domicile.
pub fn sees_domicile(catalog: &SessionCatalog) -> impl Fn(kv::DomicileId) -> bool + use<> {
    let seen: Option<HashSet<kv::DomicileId>> = catalog.may(Need::Monitor).is_err().then(|| {
        let seen = catalog.snapshot.databases().filter(|(id, _)| sees_into(catalog, *id));
        seen.flat_map(|(_, d)| d.domiciles()).chain([kv::DomicileId::SYSTEM]).collect()
    });
    move |id| seen.as_ref().is_none_or(|seen| seen.contains(&id))
}

/// The settings of a policy module hold values of rows, such as the names of tenants.
pub fn sees_settings(catalog: &SessionCatalog, module: &PolicyModuleDescriptor) -> bool {
    let own = Need::Own(Object::owned("policy module", &module.name, module.owner));
    let own_database = catalog.snapshot.guarded(module.database_id).map(Need::Own);
    let mut enough = [own, Need::Inherit(predefined::READ_ALL_DATA)].into_iter().chain(own_database);
    enough.any(|need| catalog.may(need).is_ok())
}
