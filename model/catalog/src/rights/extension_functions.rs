//! The functions of extensions. They have no descriptors, so the database's descriptor lists their grants.
//!
//! The root role owns them, as the bootstrap superuser owns those of a trusted extension in PostgreSQL.

use super::defaults::{self, DefaultsFor};
use super::{Acl, Object, PUBLIC};
use crate::descriptor::privilege::EXECUTE;
use crate::descriptor::{DatabaseDescriptor, Grant, UsageGrants};
use crate::extension::InstalledExtension;
use crate::reserved::ROOT_ROLE_ID;
use datum::extensions;

static FOR_EVERYBODY: [Grant; 1] = [Grant {
    grantee: PUBLIC,
    grantor: ROOT_ROLE_ID,
    privileges: EXECUTE,
    grant_options: 0,
    withheld: 0,
    column_id: 0,
}];

impl<'a> Object<'a> {
    /// The function or aggregate with this OID, if it belongs to an extension that the database has.
    pub fn extension_function(database: &'a DatabaseDescriptor, oid: u32) -> Option<Self> {
        let extension = extensions::of_routine(oid)?;
        let (_, name) = extension.routines().find(|(own, _)| *own == oid)?;
        let list = database.extension(extension.name)?.function_grants.get(&oid);
        let grants = list.map_or(&FOR_EVERYBODY[..], |list| &list.grants[..]);
        Some(Object { privileges: EXECUTE, grants, ..Self::owned("function", name, ROOT_ROLE_ID) })
    }
}

impl InstalledExtension {
    /// Stores the access list of one of its functions, unless that is the initial one.
    pub fn set_function_acl(&mut self, oid: u32, acl: Acl) {
        if acl == Acl::initial(ROOT_ROLE_ID, EXECUTE) {
            self.function_grants.remove(&oid);
        } else {
            self.function_grants.insert(oid, UsageGrants { grants: acl.into_parts().1 });
        }
    }
}

impl Acl {
    /// The list of an extension's new functions under the default privileges of the superuser `creator`.
    pub fn of_new_extension(database: &DatabaseDescriptor, creator: u32, schema_id: u32) -> Acl {
        let grants = defaults::initial_grants(database, DefaultsFor::Functions, creator, schema_id);
        let mut grants = grants.unwrap_or_else(|| FOR_EVERYBODY.to_vec());
        for grant in &mut grants {
            grant.grantor = ROOT_ROLE_ID;
            if grant.grantee == creator {
                grant.grantee = ROOT_ROLE_ID;
            }
        }
        Acl::of(Object {
            privileges: EXECUTE,
            grants: &grants,
            ..Object::owned("function", "", ROOT_ROLE_ID)
        })
    }
}
