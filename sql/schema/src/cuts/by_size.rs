//! Answers a cell that cuts a large or hot range, from the stored descriptors. The cell sees the boundaries of its region, also where
//! others do not.

use super::align::{Member, align, members};
use crate::rows;
use catalog::{Descriptor, DescriptorKind, TableDescriptor};
use kv::key::{TABLE_FIRST_USER, split_prefix};
use kv::split::{Answer, SplitPolicy};
use kv::{Key, KvError, Timestamp};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult};
use txn::Db;

pub struct GroupSplits {
    db: Db,
}

fn table_of(descriptor: &Descriptor) -> Option<(u32, &TableDescriptor)> {
    match &descriptor.kind {
        Some(DescriptorKind::Table(table)) => Some((descriptor.id, table)),
        _ => None,
    }
}

fn unavailable(error: SqlError) -> KvError {
    KvError::unavailable(error.to_string())
}

impl GroupSplits {
    /// `db` is the cell's own client.
    pub fn new(db: Db) -> Arc<GroupSplits> {
        Arc::new(GroupSplits { db })
    }

    /// The table whose primary index holds a key, in the shape that has this index.
    async fn table_at(&self, key: &[u8]) -> SqlResult<Option<(u32, TableDescriptor)>> {
        let Ok((_, id @ TABLE_FIRST_USER.., index, _)) = split_prefix(key) else { return Ok(None) };
        let stored = rows::read(&self.db.begin(Default::default()), &[id]).await?;
        let Some((_, table)) = stored.iter().flatten().find_map(table_of) else { return Ok(None) };

        let mut shapes = table.in_other_shape().into_iter().chain([table.clone()]);
        Ok(shapes.find(|shape| shape.primary.id == index).map(|shape| (id, shape)))
    }

    async fn prefix_of(&self, key: Key) -> SqlResult<Option<Key>> {
        let found = self.table_at(&key).await?.filter(|(_, table)| table.group().is_some());
        let Some((id, table)) = found else { return Ok(None) };
        Ok(Member::new(id, &table)?.shared_prefix(&key).map(Key::copy_from_slice))
    }

    async fn cut_others(&self, key: Key, kept_until: Option<Timestamp>) -> SqlResult<()> {
        let Some(group) = self.table_at(&key).await?.and_then(|(_, table)| table.group()) else {
            return Ok(());
        };
        let stored = rows::read_all(&self.db.begin(Default::default())).await?;
        let members = members(stored.iter().filter_map(table_of), &group)?;
        align(&self.db, &members, &[key].into(), kept_until).await
    }
}

impl SplitPolicy for GroupSplits {
    fn shared_prefix(&self, key: Key) -> Answer<'_, Option<Key>> {
        Box::pin(async move { self.prefix_of(key).await.map_err(unavailable) })
    }

    fn follow(&self, key: Key, kept_until: Option<Timestamp>) -> Answer<'_, ()> {
        Box::pin(async move { self.cut_others(key, kept_until).await.map_err(unavailable) })
    }
}
