//! The system column `ctid`, which names one version of a row. Rows have no place in a heap, so it is computed from their key and
//! their stamp (`super::xmin`, `datum::functions::ctid`). `rules::look_up_ctids` finds the row by that key.

use super::same::same;
use super::scope::{ScopeColumn, ScopeTable};
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::partitions::{CTID_ID, REGION_TAG_ID, TABLEOID_ID, below, holders};
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::descriptor::privilege;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::ctid::{OF_KEY, OF_VERSION};
use datum::{Datum, TypeId};

pub const CTID: &str = "ctid";

/// The key of which an expression is the `ctid`.
pub fn key_of_ctid(expr: &Scalar) -> Option<&[Scalar]> {
    match expr {
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &OF_KEY) => Some(args.as_slice()),
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &OF_VERSION) => key_of_ctid(&args[0]),
        // The form of `with_region_tag`. The key is the part that both branches share.
        Scalar::Case { whens, otherwise, .. } => {
            let ([(_, untagged)], Some([shared @ .., _])) = (&whens[..], key_of_ctid(otherwise)) else {
                return None;
            };
            let is_shared = |key: &&[Scalar]| {
                key.len() == shared.len() && key.iter().zip(shared).all(|(a, b)| same(a, b))
            };
            key_of_ctid(untagged).filter(is_shared)
        }
        _ => None,
    }
}

/// The columns that an expression reads as the `ctid` of a row, without its stamp.
pub(super) fn columns_of_ctid(expr: &Scalar) -> Option<&[Scalar]> {
    key_of_ctid(expr).or_else(|| match expr {
        Scalar::Call { function, args, .. } if std::ptr::eq(*function, &OF_VERSION) => args.get(..1),
        _ => None,
    })
}

fn of_key(args: Vec<Scalar>) -> Scalar {
    Scalar::Call { function: &OF_KEY, args, spread: false, ty: TypeId::TID.plain() }
}

/// The region column of a partition whose row ids may repeat between regions: release 0.8 made row ids of a dropped regional key.
pub fn tagged_region_column(table: &TableDescriptor) -> Option<u32> {
    let is_tagged =
        table.has_hidden_primary() && table.is_in_partition_tree() && !table.primary.partitions.is_empty();
    is_tagged.then_some(table.primary.region_column_id)
}

/// Encodes a region as a `tid`, so that the regions of all partitions have one type in their parent.
pub fn region_tag(region: Scalar) -> Scalar {
    of_key(vec![region])
}

/// The `ctid` of a key and a region tag. The tag is NULL in partitions that are not regional.
fn with_region_tag(key: Vec<Scalar>, tag: Scalar) -> Scalar {
    let tagged = Box::new(of_key(key.iter().chain([&tag]).cloned().collect()));
    Scalar::Case {
        whens: vec![(Scalar::is_absent(tag, false), of_key(key))],
        otherwise: tagged,
        ty: TypeId::TID.plain(),
    }
}

/// The columns of the primary index in its order, and the region if a key may come once in each. The hidden key of SHARD BY
/// follows from the others. A column that may be NULL only spreads rows whose ids are unique without it.
fn key_column_ids(table: &TableDescriptor) -> Vec<u32> {
    // A parent sees no other hidden column of its partitions, and must give their rows the same `ctid` as they do.
    if table.has_hidden_primary() && table.is_in_partition_tree() {
        return table.row_id().into_iter().collect();
    }

    let primary = &table.primary;
    let mut ids: Vec<u32> = primary.key_columns().map(|key| key.column_id).collect();
    if primary.may_repeat_keys && !primary.partitions.is_empty() && !ids.contains(&primary.region_column_id) {
        ids.push(primary.region_column_id);
    }

    let is_declared = |id: u32| primary.columns.iter().any(|key| key.column_id == id);
    let is_given = |id: u32| id != primary.policy_column_id() && table.column(id).is_some_and(|c| c.not_null);
    ids.retain(|id| is_declared(*id) || is_given(*id));
    ids
}

/// The columns whose `ctid` identifies a row of this table for a cursor. In a partition, they are those that its parents see too.
pub fn identity_column_ids(table: &TableDescriptor) -> Vec<u32> {
    let mut ids = key_column_ids(table);
    if table.is_in_partition_tree() && !table.has_hidden_primary() {
        ids.retain(|id| table.column(*id).is_some_and(|column| !column.hidden));
    }
    ids
}

/// The `ctid` of a row of a table that is no partition, without its stamp. `value` gives the row's columns.
pub fn of_row(table: &TableDescriptor, value: impl FnMut(&ColumnDescriptor) -> Scalar) -> Scalar {
    of_key(key_column_ids(table).into_iter().filter_map(|id| table.column(id)).map(value).collect())
}

/// The column in which the rows of a parent and its children carry their `ctid`.
pub(super) fn carried_ctid(table: &ScopeTable) -> Option<&ScopeColumn> {
    table.columns.iter().find(|c| c.column.source == Some((table.oid, CTID_ID)))
}

/// The same columns in terms that partitions share. `None` stands for the row id.
fn key_column_names(table: &TableDescriptor) -> Vec<Option<&str>> {
    let name =
        |id: u32| table.column(id).filter(|_| Some(id) != table.row_id()).map(|column| column.name.as_str());
    key_column_ids(table).into_iter().map(name).collect()
}

impl Binder<'_> {
    /// The table in scope whose system column of type `ty` a bare name means. `None`: it means an ordinary column, or nothing.
    pub(super) fn owner_of_system_column(
        &self,
        name: &str,
        ty: TypeId,
        at: usize,
    ) -> Result<Option<ScopeTable>> {
        let scopes = || self.scopes.iter().rev().filter(|scope| !scope.blocked);
        let is_named = |column: &ScopeColumn| &*column.column.name == name;

        // Unlike PostgreSQL's, a table may have a column of its own with this name. Statements about it keep their meaning.
        let has_own =
            |table: &ScopeTable| table.columns.iter().any(is_named) && self.stored_table(table).is_some();
        let has_other_type = |column: &ScopeColumn| is_named(column) && column.column.ty.id != ty;
        if scopes().any(|scope| scope.tables.iter().any(has_own) || scope.columns.iter().any(has_other_type))
        {
            return Ok(None);
        }

        for scope in scopes() {
            let has_system_column = |table: &&ScopeTable| {
                !table.columns.iter().any(is_named) && self.keyed_table(table).is_some()
            };
            let owners: Vec<&ScopeTable> = scope.tables.iter().filter(has_system_column).collect();
            match (&owners[..], scope.columns.iter().any(is_named)) {
                ([], false) => {}
                ([], true) => break,
                ([only], false) => return Ok(Some((*only).clone())),
                _ => return error(PlanErrorKind::AmbiguousColumn(name.into()), at),
            }
        }
        Ok(None)
    }

    /// The `ctid` of a table in scope; `None` if it has none. It shows the key, so it takes the right to read that.
    pub(super) fn ctid(&mut self, table: &ScopeTable, at: usize) -> Result<Option<Scalar>> {
        let Some(stored) = self.keyed_table(table) else { return Ok(None) };
        let row = self.ctid_of_row(table, &stored, at)?;
        let stamp = self.stamp(table, &stored).unwrap_or(Scalar::null(TypeId::INT8));
        let (args, ty) = (vec![row, stamp], TypeId::TID.plain());
        Ok(Some(Scalar::Call { function: &OF_VERSION, args, spread: false, ty }))
    }

    /// The part of `ctid` that all versions of a row share.
    fn ctid_of_row(&mut self, table: &ScopeTable, stored: &TableRef, at: usize) -> Result<Scalar> {
        if let Some(carried) = carried_ctid(table) {
            self.need_keys_below(stored);
            return Ok(carried.scalar());
        }

        let descriptor = &*stored.descriptor;
        self.require_same_key_below(stored).map_err(|error| error.at(at))?;
        let mut ids = key_column_ids(descriptor);

        // Row ids that were made from a dropped primary key can repeat in other partitions.
        let mut own_oid = None;
        if descriptor.has_hidden_primary() && descriptor.is_partitioned() {
            ids.push(TABLEOID_ID);
        } else if descriptor.has_hidden_primary() && descriptor.is_in_partition_tree() {
            own_oid = Some(Scalar::constant(Datum::Oid(stored.id), TypeId::OID));
        }

        let tag_id = if descriptor.is_partitioned() {
            let is_tagged = |partition: &TableRef| tagged_region_column(&partition.descriptor).is_some();
            below(stored, self.view).iter().any(is_tagged).then_some(REGION_TAG_ID)
        } else {
            tagged_region_column(descriptor)
        };

        let mut args = Vec::with_capacity(ids.len() + 1);
        for id in ids.into_iter().chain(tag_id) {
            let column = table.columns.iter().find(|c| c.column.source == Some((table.oid, id)));
            let changing =
                || PlanError::not_supported("\"ctid\" of a table whose key is being changed").at(at);
            let column = column.ok_or_else(changing)?;
            // A view must not keep a table from losing a hidden column.
            if column.hidden {
                self.need_to_read(column);
            } else {
                self.note_named(column);
            }
            args.push(column.scalar());
        }
        let tag = tag_id.and_then(|_| args.pop());
        args.extend(own_oid);
        Ok(match tag {
            Some(tag) if descriptor.is_partitioned() => with_region_tag(args, tag),
            Some(region) => with_region_tag(args, region_tag(region)),
            None => of_key(args),
        })
    }

    /// The visible columns of a table that a stored query reads by its `ctid`. The table may have got that key after the query.
    pub(super) fn read_by_ctid(&self, sql: &str, table: &TableDescriptor) -> Vec<u32> {
        if table.is_plain_view()
            || table.column_by_name(CTID).is_some()
            || !crate::parse::stored::reads_ctid(sql)
        {
            return Vec::new();
        }
        key_column_ids(table)
            .into_iter()
            .chain(tagged_region_column(table))
            .filter(|id| table.column(*id).is_some_and(|c| !c.hidden))
            .collect()
    }

    /// The table behind a name in scope, if its rows there are stored ones.
    pub(super) fn keyed_table(&self, table: &ScopeTable) -> Option<TableRef> {
        self.stored_table(table).filter(|_| !self.is_stored && &*table.alias != "excluded")
    }

    /// The right to read a parent does not cover the key columns that only a child has.
    fn need_keys_below(&mut self, parent: &TableRef) {
        for holder in holders(parent, self.view) {
            let own = &*holder.descriptor;
            for key in
                key_column_ids(own).into_iter().filter_map(|id| own.column(id)).filter(|key| !key.hidden)
            {
                let (table, id) = parent
                    .descriptor
                    .shared_column(key)
                    .map_or((&holder, key.id), |above| (parent, above.id));
                self.need_columns(self.views.role(), table, privilege::SELECT, [id]);
            }
        }
    }

    /// Otherwise the parent's columns would not tell the rows of a partition apart, or give them a second `ctid`.
    pub(super) fn require_same_key_below(&mut self, parent: &TableRef) -> Result<()> {
        let key = key_column_names(&parent.descriptor);
        for partition in below(parent, self.view) {
            self.uses(partition.id, partition.version);
            if key_column_names(&partition.descriptor) != key {
                let what = "\"ctid\" of a partitioned table whose partitions have keys of their own";
                let hint = format!("Name partition \"{}\" itself.", partition.descriptor.name);
                return Err(PlanError::not_supported(what).with_hint(hint));
            }
        }
        Ok(())
    }
}
