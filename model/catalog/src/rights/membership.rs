//! A role's direct memberships, and their options ADMIN, INHERIT and SET.
//!
//! INHERIT is stored only where a grant contradicted the member's attribute. Other memberships follow that attribute when it
//! changes, as in PostgreSQL 15.

use crate::descriptor::RoleDescriptor;

/// The options that GRANT or REVOKE names. `None` leaves an option as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MembershipOptions {
    pub admin: Option<bool>,
    pub inherit: Option<bool>,
    pub set: Option<bool>,
}

impl RoleDescriptor {
    /// The option INHERIT of its membership in `role`.
    pub fn inherits(&self, role: u32) -> bool {
        self.with_inherit.contains(&role) || !(self.no_inherit || self.without_inherit.contains(&role))
    }

    /// The option SET of its membership in `role`.
    pub fn may_set_role(&self, role: u32) -> bool {
        !self.without_set.contains(&role)
    }

    pub fn change_membership(&mut self, role: u32, options: MembershipOptions) {
        if let Some(admin) = options.admin {
            set_listed(&mut self.admin_of, role, admin);
        }
        if let Some(set) = options.set {
            set_listed(&mut self.without_set, role, !set);
        }
        if let Some(inherit) = options.inherit.filter(|inherit| *inherit != self.inherits(role)) {
            set_listed(&mut self.with_inherit, role, inherit && self.no_inherit);
            set_listed(&mut self.without_inherit, role, !inherit && !self.no_inherit);
        }
    }

    /// Gives each membership the role that `new` returns for it, or ends it.
    pub fn map_memberships(&mut self, new: impl Fn(u32) -> Option<u32>) {
        let RoleDescriptor { member_of, admin_of, with_inherit, without_inherit, without_set, .. } = self;
        for list in [member_of, admin_of, with_inherit, without_inherit, without_set] {
            *list = list.iter().copied().filter_map(&new).collect();
        }
    }

    pub fn end_membership(&mut self, role: u32) {
        self.map_memberships(|other| (other != role).then_some(other));
    }

    /// Whether it stores INHERIT or SET for a membership.
    pub(crate) fn has_membership_options(&self) -> bool {
        [&self.with_inherit, &self.without_inherit, &self.without_set].iter().any(|list| !list.is_empty())
    }
}

fn set_listed(list: &mut Vec<u32>, role: u32, is_listed: bool) {
    if !is_listed {
        list.retain(|other| *other != role);
    } else if !list.contains(&role) {
        list.push(role);
    }
}
