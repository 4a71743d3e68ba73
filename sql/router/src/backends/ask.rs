//! Asks other routers. A question goes to all cells, and each passes it to the routers that listen there.

use super::message::{Analysed, Answer, Erased, Notified, Patterns, Question, Wish};
use super::{Backend, RelayCell, Signal, Survey};
use crate::erasures::UNANNOUNCED_MAX;
use crate::residency::OtherRouters;
use crate::server::{PID_ROUTER_MASK, PID_SESSION_BITS, Services};
use crate::session::shared::SessionShared;
use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryFutureExt, future::BoxFuture, stream::FuturesUnordered};
use kv::figures::Topics;
use prost::Message;
use proto::wire::{LockWait, RelayAsk, RelayReply, RelayRequest, relay_request::Call};
use std::collections::{BTreeMap, BTreeSet};
use tables::activity::past::{Report, StatementKey};

/// Cancel requests that a router passes on at one time. Anybody may send them, so further ones wait for their turn.
pub const CANCELS_MAX: usize = 64;

/// The replies of all cells as they come, or the cells that gave none. An unpolled one holds nothing but the slot for its answer.
type Replies<'a> = FuturesUnordered<BoxFuture<'a, Result<RelayReply, RelayCell>>>;

pub(super) fn request(services: &Services, to: RelayAsk, pid: i32, wish: Wish) -> RelayRequest {
    request_of(services, to, Question { pid, wish: Some(wish), ..Default::default() })
}

fn request_of(services: &Services, to: RelayAsk, question: Question) -> RelayRequest {
    let clock = services.db.clock();
    let expires_ns = clock.now().wall_ns + proto::RELAY_WAIT.as_nanos() as u64 + clock.max_offset_ns();
    let payload = Question { expires_ns, ..question }.encode_to_vec().into();
    let call = Some(Call::Ask(RelayAsk { payload, ..to }));
    RelayRequest { router_id: services.options.router_id, call }
}

pub(super) fn only(router_id: u64) -> RelayAsk {
    RelayAsk { router_mask: u64::MAX, router_bits: router_id, ..Default::default() }
}

/// Asks the routers that `to` selects.
fn send(services: &Services, to: RelayAsk, pid: i32, wish: Wish) -> Replies<'_> {
    send_request(services, &request(services, to, pid, wish))
}

fn send_request<'a>(services: &'a Services, request: &RelayRequest) -> Replies<'a> {
    let Some(relays) = services.relays.get() else { return Replies::new() };
    let ask = |cell: RelayCell| relays.relay(cell.store, request.clone()).map_err(move |_| cell).boxed();
    relays.relay_cells().into_iter().map(ask).collect()
}

/// Ends with the first router that has the session, so a dead cell does not hold it up.
async fn is_delivered(mut replies: Replies<'_>) -> bool {
    while let Some(reply) = replies.next().await {
        let mut letters = reply.unwrap_or_default().letters.into_iter();
        if letters.any(|letter| Answer::decode(letter.payload).is_ok_and(|answer| answer.is_delivered)) {
            return true;
        }
    }
    false
}

/// Passes a client's cancel request to the router whose number is in `pid`.
pub async fn cancel(services: &Services, pid: i32, secret: &[u8]) {
    let turn = tokio::time::timeout(proto::RELAY_WAIT, services.passing_cancels.acquire()).await;
    let Ok(Ok(_turn)) = turn else { return };

    let router_bits = u64::from(pid.cast_unsigned() >> PID_SESSION_BITS);
    let to = RelayAsk { router_mask: PID_ROUTER_MASK, router_bits, ..Default::default() };
    if !is_delivered(send(services, to, pid, Wish::Cancel(secret.to_vec()))).await {
        tracing::debug!(pid, "a cancel request has met no session");
    }
}

/// Signals a session of another router, and says whether that arrived. The caller has checked the right.
pub async fn signal(services: &Services, router_id: u64, pid: i32, signal: Signal) -> bool {
    is_delivered(send(services, only(router_id), pid, Wish::Signal(signal.into()))).await
}

/// Fails the statement that a session of any router ran at a survey, if it still runs.
pub async fn abort(services: &Services, victim: &Backend) {
    if victim.router_id == services.options.router_id {
        services.abort(victim.pid, victim.query_start);
    } else {
        is_delivered(send(services, only(victim.router_id), victim.pid, Wish::Abort(victim.query_start)))
            .await;
    }
}

/// Tells all routers that tables have new statistics.
pub async fn announce_statistics(services: &Services, table_ids: Vec<u32>, at: kv::Timestamp) {
    send(services, RelayAsk::default(), 0, Wish::Analysed(Analysed { table_ids, at })).count().await;
}

/// Returns once no router begins to read the past of a database as if an erasure at or before `at` had not committed.
pub async fn announce_erasure(services: &Services, database_id: u32, at: kv::Timestamp) {
    services.erasures.note_announced(database_id, at);
    let found_in_ledger = tokio::time::Instant::now()
        + UNANNOUNCED_MAX
        + std::time::Duration::from_nanos(services.db.clock().max_offset_ns());

    let replies = send(services, RelayAsk::default(), 0, Wish::Erased(Erased { database_id, at }));
    if !gather(replies).await.silent.is_empty() {
        tokio::time::sleep_until(found_in_ledger).await;
    }
}

/// Tells the routers at one cell of the newest commit with notifications in each of some databases.
pub async fn announce_notifications(
    services: &Services,
    store: kv::StoreId,
    commits: BTreeMap<u32, kv::Timestamp>,
) {
    let Some(relays) = services.relays.get() else { return };
    let wish = Wish::Notified(Notified { commits, now: services.db.clock().now() });
    if let Err(error) = relays.relay(store, request(services, RelayAsk::default(), 0, wish)).await {
        tracing::debug!(%store, %error, "the routers at a cell were not told of notifications");
    }
}

/// Drops entries of `pg_stat_statements` in the other routers. Says how many cells and routers did not answer.
pub async fn reset_statements(services: &Services, patterns: Vec<StatementKey>) -> usize {
    gather(send(services, RelayAsk::default(), 0, Wish::Reset(Patterns { patterns }))).await.silent.len()
}

pub async fn traffic_counters(services: &Services) -> OtherRouters {
    let Gathered { answers, silent, .. } =
        gather(send(services, RelayAsk::default(), 0, Wish::Traffic(()))).await;
    OtherRouters {
        counters: answers.into_values().map(|answer| answer.traffic).collect(),
        silent: silent.len(),
    }
}

/// The sessions of this router and of all that answer, with the lock waits of all cells that answer.
pub async fn survey(services: &Services) -> Survey {
    survey_with(services, Extras::default()).await
}

/// What a survey may also ask of the routers.
#[derive(Clone, Copy, Default)]
pub struct Extras {
    /// The statements that they have run.
    pub past: bool,
    pub tenants: bool,
    pub figures: Option<Topics>,
}

pub async fn survey_with(services: &Services, extras: Extras) -> Survey {
    let question = Question {
        wants_past: extras.past,
        wants_tenants: extras.tenants,
        wants_figures: extras.figures,
        ..Default::default()
    };
    let taken_micros = SessionShared::micros(services.db.clock().now().wall_ns);
    let own_past = question.wants_past.then(|| services.history.report());
    let to = RelayAsk { wants_lock_waits: true, ..Default::default() };
    let question = Question { wish: Some(Wish::Backends(services.options.region.clone())), ..question };
    let Gathered { answers, waits, queued, silent } =
        gather(send_request(services, &request_of(services, to, question))).await;

    let (mut backends, mut pasts, mut routers) =
        (services.backends(), Vec::new(), vec![services.report(extras.figures)]);
    let mut tenants = if extras.tenants { services.tenants() } else { Vec::new() };
    for answer in answers.into_values() {
        tenants.extend(answer.tenants);
        backends.extend(answer.backends);
        pasts.extend(answer.past);
        routers.extend(answer.router);
    }
    for backend in backends.iter_mut().filter(|backend| backend.queued_as.is_none()) {
        backend.queued_as = queued.get(&backend.txn_id).map(|class| format!("{class} in a cell"));
    }

    let mut survey = Survey::new(backends, waits, taken_micros);
    (survey.silent, survey.routers, survey.tenants) = (silent, routers, tenants);
    if let Some(own) = own_past {
        survey.past = Report::sum(pasts.into_iter().chain([own]));
    }
    survey
}

/// What all cells have replied.
struct Gathered {
    /// By router, for one that has just moved is known to two cells.
    answers: BTreeMap<u64, Answer>,
    waits: Vec<LockWait>,
    /// By transaction, the class in which it waits for a cell's admission controller.
    queued: BTreeMap<Bytes, String>,
    /// Cells and routers that did not answer.
    silent: Vec<String>,
}

async fn gather(replies: Replies<'_>) -> Gathered {
    let replies: Vec<_> = replies.collect().await;
    let silent_cells = replies.iter().filter_map(|reply| reply.as_ref().err());
    let mut silent: Vec<_> =
        silent_cells.map(|cell| format!("cell {} in {}", cell.store, cell.region)).collect();
    silent.sort();

    let (mut asked, mut answers, mut waits) = (BTreeSet::new(), BTreeMap::new(), Vec::new());
    let mut queued = BTreeMap::new();
    for reply in replies.into_iter().flatten() {
        waits.extend(reply.lock_waits);
        queued.extend(reply.admission_waits.into_iter().map(|wait| (wait.waiter, wait.class_name)));
        asked.extend(reply.silent_routers);
        for letter in reply.letters {
            asked.insert(letter.id);
            answers.extend(Answer::decode(letter.payload).map(|answer| (letter.id, answer)));
        }
    }
    silent.extend(asked.iter().filter(|id| !answers.contains_key(*id)).map(|id| format!("router {id}")));
    Gathered { answers, waits, queued, silent }
}
