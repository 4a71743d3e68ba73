//! The id allocator of a router. It takes blocks from the cluster's counter ahead of need, and its ids only rise.

use catalog::reserved;
use datum::catalog_types::OBJECT_IDS_END;
use std::ops::Range;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use txn::Db;

/// Ids in a block. The next block is fetched when half of them are left.
const BLOCK_IDS: u32 = 128;

#[derive(Default)]
pub struct IdAllocator(Mutex<Blocks>);

#[derive(Default)]
struct Blocks {
    current: Range<u32>,
    next: Option<JoinHandle<SqlResult<Range<u32>>>>,
}

impl IdAllocator {
    /// The first of `count` consecutive ids, which is a multiple of `count`.
    ///
    /// # Errors
    /// The counter cannot be moved, or is used up.
    pub async fn take(&self, db: &Db, count: u32) -> SqlResult<u32> {
        let blocks = &mut *self.0.lock().await;
        if blocks.current.len() < 2 * count as usize - 1 {
            let ahead = match blocks.next.take() {
                Some(task) => task.await.ok().and_then(Result::ok),
                None => None,
            };
            blocks.current = match ahead {
                Some(block) => block,
                None => fetch(db.clone()).await?,
            };
        }

        let first = blocks.current.start.next_multiple_of(count);
        blocks.current.start = first + count;
        if blocks.current.len() < BLOCK_IDS as usize / 2 {
            blocks.next.get_or_insert_with(|| tokio::spawn(fetch(db.clone())));
        }
        Ok(first)
    }
}

async fn fetch(db: Db) -> SqlResult<Range<u32>> {
    let last = db.increment(reserved::id_counter_key(), i64::from(BLOCK_IDS)).await?;
    let end = u32::try_from(last + 1).ok().filter(|end| *end <= OBJECT_IDS_END).ok_or_else(|| {
        SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("object id {last} exceeds {}", OBJECT_IDS_END - 1),
        )
    })?;
    Ok(end - BLOCK_IDS..end)
}
