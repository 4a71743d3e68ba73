//! Says which tables are cut alike, and on which columns. `together` explains groups.

use crate::descriptor::{IndexDescriptor, TableDescriptor};
use crate::together::Role;

/// Tables with equal values of this are cut alike.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    database_id: u32,
    id: u32,
    /// The number of buckets and of hashed columns.
    buckets: Option<(u32, u32)>,
    /// Type and direction of each column of the shared prefix.
    columns: Vec<(u32, bool)>,
    domiciles: Vec<kv::DomicileId>,
}

impl IndexDescriptor {
    /// The hidden column that SHARD BY fills; 0: none. In an index with buckets, `shard_column_id` is an ordinary column.
    pub fn policy_column_id(&self) -> u32 {
        if self.buckets.is_some() { 0 } else { self.shard_column_id }
    }
}

impl TableDescriptor {
    pub fn role(&self) -> Option<Role> {
        self.primary.together.map(|together| together.role())
    }

    /// The ids of the columns in the shared prefix; empty if the table is in no group.
    pub fn shared_columns(&self) -> Vec<u32> {
        let count = self.primary.together.map_or(0, |together| together.columns);
        self.primary.key_columns().take(count as usize).map(|key| key.column_id).collect()
    }

    /// The column by which `create_distributed_table` has distributed it.
    pub fn distribution_column(&self) -> Option<u32> {
        self.shared_columns().pop().filter(|_| self.role() == Some(Role::Distributed))
    }

    /// A table that gets another locality, or another type in its shared prefix, is in another group until the others follow.
    pub fn group(&self) -> Option<Group> {
        let together = self.primary.together.filter(|together| together.columns > 0 && !self.dropped)?;
        let shared = self.primary.key_columns().take(together.columns as usize);
        let columns = shared.map(|key| Some((self.column(key.column_id)?.type_oid, key.descending)));
        Some(Group {
            database_id: self.database_id,
            id: together.group,
            buckets: self.primary.buckets.map(|buckets| (buckets.count, buckets.columns)),
            columns: columns.collect::<Option<_>>()?,
            domiciles: self.primary.domiciles(),
        })
    }
}

/// Whether the primary indexes of two tables are cut alike, and on which columns: pairs of an id of `left` and one of `right`.
///
/// Two rows that are equal in all pairs have keys that begin with the same bytes behind `/ domicile / table / index`. Of
/// REGIONAL BY ROW tables they may still lie in different regions.
pub fn cut_alike(left: &TableDescriptor, right: &TableDescriptor) -> Option<Vec<(u32, u32)>> {
    let pairs = left.shared_columns().into_iter().zip(right.shared_columns());
    (left.group()? == right.group()?).then(|| pairs.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::together::{Buckets, Together};
    use crate::{ColumnDescriptor, IndexColumn};
    use datum::TypeId;

    /// Has the primary key (1, 2), and is distributed by one of these columns.
    fn distributed(column_id: u32, ty: TypeId, count: u32) -> TableDescriptor {
        let column = |id| ColumnDescriptor { id, type_oid: ty.0, ..Default::default() };
        let primary = IndexDescriptor {
            columns: [1, 2].map(|column_id| IndexColumn { column_id, ..Default::default() }).into(),
            shard_column_id: column_id,
            buckets: Some(Buckets { count, columns: 1, ranges: 1 }),
            together: Some(Together { role: Role::Distributed as i32, columns: 1, ..Default::default() }),
            ..Default::default()
        };
        TableDescriptor { columns: vec![column(1), column(2)], primary, ..Default::default() }
    }

    #[test]
    fn tables_are_cut_alike_if_group_buckets_types_and_places_agree() {
        let table = distributed(1, TypeId::INT8, 32);
        assert_eq!(cut_alike(&table, &distributed(2, TypeId::INT8, 32)), Some(vec![(1, 2)]));
        assert_eq!(cut_alike(&table, &distributed(1, TypeId::INT4, 32)), None);
        assert_eq!(cut_alike(&table, &distributed(1, TypeId::INT8, 16)), None);
        assert_eq!(cut_alike(&TableDescriptor::default(), &TableDescriptor::default()), None);

        let (mut elsewhere, mut apart) = (table.clone(), table.clone());
        elsewhere.primary.domicile_id = 17;
        apart.primary.together = table.primary.together.map(|together| Together { group: 500, ..together });
        assert_eq!((cut_alike(&table, &elsewhere), cut_alike(&table, &apart)), (None, None));
    }
}
