//! What runs beside the sessions: the tasks that follow databases, the messages to other routers, and the eraser.

use super::follow::follow;
use crate::backends::ask;
use crate::notifications::lane::Lane;
use crate::server::Services;
use futures::future::BoxFuture;
use futures::{StreamExt, stream::FuturesUnordered};
use kv::{StoreId, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::time::{Duration, sleep, timeout};
use txn::{Db, ScanOptions, Transaction, TxnError, TxnOptions, Values};

/// One message at a time goes to a cell, and the next one tells of all commits meanwhile. A dead router there delays it so long.
const TELL_WAIT_MAX: Duration = Duration::from_millis(250);
const TELL_PAUSE: Duration = Duration::from_millis(1);
/// Rows are erased at this age. That takes nothing from a reader who is behind, because it reads their history.
const ERASE_AFTER: Duration = Duration::from_secs(30);
const ERASED_AT_ONCE: u64 = 1_000;
const ERASE_WAIT_MAX: Duration = Duration::from_secs(60);
/// A lane that cannot be erased for so long has probably gone with its region or database.
const ERASE_TRIED_FOR_NS: u64 = 600_000_000_000;

/// Sessions get notifications, and other routers hear of them at once, for as long as the returned future runs.
pub fn upkeep(services: Arc<Services>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        tokio::join!(follow_forever(&services), tell_forever(&services), erase_forever(&services));
    })
}

async fn follow_forever(services: &Services) {
    let (hub, mut followers) = (&services.notifications, FuturesUnordered::new());
    loop {
        followers.extend(hub.take_new_feeds().into_iter().map(|feed| follow(services, feed)));
        tokio::select! {
            biased;
            () = hub.has_new_feeds.notified() => {}
            Some(()) = followers.next() => {}
        }
    }
}

/// Tells the routers at each cell up to when they must read. A lost message is not repeated, for they also look by themselves.
async fn tell_forever(services: &Services) {
    let hub = &services.notifications;
    let mut untold: BTreeMap<StoreId, BTreeMap<u32, Timestamp>> = BTreeMap::new();
    let (mut busy, mut calls) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        tokio::select! {
            biased;
            Some(store) = calls.next() => {
                busy.remove(&store);
            }
            () = hub.has_untold.notified() => {
                let commits = hub.take_untold();
                for cell in services.relays.get().map(|relays| relays.relay_cells()).unwrap_or_default() {
                    let of_cell = untold.entry(cell.store).or_default();
                    for (database_id, at) in &commits {
                        of_cell.entry(*database_id).or_default().forward(*at);
                    }
                }
            }
        }

        untold.retain(|&store, commits| {
            let is_due = !commits.is_empty() && busy.insert(store);
            if is_due {
                calls.push(tell(services, store, std::mem::take(commits)));
            }
            !commits.is_empty()
        });
    }
}

async fn tell(services: &Services, store: StoreId, commits: BTreeMap<u32, Timestamp>) -> StoreId {
    let _ = timeout(TELL_WAIT_MAX, ask::announce_notifications(services, store, commits)).await;
    sleep(TELL_PAUSE).await;
    store
}

/// Erases the old rows of the lanes that this router has written, also those that other routers have left there.
async fn erase_forever(services: &Services) {
    let (db, hub) = (&services.db, &services.notifications);
    loop {
        runtime::beat::pause(ERASE_AFTER).await;
        for lane in hub.written_lanes() {
            let below = db.clock().now().to_timestamp().saturating_sub_ns(ERASE_AFTER.as_nanos() as u64);
            match timeout(ERASE_WAIT_MAX, erase(db, lane, below)).await {
                Ok(Ok(())) => hub.erased(lane, below),
                failure => {
                    tracing::debug!(?lane, ?failure, "old notifications are erased later");
                    hub.erased(lane, below.saturating_sub_ns(ERASE_TRIED_FOR_NS));
                }
            }
        }
    }
}

async fn erase(db: &Db, lane: Lane, below: Timestamp) -> Result<(), TxnError> {
    let mut unread = Some(lane.span(0..below.wall_ns.max(1)));
    while let Some(span) = unread {
        let options = ScanOptions { keys_max: ERASED_AT_ONCE, values: Values::None, ..Default::default() };
        let page = db.scan(span, options).await?;
        unread = page.resume;

        let rows = &page.rows;
        let delete = |txn: Transaction| async move {
            for row in rows {
                txn.delete(row.key.clone()).await?;
            }
            Ok(())
        };
        let options =
            TxnOptions { name: "erase notifications".to_owned(), is_background: true, ..Default::default() };
        db.run(options, delete).await?;
    }
    Ok(())
}
