//! The stored texts that are written anew when the attributes of a composite type change.

use super::texts::{self, Part};
use crate::ddl::{enums, views};
use crate::editor::{Editor, rewrite_must_rest};
use catalog::{EnumDescriptor, TableDescriptor};
use datum::TypeId;
use planner::bind::kept_rows::NewAttributes;
use planner::{CatalogView, TableRef};
use std::collections::BTreeSet;
use tables::SessionCatalog;
use tables::error::SqlResult;

/// What follows a change of attributes, with its new text.
pub struct Followers {
    domains: Vec<(u32, EnumDescriptor)>,
    relations: Vec<(u32, TableDescriptor)>,
}

/// The tables and views whose texts may meet values of a type.
pub fn users_of(edit: &Editor<'_>, ty: TypeId) -> Vec<TableRef> {
    let mut ids = BTreeSet::new();
    for (id, user) in edit.snapshot().tables_using_enum(ty.0) {
        ids.insert(id);
        ids.extend(views::views_of(edit, id).iter().map(|view| view.id));
        ids.extend(user.used_by_row_policies.iter().copied());
    }
    ids.into_iter().filter_map(|id| edit.snapshot().table(id)).collect()
}

impl Followers {
    /// The texts that spell out rows of a type, with the attributes that it has gained and lost since the catalog `before`.
    ///
    /// The keys of indexes and partitions stay as they are, because stored entries were computed from them.
    pub fn of_rows(edit: &Editor<'_>, before: &SessionCatalog, ty: TypeId) -> SqlResult<Followers> {
        let [old, new] = [before, &edit.catalog].map(|catalog| catalog.enums().composite(ty).ok());
        let Some((old, new)) = old.zip(new).filter(|(old, new)| old.numbers != new.numbers) else {
            return Ok(Followers { domains: Vec::new(), relations: Vec::new() });
        };

        let change = NewAttributes { ty, before, old: &old.numbers, new: &new.numbers };
        Followers::changed_by(edit, ty, &mut |sql, place| {
            if place.holds_query() || !matches!(place.part, Part::Index(_) | Part::Whole) {
                *sql = change.applied_to(sql, place.site);
            }
            Ok(())
        })
    }

    pub fn changed_by(edit: &Editor<'_>, ty: TypeId, change: texts::Visit<'_>) -> SqlResult<Followers> {
        let mut followers = Followers { domains: Vec::new(), relations: Vec::new() };
        for (id, old) in edit.snapshot().enum_descriptors(edit.session.database_id) {
            let mut domain = (**old).clone();
            texts::of_domain(&mut domain, change)?;
            followers.domains.extend((domain != **old).then_some((id, domain)));
        }
        for relation in users_of(edit, ty) {
            let mut table = (*relation.descriptor).clone();
            texts::of_table(edit.snapshot(), &mut table, change)?;
            followers.relations.extend((table != *relation.descriptor).then_some((relation.id, table)));
        }
        Ok(followers)
    }

    /// Writes them. The tables come first, because a domain writes its tables anew.
    pub async fn put(self, edit: &mut Editor<'_>) -> SqlResult<()> {
        for (id, table) in self.relations {
            rewrite_must_rest(&table)?;
            edit.put_table(id, table).await?;
        }
        for (id, domain) in self.domains {
            edit.cascade_to(id);
            enums::put(edit, id, domain).await?;
        }
        Ok(())
    }
}
