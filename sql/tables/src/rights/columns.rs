//! Privileges on columns, and which stored values a role may be shown outside of a query's result.

use crate::SessionCatalog;
use crate::error::SqlResult;
use crate::snapshot::CatalogSnapshot;
use catalog::TableDescriptor;
use catalog::descriptor::privilege::SELECT;
use catalog::rights::{Need, Object, rows};
use planner::plan::{Access, AccessObject};

impl SessionCatalog {
    /// Requires a privilege on a table, or else on each of these columns.
    ///
    /// # Errors
    /// 42501.
    pub fn need_on_columns(&self, id: u32, privilege: u32, column_ids: &[u32]) -> SqlResult<()> {
        let Some(table) = self.snapshot.guarded(id) else { return self.need(id, privilege) };
        Ok(column_ids.iter().try_for_each(|id| self.may(Need::All(table.column(*id), privilege)))?)
    }

    /// Requires what the binder has noted.
    pub(crate) fn need_access(&self, access: &Access) -> SqlResult<()> {
        let role = access.role.unwrap_or(self.user_id);
        let id = match access.object {
            AccessObject::Table(id) | AccessObject::Sequence(id) | AccessObject::Routine(id) => id,
            AccessObject::ExtensionFunction(oid) => return self.need_extension_function(role, oid),
        };
        self.check_superseded_view(id)?;
        let listed = access.columns.iter().fold(0, |all, (privilege, _)| all | privilege);
        self.need_as(role, id, access.privileges & !listed)?;

        for &(privilege, column_id) in &access.columns {
            if let Some(table) = self.snapshot.guarded(id) {
                self.snapshot.may(role, Need::All(table.column(column_id), privilege))?;
            }
        }
        self.need_past_access(access, id)
    }
}

impl CatalogSnapshot {
    /// Whether a role may see the values of a column in all rows. Column 0 stands for all columns.
    pub fn shows_values(&self, who: u32, table: &TableDescriptor, column_id: u32) -> bool {
        self.may(who, Need::All(Object::table(table).column(column_id), SELECT)).is_ok()
            && !rows::is_bound(self, who, table)
    }
}
