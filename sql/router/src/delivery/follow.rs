//! Follows the lanes of one database for as long as a session of this router listens there.
//!
//! A router that commits notifications tells the others, and these read at once. It may die before that, or its message may be lost.
//! So each idle lane also gets a look every second, which a replica near by answers without waking its range.

use super::order::Order;
use super::read::{self, Look, Read};
use crate::notifications::hub::NewFeed;
use crate::notifications::lane::Lane;
use crate::server::Services;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use kv::Timestamp;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::snapshot::CatalogSnapshot;
use tokio::time::{Duration, Instant, sleep_until};
use txn::TxnError;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The lane of a new region is read from so long ago: other routers may have known the region before this one.
const NEW_LANE_NS: u64 = 60_000_000_000;

enum Done {
    Read(Lane, Result<Read, TxnError>),
    Look(Lane, Result<Look, TxnError>),
    Catalog,
}

struct Follower<'s> {
    services: &'s Services,
    database_id: u32,
    since: Timestamp,
    order: Order,
    under_way: FuturesUnordered<BoxFuture<'s, Done>>,
    looking: BTreeSet<Lane>,
    is_loading_catalog: bool,
    /// By which the lanes were last chosen.
    catalog_version: u64,
}

/// Ends when nobody listens any more.
pub async fn follow(services: &Services, feed: NewFeed) {
    let NewFeed { database_id, lanes, since, woken } = feed;
    let mut follower = Follower {
        services,
        database_id,
        since,
        order: Order::default(),
        under_way: FuturesUnordered::new(),
        looking: BTreeSet::new(),
        is_loading_catalog: false,
        catalog_version: 0,
    };
    lanes.into_iter().for_each(|lane| follower.order.add(lane, since, Instant::now()));

    let mut next_look = runtime::beat::after(LOOK_EVERY);
    while let Some(wanted) = services.notifications.wanted(database_id) {
        let (now, catalog) = (Instant::now(), services.catalog.current());
        if let Some(catalog) = &catalog {
            follower.choose_lanes(catalog);
        }
        follower.deliver(now);
        follower.begin_reads(wanted, now);

        if next_look <= now {
            next_look = runtime::beat::after(LOOK_EVERY);
            follower.begin_looks();
            services.notifications.inboxes(database_id).iter().for_each(|inbox| inbox.check());
            if catalog.is_none() {
                follower.load_catalog();
            }
        }
        drop(catalog);

        let next = follower.order.next_event(now).map_or(next_look, |at| at.min(next_look));
        tokio::select! {
            biased;
            Some(done) = follower.under_way.next() => follower.learn(done),
            () = woken.notified() => {}
            () = sleep_until(next) => {}
        }
    }
}

impl Follower<'_> {
    fn now(&self) -> Timestamp {
        self.services.db.clock().now().to_timestamp()
    }

    fn choose_lanes(&mut self, catalog: &Arc<CatalogSnapshot>) {
        if std::mem::replace(&mut self.catalog_version, catalog.version) == catalog.version {
            return;
        }
        let Some(database) = catalog.database_by_id(self.database_id) else { return };

        let (region, position) = (&self.services.options.region, self.now().saturating_sub_ns(NEW_LANE_NS));
        self.order.retain(|lane| lane.is_readable(database, region));
        for lane in Lane::all_for(self.database_id, database, region) {
            self.order.add(lane, position.max(self.since), Instant::now());
        }
    }

    /// Until it has come, the known lanes are read.
    fn load_catalog(&mut self) {
        if !std::mem::replace(&mut self.is_loading_catalog, true) {
            let services = self.services;
            self.under_way.push(services.catalog.refresh().map(|_| Done::Catalog).boxed());
        }
    }

    fn deliver(&mut self, now: Instant) {
        let (rows, progress) = self.order.release(now);
        self.services.notifications.deliver(self.database_id, rows, progress);
    }

    fn begin_reads(&mut self, wanted: Timestamp, now: Instant) {
        let db = &self.services.db;
        for (lane, from, to) in self.order.begin_reads(wanted, now) {
            self.under_way
                .push(read::read(db, lane, from, to).map(move |read| Done::Read(lane, read)).boxed());
        }
    }

    fn begin_looks(&mut self) {
        let db = &self.services.db;
        for (lane, from) in self.order.idle_lanes() {
            if self.looking.insert(lane) {
                self.under_way
                    .push(read::look(db, lane, from).map(move |look| Done::Look(lane, look)).boxed());
            }
        }
    }

    fn learn(&mut self, done: Done) {
        match done {
            Done::Read(lane, Ok(read)) => self.order.answered(lane, read, Instant::now()),
            Done::Read(lane, Err(error)) => {
                self.order.failed(lane, Instant::now());
                self.learn_from_failure(lane, &error);
            }
            Done::Look(lane, look) => {
                self.looking.remove(&lane);
                match look {
                    Ok(Look::Quiet(at)) => self.order.skip(lane, at),
                    Ok(Look::Written) => self.order.want(lane, self.now()),
                    Err(error) => self.learn_from_failure(lane, &error),
                }
            }
            Done::Catalog => self.is_loading_catalog = false,
        }
    }

    fn learn_from_failure(&mut self, lane: Lane, error: &TxnError) {
        if !matches!(error, TxnError::BelowCollection { .. }) {
            return tracing::debug!(?lane, %error, "notifications are read later");
        }

        tracing::warn!(?lane, %error, "notifications were collected before they could be read");
        self.order.skip(lane, self.now());
        for inbox in self.services.notifications.inboxes(self.database_id) {
            inbox.lose("Its router could not read them for longer than old versions are kept.".to_owned());
        }
    }
}
