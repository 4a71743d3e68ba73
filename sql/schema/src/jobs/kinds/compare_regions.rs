//! Compares the parts of a filled index whose keys must differ between regions.
//!
//! The regions may all be members of one super region. A worker outside of it must not read the keys, so a cell inside compares them
//! as a remote task, and only a SQLSTATE comes back. If a border runs between the regions, the keys are random ones that no policy
//! protects (`ddl::bordered_keys`). The worker then reads them, and reports none.

use crate::jobs::context::Context;
use catalog::TableDescriptor;
use catalog::row::IndexCodec;
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId, Key};
use planner::TableRef;
use prost::Message;
use std::sync::Arc;
use tables::compiled::entries::{Entries, PageOptions};
use tables::compiled::exclusion::refuse_conflicts;
use tables::compiled::span::Target;
use tables::compiled::table::IndexEntry;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, RemoteTask, Transaction, TxnOptions};

/// Two regions have the same key of a unique index.
pub struct Duplicate {
    /// `None`: the key must not come to this region.
    pub key: Option<Key>,
}

/// It brings the descriptor, because the table's may not have been committed.
#[derive(Clone, PartialEq, Message)]
struct Order {
    #[prost(uint32, tag = "1770")]
    table_id: u32,
    #[prost(message, optional, boxed, tag = "1771")]
    table: Option<Box<TableDescriptor>>,
    #[prost(uint32, tag = "1772")]
    index_id: u32,
}

#[derive(Clone, PartialEq, Message)]
struct Answer {
    /// The SQLSTATE of a conflict or a failure.
    #[prost(string, optional, tag = "1")]
    failure: Option<String>,
}

/// Looks for entries of different regions that exclude each other. It reads nothing if the index allows them.
///
/// # Errors
/// 23P01 or 23505 for a conflict in a searched index; others for the store.
pub fn compare<'a>(
    cx: &'a Context,
    table: &'a TableRef,
    index: &'a IndexEntry,
) -> BoxFuture<'a, SqlResult<Option<Duplicate>>> {
    Box::pin(async move {
        let spans_regions = table.descriptor.index(index.id).is_some_and(|own| own.is_unique_over_regions());
        if !(index.over_regions || index.is_searched && spans_regions) {
            return Ok(None);
        }

        if table.descriptor.index(index.id).is_some_and(|own| own.may_repeat_keys && !index.is_searched) {
            return Ok(compare_here(&cx.db, table, index).await?.map(|_| Duplicate { key: None }));
        }

        let first = index.codec.parts().first().and_then(|part| kv::key::domicile_of(&part.prefix).ok());
        let domicile = first.ok_or_else(|| SqlError::internal("an index has no domicile"))?;
        // Only a super region hides a domicile of several regions, so cells before 0.10 never get the task.
        let row = cx.domicile(domicile).await?;
        if row.is_some_and(|row| row.regions.len() > 1 && row.is_hidden_from(&cx.options.region)) {
            return compare_in_cell(&cx.db, domicile, table, index).await;
        }
        Ok(compare_here(&cx.db, table, index).await?.map(|key| Duplicate { key: Some(key) }))
    })
}

async fn compare_in_cell(
    db: &Db,
    domicile: DomicileId,
    table: &TableRef,
    index: &IndexEntry,
) -> SqlResult<Option<Duplicate>> {
    let descriptor = Box::new((*table.descriptor).clone());
    let work =
        Order { table_id: table.id, table: Some(descriptor), index_id: index.id }.encode_to_vec().into();
    let carrier = db.begin(TxnOptions { name: "unique over regions".to_owned(), ..Default::default() });
    let answer = Box::pin(carrier.run_task(RemoteTask { domicile, work, writes: None })).await?;
    carrier.rollback().await;

    let answer = Answer::decode(answer)
        .map_err(|error| SqlError::internal(format!("the answer of a remote task is malformed: {error}")))?;
    let Some(code) = answer.failure else { return Ok(None) };
    let state = SqlState::from_code(&code).unwrap_or(SqlState::INTERNAL_ERROR);
    if state == SqlState::UNIQUE_VIOLATION {
        return Ok(Some(Duplicate { key: None }));
    }

    let text = match state == SqlState::EXCLUSION_VIOLATION {
        true => format!("could not create exclusion constraint \"{}\"", index.name),
        false => format!("the keys of index \"{}\" could not be compared between regions", index.name),
    };
    Err(SqlError::new(state, text).with_hint("A router in the super region shows the reason."))
}

/// Does a remote task in a cell. `None`: the task is of another kind.
pub async fn serve(db: &Db, work: Bytes) -> Option<Bytes> {
    let Order { table_id, table, index_id } = Order::decode(work).ok()?;
    let table = TableRef { id: table_id, version: 0, descriptor: Arc::from(table?) };
    let compared = async {
        let index = table.descriptor.index(index_id);
        let index = index.ok_or_else(|| SqlError::internal("the order to compare keys lacks its index"))?;
        compare_here(db, &table, &IndexEntry::new(&table, index)?).await
    };

    let failure = match Box::pin(compared).await {
        Ok(repeated) => repeated.map(|_| SqlState::UNIQUE_VIOLATION),
        Err(error) => Some(error.code()),
    };
    Some(Answer { failure: failure.map(|state| state.to_string()) }.encode_to_vec().into())
}

async fn compare_here(db: &Db, table: &TableRef, index: &IndexEntry) -> SqlResult<Option<Key>> {
    let at = db.clock().now().to_timestamp();
    let reader = db.begin(TxnOptions {
        name: "unique over regions".to_owned(),
        start: Some(at),
        ..Default::default()
    });
    let compared = async {
        if index.is_searched {
            Box::pin(refuse_conflicts(&reader, table, index, None)).await?;
        }
        if index.over_regions { repeated_key(db, &reader, &index.codec).await } else { Ok(None) }
    };
    txn::history::keep(db, at, Box::pin(compared)).await
}

/// Merges the parts of a unique index, and returns the first key that two of them still have.
async fn repeated_key(db: &Db, reader: &Transaction, codec: &IndexCodec) -> SqlResult<Option<Key>> {
    let parts = codec.spans().map(Target::of).collect();
    let (mut merged, mut last) = (Entries::new(codec, parts, "", false, true), Key::new());
    while let Some(page) = merged.next(reader, PageOptions::all()).await? {
        for (key, _) in page.entries {
            if codec.split(&key).map(|(_, columns)| columns) == codec.split(&last).map(|(_, columns)| columns)
            {
                let both = [last.clone(), key.clone()];
                let still = db.begin(Default::default()).get_many(&both).await?;
                match &still[..] {
                    [Some(_), Some(_)] => return Ok(Some(key)),
                    // A third region may have the key too.
                    [Some(_), None] => continue,
                    _ => {}
                }
            }
            last = key;
        }
    }
    Ok(None)
}
