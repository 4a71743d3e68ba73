//! Access lists: one entry for each pair of grantee and grantor, on the whole object or on one column of a table.
//!
//! Every privilege in a list goes back to the owner along a chain of grant options. What a superuser or a member of the owner
//! grants counts as granted by the owner. The owner's own privileges are implied: only those that it has revoked are stored.

use super::{Denied, Held, Need, Object, PUBLIC, Roles, inherited, may};
use crate::descriptor::Grant;
use std::cmp::Reverse;
use std::collections::HashMap;

/// The grants on one object, in the order in which they were made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acl {
    owner: u32,
    withheld: u32,
    grants: Vec<Grant>,
    /// It may equal the list of a new object, but has been changed. The catalog then shows it, and not NULL. An empty entry of the
    /// owner stores this, which earlier releases skip.
    is_explicit: bool,
}

/// What DROP or REVOKE does about that which depends on what it takes away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dependents {
    Restrict,
    Cascade,
}

impl Dependents {
    /// By whether the statement says CASCADE.
    pub fn of(cascade: bool) -> Dependents {
        if cascade { Dependents::Cascade } else { Dependents::Restrict }
    }
}

/// Why a list cannot be changed as asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    #[error("grant options can only be granted to roles")]
    OptionToPublic,
    #[error("grant options cannot be granted back to your own grantor")]
    CircularOption,
    #[error("dependent privileges exist")]
    DependentPrivileges,
}

impl Acl {
    /// Reads an object's list. Release 0.1 recorded whoever ran GRANT as the grantor: what has no chain of grant options behind
    /// it counts as granted by the owner, so that it stays in force and the owner can revoke it.
    pub fn of(object: Object<'_>) -> Acl {
        let owner = object.owner;
        let by_true_grantor = with_backing(owner, object.grants).flat_map(|(grant, backed)| {
            [only(grant, backed), Grant { grantor: owner, ..only(grant, !backed) }]
        });
        let is_explicit =
            object.grants.contains(&Grant { grantee: owner, grantor: owner, ..Grant::default() });
        Acl { is_explicit, ..Acl::merged(owner, object.withheld(), by_true_grantor) }
    }

    /// The list of a new object; for a database it includes what PUBLIC may do.
    pub fn initial(owner: u32, for_public: u32) -> Acl {
        Acl::merged(
            owner,
            0,
            [Grant { grantee: PUBLIC, grantor: owner, privileges: for_public, ..Grant::default() }],
        )
    }

    fn merged(owner: u32, mut withheld: u32, entries: impl IntoIterator<Item = Grant>) -> Acl {
        let mut grants: Vec<Grant> = Vec::new();
        let mut places = HashMap::new();
        for entry in entries {
            let key = (entry.grantee, entry.grantor, entry.column_id);
            if key == (owner, owner, 0) {
                withheld &= !entry.privileges;
                continue;
            }
            if entry.privileges == 0 {
                continue;
            }

            let at = *places.entry(key).or_insert_with(|| {
                grants.push(only(&entry, 0));
                grants.len() - 1
            });
            grants[at].privileges |= entry.privileges;
            if entry.grantee != PUBLIC {
                grants[at].grant_options |= entry.grant_options;
            }
        }
        Acl { owner, withheld, grants, is_explicit: false }
    }

    /// The owner and the entries, as a descriptor stores them.
    pub fn into_parts(self) -> (u32, Vec<Grant>) {
        let Acl { owner, withheld, mut grants, is_explicit } = self;
        if withheld != 0 || is_explicit {
            grants.push(Grant { grantee: owner, grantor: owner, withheld, ..Grant::default() });
        }
        (owner, grants)
    }

    /// The entries on the whole object as PostgreSQL lists them, the owner's first. `all`: the privileges that exist for the kind of object.
    pub fn into_listed(self, all: u32) -> Vec<Grant> {
        let Acl { owner, withheld, mut grants, .. } = self;
        grants.retain(|grant| grant.column_id == 0);
        let privileges = all & !withheld;
        if privileges != 0 {
            grants.insert(0, Grant { grantee: owner, grantor: owner, privileges, ..Grant::default() });
        }
        grants
    }

    /// The entries that name one of the roles itself, on the whole object or on a column.
    pub fn granted_to(&self, roles: &[u32]) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(|grant| roles.contains(&grant.grantee))
    }

    /// The entries on single columns.
    pub fn on_columns(&self) -> impl Iterator<Item = &Grant> {
        self.grants.iter().filter(|grant| grant.column_id != 0)
    }

    /// The list without the entries on the columns that `is_gone` picks.
    pub fn without_columns(mut self, is_gone: impl Fn(u32) -> bool) -> Acl {
        self.grants.retain(|grant| grant.column_id == 0 || !is_gone(grant.column_id));
        self
    }

    /// The role in whose name `who` grants or revokes `wanted`, and the part of `wanted` for which that role has grant options.
    ///
    /// # Errors
    /// `who` has no privilege at all on the object.
    pub fn grantor(
        roles: &impl Roles,
        who: u32,
        object: Object<'_>,
        wanted: u32,
    ) -> Result<(u32, u32), Denied> {
        if may(roles, who, Need::Own(object)).is_ok() {
            return Ok((object.owner, wanted));
        }
        may(roles, who, Need::Any(object, object.privileges))?;

        let options = options_by_role(object.owner, object.column_id, Acl::of(object).grants.iter());
        let grantable = |role: u32| (role, options.get(&role).map_or(0, |held| held & wanted));
        let candidates = inherited(roles, who).into_iter().map(grantable);
        Ok(candidates.min_by_key(|(_, bits)| Reverse(bits.count_ones())).unwrap_or((who, 0)))
    }

    /// Adds to what `grantee` holds from `grantor`, a role that [`Acl::grantor`] chose. Column 0 is the whole object.
    ///
    /// # Errors
    /// `OptionToPublic`, `CircularOption`.
    pub fn grant(mut self, column_id: u32, grantee: u32, grantor: u32, given: Held) -> Result<Acl, AclError> {
        let Held { privileges, grant_options } = given;
        if grant_options != 0 {
            if grantee == PUBLIC {
                return Err(AclError::OptionToPublic);
            }
            let without_grantee =
                options_by_role(self.owner, column_id, self.grants.iter().filter(|g| g.grantee != grantee));
            if without_grantee.get(&grantor).is_none_or(|held| grant_options & !held != 0) {
                return Err(AclError::CircularOption);
            }
        }

        self.grants.push(Grant { grantee, grantor, privileges, grant_options, withheld: 0, column_id });
        Ok(Acl::merged(self.owner, self.withheld, self.grants))
    }

    /// Takes from what `grantee` holds from `grantor`. What others have granted to it stays.
    ///
    /// # Errors
    /// `DependentPrivileges`.
    pub fn revoke(
        mut self,
        column_id: u32,
        grantee: u32,
        grantor: u32,
        taken: Held,
        dependents: Dependents,
    ) -> Result<Acl, AclError> {
        if (grantee, grantor, column_id) == (self.owner, self.owner, 0) {
            self.withheld |= taken.privileges;
        }
        let is_meant = |g: &&mut Grant| (g.grantee, g.grantor, g.column_id) == (grantee, grantor, column_id);
        if let Some(grant) = self.grants.iter_mut().find(is_meant) {
            *grant = only(grant, !taken.privileges);
            grant.grant_options &= !taken.grant_options;
        }

        let backed = self.backed();
        if dependents == Dependents::Restrict && backed != self.grants {
            return Err(AclError::DependentPrivileges);
        }
        Ok(Acl::merged(self.owner, self.withheld, backed))
    }

    /// Of each entry, the part for which its grantor has grant options.
    fn backed(&self) -> Vec<Grant> {
        with_backing(self.owner, &self.grants).map(|(grant, backed)| only(grant, backed)).collect()
    }

    /// The list without anything that was granted to the role, or passed on by it.
    pub fn without(mut self, role: u32) -> Acl {
        self.grants.retain(|grant| grant.grantee != role);
        Acl::merged(self.owner, self.withheld, self.backed())
    }

    /// The list with all privileges for the owner, which is all that releases before 0.3 know.
    pub fn withholding_nothing(self) -> Acl {
        Acl { withheld: 0, ..self }
    }

    /// The list after OWNER TO: the new owner takes the old one's place in every entry.
    pub fn with_owner(self, owner: u32) -> Acl {
        let replace = |role: u32| if role == self.owner { owner } else { role };
        let entries = self.grants.iter().map(|g| Grant {
            grantee: replace(g.grantee),
            grantor: replace(g.grantor),
            ..*g
        });
        Acl { is_explicit: self.is_explicit, ..Acl::merged(owner, self.withheld, entries) }
    }

    /// The list after a GRANT or a REVOKE on the whole object. The catalog shows it from then on, even if nothing has changed.
    pub fn named(self) -> Acl {
        let old = Acl { is_explicit: true, ..self.clone() };
        self.replacing(&old)
    }

    /// The list as GRANT or REVOKE stores it in the place of `old`.
    pub fn replacing(self, old: &Acl) -> Acl {
        let on_whole = |acl: &Acl| Acl { is_explicit: false, ..acl.clone().without_columns(|_| true) };
        let own = on_whole(&self);
        let may_look_new = own.withheld == 0 && own.grants.iter().all(|grant| grant.grantee == PUBLIC);
        Acl { is_explicit: may_look_new && (old.is_explicit || own != on_whole(old)), ..self }
    }
}

/// The part of an entry that concerns `privileges`.
fn only(grant: &Grant, privileges: u32) -> Grant {
    Grant {
        privileges: grant.privileges & privileges,
        grant_options: grant.grant_options & privileges,
        ..*grant
    }
}

/// Each entry with the grant options that its grantor has for it.
fn with_backing(owner: u32, grants: &[Grant]) -> impl Iterator<Item = (&Grant, u32)> {
    let mut by_column = HashMap::new();
    grants.iter().map(move |grant| {
        let options = by_column
            .entry(grant.column_id)
            .or_insert_with(|| options_by_role(owner, grant.column_id, grants.iter()));
        (grant, options.get(&grant.grantor).copied().unwrap_or(0))
    })
}

/// The grant options that reach each role from the owner. Those on a table hold for each of its columns.
fn options_by_role<'a>(
    owner: u32,
    column_id: u32,
    grants: impl Iterator<Item = &'a Grant>,
) -> HashMap<u32, u32> {
    let mut given_by: HashMap<u32, Vec<&Grant>> = HashMap::new();
    for grant in grants.filter(|grant| grant.grant_options != 0 && [0, column_id].contains(&grant.column_id))
    {
        given_by.entry(grant.grantor).or_default().push(grant);
    }

    // A role is visited again only when it has gained an option, so at most once for each privilege.
    let mut options = HashMap::from([(owner, u32::MAX)]);
    let mut pending = vec![(owner, u32::MAX)];
    while let Some((grantor, available)) = pending.pop() {
        for grant in given_by.get(&grantor).into_iter().flatten() {
            let held = options.entry(grant.grantee).or_default();
            let gained = grant.grant_options & available & !*held;
            if gained != 0 {
                *held |= gained;
                pending.push((grant.grantee, gained));
            }
        }
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptor::privilege::{DELETE, SELECT};

    #[test]
    fn a_stored_grant_without_a_chain_of_options_is_the_owners() {
        let (owner, superuser, ann, bob) = (1, 2, 3, 4);
        let grant = |grantee, grantor, privileges, grant_options| Grant {
            grantee,
            grantor,
            privileges,
            grant_options,
            ..Grant::default()
        };
        let stored = [
            grant(ann, owner, SELECT, SELECT),
            grant(bob, ann, SELECT | DELETE, 0),
            grant(PUBLIC, superuser, SELECT, SELECT),
        ];

        let acl = Acl::of(Object { grants: &stored, ..Object::owned("table", "t", owner) });

        let expected = [
            grant(ann, owner, SELECT, SELECT),
            grant(bob, ann, SELECT, 0),
            grant(bob, owner, DELETE, 0),
            grant(PUBLIC, owner, SELECT, 0),
        ];
        assert_eq!(acl.grants, expected);
    }
}
