//! Listens at one cell for the questions of other routers, and answers them.

use super::catalog::RelayedRouters;
use super::message::{Answer, Question, Wish};
use super::{Backend, RelayCell, Relays, Signal};
use crate::server::Services;
use crate::session::shared::SessionShared;
use futures::future::BoxFuture;
use prost::Message;
use proto::CallError;
use proto::wire::{Letter, RelayListen, RelayRequest, relay_request::Call};
use std::sync::Arc;
use std::time::Duration;
use tables::activity::tenants::TenantLoad;
use tables::residency::may_confine;

/// The pause after no cell has answered.
const TRY_AGAIN: Duration = Duration::from_millis(250);
/// Calls to a cell of another region before the router tries those of its own again.
const CALLS_ABROAD_MAX: usize = 1_000;
/// Bytes of a statement that other routers see: the default of PostgreSQL's `track_activity_query_size`, less its terminator.
const QUERY_BYTES_MAX: usize = 1_023;
/// Bytes of the texts and plans of past statements in one answer.
const PAST_BYTES_MAX: usize = 4 << 20;

/// Connects a router with the others. They reach it for as long as the returned future runs.
pub fn listen(services: Arc<Services>, relays: Arc<dyn Relays>) -> BoxFuture<'static, ()> {
    let relays = services.relays.get_or_init(|| relays).clone();
    if let Some(lease) = services.catalog.lease() {
        lease.connect(Arc::new(RelayedRouters::new(&services)));
    }

    Box::pin(async move {
        let me = &services.options;
        loop {
            // The own region comes first. The router of a cell has the id of its store, and so listens in its own process.
            let mut cells = relays.relay_cells();
            cells.sort_by_key(|cell| (cell.region != me.region, cell.store.0 ^ me.router_id));
            for cell in &cells {
                match listen_at(&services, &*relays, cell).await {
                    Ok(()) => break,
                    Err(error) => tracing::debug!(store = %cell.store, %error, "the cell relays nothing"),
                }
            }
            tokio::time::sleep(TRY_AGAIN).await;
        }
    })
}

/// Each call brings the answers to the questions that the call before it has fetched.
async fn listen_at(services: &Services, relays: &dyn Relays, cell: &RelayCell) -> Result<(), CallError> {
    let (mut answers, mut calls) = (Vec::new(), 0);
    while cell.region == services.options.region || calls < CALLS_ABROAD_MAX || !answers.is_empty() {
        let call = Some(Call::Listen(RelayListen { answers }));
        let reply =
            relays.relay(cell.store, RelayRequest { router_id: services.options.router_id, call }).await?;
        if calls == 0 {
            services.erasures.note_listening(services.db.clock().now().to_timestamp());
        }

        let answer_to = |Letter { id, payload }| async move {
            let question = Question::decode(payload).unwrap_or_default();
            Letter { id, payload: answer(services, question, cell).await.encode_to_vec().into() }
        };
        answers = futures::future::join_all(reply.letters.into_iter().map(answer_to)).await;
        calls += 1;
    }
    Ok(())
}

async fn answer(services: &Services, question: Question, via: &RelayCell) -> Answer {
    let Question { expires_ns, pid, wish, wants_past, wants_figures, wants_tenants } = question;
    let now_ns = services.db.clock().now().wall_ns;
    let is_in_time = now_ns <= expires_ns;

    let mut answer = Answer::default();
    if wants_past {
        answer.past.insert(services.history.report()).shorten(PAST_BYTES_MAX);
    }
    match wish {
        Some(Wish::Backends(region)) => {
            answer.backends = backends_for(services, [&region, &via.region]);
            answer.router = Some(services.report(wants_figures));
            if wants_tenants {
                answer.tenants = tenants_for(services, [&region, &via.region]);
            }
        }
        Some(Wish::Cancel(secret)) if is_in_time => answer.is_delivered = services.cancel_here(pid, &secret),
        Some(Wish::Signal(signal)) if is_in_time => {
            answer.is_delivered = Signal::try_from(signal).is_ok_and(|signal| services.signal(pid, signal));
        }
        Some(Wish::Abort(query_start)) if is_in_time => {
            answer.is_delivered = services.abort(pid, query_start)
        }
        Some(Wish::Catalog(question)) => {
            if let Some(lease) = services.catalog.lease() {
                answer.catalog = lease.answer_encoded(question).await;
            }
        }
        Some(Wish::Traffic(())) => {
            answer.traffic =
                services.options.residency.as_ref().map(|own| own.counters()).unwrap_or_default();
        }
        Some(Wish::Analysed(news)) => crate::statistics::exchange::hear(services, &news.table_ids, news.at),
        Some(Wish::Notified(news)) if services.db.clock().update(news.now).is_ok() => {
            news.commits
                .into_iter()
                .for_each(|(database_id, at)| services.notifications.want(database_id, at));
        }
        Some(Wish::Erased(news)) => services.erasures.note_announced(news.database_id, news.at),
        Some(Wish::Reset(reset)) if is_in_time => {
            for pattern in reset.patterns {
                services.history.reset(pattern, SessionShared::micros(now_ns));
            }
        }
        _ => {}
    }
    answer
}

/// The tenants of this router as the regions on the answer's way may see them.
fn tenants_for(services: &Services, way: [&str; 2]) -> Vec<TenantLoad> {
    let mut tenants = services.tenants();
    if way.iter().any(|region| *region != services.options.region) {
        let catalog = services.catalog.current();
        for load in &mut tenants {
            if catalog.as_ref().is_none_or(|catalog| may_confine(catalog, load.database_id)) {
                load.tenant = None;
            }
        }
    }
    tenants
}

/// The sessions of this router as the regions on the answer's way may see them.
fn backends_for(services: &Services, way: [&str; 2]) -> Vec<Backend> {
    let goes_abroad = way.iter().any(|region| *region != services.options.region);
    let mut backends = services.backends();
    for backend in &mut backends {
        if backend.is_confined && goes_abroad {
            backend.query = "<kept in its region>".to_owned();
        }
        backend.query.truncate(backend.query.floor_char_boundary(QUERY_BYTES_MAX));
    }
    backends
}
