//! Carries the questions of schema changes to other routers.

use super::message::{Answer, Wish};
use super::{Backend, Survey, ask};
use crate::server::Services;
use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, stream::FuturesUnordered};
use kv::StoreId;
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long only the cell is asked at which a router has answered last.
const HEAD_START: Duration = Duration::from_millis(200);
/// Routers whose cell is remembered.
const REMEMBERED_MAX: usize = 4_096;

pub(super) struct RelayedRouters {
    services: Weak<Services>,
    cell_by_router: Mutex<BTreeMap<u64, StoreId>>,
}

impl RelayedRouters {
    pub fn new(services: &Arc<Services>) -> RelayedRouters {
        RelayedRouters { services: Arc::downgrade(services), cell_by_router: Mutex::default() }
    }

    fn remember(&self, router_id: u64, cell: StoreId) {
        let mut known = self.cell_by_router.lock();
        if known.len() >= REMEMBERED_MAX {
            known.clear();
        }
        known.insert(router_id, cell);
    }
}

#[async_trait]
impl schema::Routers for RelayedRouters {
    async fn ask(&self, router_id: u64, question: Bytes) -> Option<Bytes> {
        let services = self.services.upgrade()?;
        let relays = services.relays.get()?;
        let request = &ask::request(&services, ask::only(router_id), 0, Wish::Catalog(question));
        let at = |cell| async move {
            let letter = relays.relay(cell, request.clone()).await.ok()?.letters.pop()?;
            let answer = Answer::decode(letter.payload).ok()?.catalog?;
            self.remember(router_id, cell);
            Some(answer)
        };

        let last = self.cell_by_router.lock().get(&router_id).copied();
        let mut calls: FuturesUnordered<_> = last.map(at).into_iter().collect();
        if let Ok(Some(Some(answer))) = tokio::time::timeout(HEAD_START, calls.next()).await {
            return Some(answer);
        }

        // The first answer ends it, so a dead cell does not hold it up.
        for cell in relays.relay_cells() {
            if Some(cell.store) != last {
                calls.push(at(cell.store));
            }
        }
        loop {
            if let Some(answer) = calls.next().await? {
                return Some(answer);
            }
        }
    }

    async fn survey(&self) -> Survey {
        match self.services.upgrade() {
            Some(services) => ask::survey(&services).await,
            None => Survey::default(),
        }
    }

    async fn abort(&self, victim: &Backend) {
        if let Some(services) = self.services.upgrade() {
            ask::abort(&services, victim).await;
        }
    }
}
