//! Finds the keys of tenants in the tables of their groups. A table that is being rewritten has them in both of its shapes.

use super::record::{Tenant, Tenants};
use crate::cuts::Member;
use catalog::group::Group;
use catalog::row::IndexCodec;
use catalog::{Descriptor, TableDescriptor};
use kv::wishes::TenantWish;
use kv::{DomicileId, Key, key};
use std::collections::{BTreeMap, BTreeSet};
use tables::SqlResult;

/// Disjoint spans by their starts, each with its end and its mark.
pub type Marks = BTreeMap<Key, (Key, TenantWish)>;

/// A primary index whose first column, and no other, is shared.
struct Shape {
    table_id: u32,
    column_id: u32,
    table: TableDescriptor,
    codec: IndexCodec,
    prefix: Vec<u8>,
}

/// The groups that have a part in one domicile.
pub struct Groups {
    members: BTreeMap<Group, Vec<Shape>>,
    /// By table, with its shared column. The group of its present shape comes first.
    of_tables: BTreeMap<u32, Vec<(u32, Group)>>,
}

impl Groups {
    pub fn new(descriptors: &[Descriptor], domicile: DomicileId) -> SqlResult<Groups> {
        let mut groups = Groups { members: BTreeMap::new(), of_tables: BTreeMap::new() };
        for (table_id, table) in descriptors.iter().filter_map(|stored| Some((stored.id, stored.table()?))) {
            let present =
                table.primary.together.is_some().then(|| TableDescriptor { rewrite: None, ..table.clone() });
            for table in present.into_iter().chain(table.in_other_shape()) {
                let (Some(group), &[column_id]) = (table.group(), &table.shared_columns()[..]) else {
                    continue;
                };
                if !table.primary.domiciles().contains(&domicile) {
                    continue;
                }

                let codec = IndexCodec::new(table_id, &table, &table.primary)?;
                let prefix = key::index_prefix(domicile, table_id, table.primary.id);
                groups.of_tables.entry(table_id).or_default().push((column_id, group.clone()));
                groups.members.entry(group).or_default().push(Shape {
                    table_id,
                    column_id,
                    table,
                    codec,
                    prefix,
                });
            }
        }
        Ok(groups)
    }

    /// The id of the column that a table shares now.
    pub fn column_of(&self, table_id: u32) -> Option<u32> {
        Some(self.of_tables.get(&table_id)?.first()?.0)
    }

    fn of(&self, tenant: &Tenant) -> BTreeSet<&Group> {
        let mut found = BTreeSet::new();
        for (table_id, column_id) in &tenant.columns {
            let own = self.of_tables.get(table_id).into_iter().flatten();
            found.extend(own.filter(|(shared, _)| shared == column_id).map(|(_, group)| group));
        }
        found
    }

    fn starts(&self, tenant: &Tenant) -> Vec<(&Shape, Key)> {
        let shapes = self.of(tenant).into_iter().filter_map(|group| self.members.get(group)).flatten();
        shapes
            .filter_map(|shape| Some((shape, tenant.value.start_in(&shape.codec, &shape.prefix)?)))
            .collect()
    }

    /// Where the keys of a tenant begin in the present shape of a table; `None`: it is no tenant of that table's group.
    pub fn start_in(&self, tenant: &Tenant, table_id: u32) -> Option<Key> {
        let (_, group) = self.of_tables.get(&table_id)?.first()?;
        let shape = self.members.get(group)?.iter().find(|shape| shape.table_id == table_id)?;
        tenant.value.start_in(&shape.codec, &shape.prefix).filter(|_| self.of(tenant).contains(group))
    }

    /// The marks that are wanted. It also brings the tables in each record up to date, and takes out the records that have none left.
    pub fn marks(&self, tenants: &mut Tenants) -> Marks {
        let mut marks = Marks::new();
        for tenant in tenants.values_mut() {
            let starts = self.starts(tenant);
            tenant.columns = starts.iter().map(|(shape, _)| (shape.table_id, shape.column_id)).collect();
            for (_, start) in starts {
                let end = key::prefix_end(&start);
                marks.entry(start).or_insert_with(|| (end, tenant.wish.clone()));
            }
        }
        tenants.retain(|_, tenant| !tenant.columns.is_empty());
        marks
    }

    /// For `cuts::align`: each group that has a tenant.
    pub fn with_tenants(&self, tenants: &Tenants) -> SqlResult<Vec<Vec<Member>>> {
        let groups: BTreeSet<&Group> = tenants.values().flat_map(|tenant| self.of(tenant)).collect();
        let members = groups.into_iter().filter_map(|group| self.members.get(group));
        members
            .map(|shapes| shapes.iter().map(|shape| Member::new(shape.table_id, &shape.table)).collect())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tenants::record::TenantValue;
    use catalog::together::{Buckets, Role, Together};
    use catalog::{ColumnDescriptor, DescriptorKind, IndexColumn, IndexDescriptor};
    use datum::{Datum, EvalContext, TypeId};

    const HOME: DomicileId = DomicileId(16);

    /// Distributed by the column with this id.
    fn table(column_id: u32, ty: TypeId, group: u32) -> TableDescriptor {
        let column = |id| ColumnDescriptor { id, type_oid: ty.0, ..Default::default() };
        let primary = IndexDescriptor {
            id: 1,
            domicile_id: HOME.0,
            columns: [1, 2].map(|column_id| IndexColumn { column_id, ..Default::default() }).into(),
            shard_column_id: column_id,
            buckets: Some(Buckets { count: 8, columns: 1, ranges: 1 }),
            together: Some(Together {
                role: Role::Distributed as i32,
                columns: 1,
                group,
                ..Default::default()
            }),
            ..Default::default()
        };
        TableDescriptor { columns: vec![column(1), column(2)], primary, ..Default::default() }
    }

    /// The tables that hold tenant 7 after it was isolated in table 100, when that had a key of `int4`.
    fn isolated_in(tables: Vec<TableDescriptor>) -> Vec<u32> {
        let first = table(1, TypeId::INT4, 1);
        let codec = IndexCodec::new(100, &first, &first.primary).unwrap();
        let value =
            TenantValue::new(&codec, &(Datum::text("7"), TypeId::TEXT), &EvalContext::default()).unwrap();
        let mut tenants =
            Tenants::from([(1, Tenant { value, columns: [(100, 1)].into(), ..Default::default() })]);

        let stored =
            |(id, table)| Descriptor { id, kind: Some(DescriptorKind::Table(table)), ..Default::default() };
        let descriptors: Vec<Descriptor> = (100..).zip(tables).map(stored).collect();
        let groups = Groups::new(&descriptors, HOME).unwrap();
        let marks = groups.marks(&mut tenants);
        assert_eq!(tenants.is_empty(), marks.is_empty());

        for shape in
            groups.members.values().flatten().filter(|shape| shape.table_id == 100 && !marks.is_empty())
        {
            let of = |n: i32| {
                if shape.codec.key_columns[0].ty == TypeId::INT4 {
                    Datum::Int4(n)
                } else {
                    Datum::Int8(n.into())
                }
            };
            let is_marked = |n| {
                let key = shape.codec.encode_key(&[of(n), of(0)]).unwrap();
                marks.iter().any(|(start, (end, _))| *start <= key && key < *end)
            };
            assert_eq!([6, 7, 8].map(is_marked), [false, true, false]);
        }
        marks.keys().map(|start| key::split_prefix(start).unwrap().1).collect()
    }

    #[test]
    fn a_tenant_has_keys_in_all_tables_of_its_group_and_in_no_other() {
        let tables = vec![table(1, TypeId::INT4, 1), table(2, TypeId::INT4, 1), table(1, TypeId::INT4, 2)];
        assert_eq!(isolated_in(tables), [100, 101]);
    }

    #[test]
    fn a_tenant_outlasts_a_change_of_type_but_not_one_of_the_column() {
        assert_eq!(isolated_in(vec![table(1, TypeId::INT8, 1)]), [100]);
        assert!(isolated_in(vec![table(2, TypeId::INT4, 1)]).is_empty());
        assert!(isolated_in(vec![TableDescriptor { dropped: true, ..table(1, TypeId::INT4, 1) }]).is_empty());
    }
}
