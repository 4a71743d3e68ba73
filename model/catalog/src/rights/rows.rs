//! Whom the row-level security of a table binds, and by which of its policies.

use super::{Need, Object, PUBLIC, Roles, inherited, may};
use crate::descriptor::TableDescriptor;
use crate::row_security::RowPolicy;

impl TableDescriptor {
    /// Whether row-level security is enabled.
    pub fn secures_rows(&self) -> bool {
        self.row_security.as_ref().is_some_and(|security| security.is_enabled)
    }

    /// Whether FORCE ROW LEVEL SECURITY is set.
    pub fn forces_row_security(&self) -> bool {
        self.row_security.as_ref().is_some_and(|security| security.is_forced)
    }

    pub fn row_policies(&self) -> &[RowPolicy] {
        self.row_security.as_ref().map_or(&[], |security| &security.policies)
    }
}

/// Whether row-security policies decide which rows of the table the role reads and writes.
pub fn is_bound(roles: &impl Roles, who: u32, table: &TableDescriptor) -> bool {
    table.secures_rows()
        && may(roles, who, Need::BypassRowSecurity).is_err()
        && (table.forces_row_security() || may(roles, who, Need::Own(Object::table(table))).is_err())
}

/// The OIDs of the table's policies that apply to the role.
pub fn policies_for(roles: &impl Roles, who: u32, table: &TableDescriptor) -> Vec<u32> {
    let own = inherited(roles, who);
    let applies = |policy: &&RowPolicy| policy.roles.iter().any(|role| *role == PUBLIC || own.contains(role));
    table.row_policies().iter().filter(applies).map(|policy| policy.oid).collect()
}
