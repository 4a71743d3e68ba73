//! Puts a selection into its new place: new ids, roles, domiciles and regions.

use super::derived::Derived;
use super::numbers::{Numbers, Sort};
use super::regions;
use super::rows::{self, PartMove};
use super::selection::Selection;
use super::settle::{self, Objects};
use super::values::Values;
use super::walk::{Visitor, walk};
use crate::remarks::listing;
use catalog::reserved::{FIRST_USER_ID, ROOT_ROLE_ID};
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use datum::TypeId;
use datum::catalog_types::OBJECT_IDS_END;
use datum::range_types::RANGE_IDS_END;
use kv::key::INDEX_PREFIX_LEN;
use kv::{Bytes, DomicileId, Key, Span, key};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// Each map leads from the old to the new.
pub struct Target {
    pub name: String,
    /// It is even, and the first of `Selection::ids_needed` ids.
    pub first_id: u32,
    /// At least those of `Selection::role_ids`. Values of type `regrole` follow it too.
    pub roles: BTreeMap<u32, u32>,
    /// All of the database's.
    pub domiciles: BTreeMap<u32, u32>,
    /// Those that get another name.
    pub regions: BTreeMap<String, String>,
}

#[derive(Default)]
pub struct Transplant {
    /// With their new ids, in the order of these.
    pub descriptors: Vec<Descriptor>,
    /// Remarks on how they differ from the originals.
    pub notes: Vec<String>,
    /// `Selection::shared` as it was in the backup, with the ids of the existing database.
    pub(super) shared: Objects,
    pub(super) numbers: Arc<Numbers>,
    /// The indexes whose stored entries are useless, each with the new id of its table.
    rebuilt: BTreeSet<(u32, u32)>,
    database_id: u32,
    /// Of the descriptors.
    new_ids: BTreeMap<u32, u32>,
    /// By the old prefix.
    moves: BTreeMap<Vec<u8>, PartMove>,
}

/// # Errors
/// 54000: the ids are too high for a range type; those of a map of regions; XX000: the target lacks a role or a domicile.
pub fn transplant(selection: &Selection, target: &Target) -> SqlResult<Transplant> {
    check(selection, target)?;
    let (pairs, roles) = (selection.pairs.clone(), target.roles.clone());
    let numbers = Arc::new(Numbers {
        pairs,
        first_id: target.first_id,
        roles,
        ..Numbers::of_counterparts(&selection.counterparts)
    });

    let mut objects = selection.objects.clone();
    objects.extend(selection.shared.clone());
    let notes = Vec::from_iter(regions::rename(&mut objects, selection.database(), &target.regions)?);

    let database_id = numbers.object(selection.database_id);
    let mut done = Transplant { database_id, notes, numbers: numbers.clone(), ..Default::default() };
    let mut stale = Vec::new();
    for (old_id, mut object) in objects {
        let mut renumber =
            Renumber { numbers: &numbers, domiciles: &target.domiciles, unknown_domicile: None };
        walk(&mut object, &mut renumber);
        if let Some(id) = selection.counterparts.get(&old_id) {
            done.shared.insert(*id, object);
            continue;
        }
        if let Some(id) = renumber.unknown_domicile {
            return Err(SqlError::internal(format!(
                "object {old_id} lies in domicile {id}, which is not restored"
            )));
        }

        let id = numbers.object(old_id);
        match (&mut object, settle::table(&selection.objects, old_id)) {
            (DescriptorKind::Database(database), _) => {
                database.name.clone_from(&target.name);
                (database.expires_ns, database.is_excluded_from_backups) = (None, false);
            }
            (DescriptorKind::Table(new), Some(old)) => {
                let values = Arc::new(Values::new(&numbers, old, new));
                values.translate_descriptor(old, new)?;
                if settle::has_rows(old) && !selection.emptied.contains(&old_id) {
                    let derived = selection.recomputes.then(|| Derived::of(old, new));
                    done.add_moves((old_id, old), (id, new), &values, derived.as_ref())?;
                    stale.extend(derived.into_iter().flat_map(|own| own.stale));
                }
            }
            _ => {}
        }
        done.new_ids.insert(old_id, id);
        done.descriptors.push(Descriptor::new(id, object));
    }

    done.notes.extend(listing("columns keep the OIDs of the original", stale));
    let is_distributed = |table: &&TableDescriptor| {
        table.primary.together.is_some_and(|own| own.role() == catalog::together::Role::Distributed)
    };
    let distributed = done.descriptors.iter().filter_map(Descriptor::table).filter(is_distributed);
    done.notes.extend(listing(
        "any isolation and placement of tenants is not restored in",
        distributed.map(|own| &own.name),
    ));
    Ok(done)
}

fn check(selection: &Selection, target: &Target) -> SqlResult<()> {
    if !target.first_id.is_multiple_of(2) || target.first_id < FIRST_USER_ID {
        return Err(SqlError::internal(format!("the ids of a restore cannot begin at {}", target.first_id)));
    }
    if let Some(role) = selection.role_ids().into_iter().find(|id| !target.roles.contains_key(id)) {
        return Err(SqlError::internal(format!("role {role} of the backup has no role to take its place")));
    }

    let has_range_types = selection.objects.keys().any(|id| TypeId(*id).range_type().is_some());
    let ids_end = if has_range_types { RANGE_IDS_END } else { OBJECT_IDS_END };
    if target.first_id.saturating_add(selection.ids_needed()) > ids_end {
        let text =
            format!("the restored objects need ids below {ids_end}, and the cluster has used all of them");
        return Err(
            SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint("Restore into a new cluster.")
        );
    }
    Ok(())
}

impl Transplant {
    fn add_moves(
        &mut self,
        old: rows::Table<'_>,
        new: rows::Table<'_>,
        values: &Arc<Values>,
        derived: Option<&Derived<'_>>,
    ) -> SqlResult<()> {
        let generator = derived.map(|own| own.generator(new.0)).transpose()?.flatten();
        self.moves.extend(rows::moves(old, new, [&old.1.primary, &new.1.primary], values, generator)?);
        for (from, to) in old.1.indexes.iter().zip(&new.1.indexes) {
            self.moves.extend(rows::moves(old, new, [from, to], values, None)?);
            if derived.is_some_and(|own| own.rebuilds(to)) {
                self.rebuilt.insert((new.0, to.id));
            }
        }
        Ok(())
    }

    /// Whether one of `spans` is that of an index which is built from the rows even if the backup has its entries.
    pub fn is_rebuilt(&self, span: &Span) -> bool {
        !self.rebuilt.is_empty()
            && self.secondary_index(span).is_some_and(|index| self.rebuilt.contains(&index))
    }

    pub fn database_id(&self) -> u32 {
        self.database_id
    }

    /// `None`: the object is not restored.
    pub fn new_id(&self, old: u32) -> Option<u32> {
        self.new_ids.get(&old).copied()
    }

    /// The old spans of the indexes that are restored from an old domicile, in order.
    pub fn spans(&self, domicile: DomicileId) -> Vec<Span> {
        let own = self.moves.keys().filter(|prefix| prefix.starts_with(&domicile.0.to_be_bytes()));
        own.map(|prefix| Span::prefix(prefix)).collect()
    }

    /// The restored table with this new id.
    pub fn table(&self, id: u32) -> Option<&TableDescriptor> {
        self.descriptors.iter().find(|own| own.id == id).and_then(Descriptor::table)
    }

    /// The new id of the table and the id of the index, if one of `spans` is that of a secondary index.
    pub fn secondary_index(&self, span: &Span) -> Option<(u32, u32)> {
        let (_, old_id, index_id, _) = key::split_prefix(&span.start).ok()?;
        let table_id = self.new_id(old_id)?;
        let is_secondary = self.table(table_id)?.indexes.iter().any(|index| index.id == index_id);
        is_secondary.then_some((table_id, index_id))
    }

    /// An entry of an old index as it is to be stored. Entries keep their index and their region, but not always their order.
    /// `None`: its index is not restored.
    ///
    /// # Errors
    /// XX001: it does not decode.
    pub fn row(&self, key: &[u8], value: &Bytes) -> SqlResult<Option<(Key, Bytes)>> {
        let part = key.get(..INDEX_PREFIX_LEN).and_then(|prefix| self.moves.get(prefix));
        part.map(|part| part.entry(key, value)).transpose()
    }
}

struct Renumber<'t> {
    numbers: &'t Numbers,
    domiciles: &'t BTreeMap<u32, u32>,
    unknown_domicile: Option<u32>,
}

impl Visitor for Renumber<'_> {
    fn id(&mut self, sort: Sort, id: u32) -> u32 {
        let role = self.numbers.roles.get(&id).copied();
        match sort {
            Sort::Object | Sort::Value => self.numbers.object(id),
            Sort::Group => role.unwrap_or_else(|| self.numbers.object(id)),
            // The id of a role that was gone before the backup may be somebody else's here.
            Sort::Role => role.unwrap_or(if id < FIRST_USER_ID { id } else { ROOT_ROLE_ID }),
            Sort::Domicile if id == 0 => 0,
            Sort::Domicile => {
                let new = self.domiciles.get(&id).copied();
                self.unknown_domicile = self.unknown_domicile.or(new.is_none().then_some(id));
                new.unwrap_or(0)
            }
        }
    }
}
