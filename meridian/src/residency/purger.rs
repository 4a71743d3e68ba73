//! Drives the cells through a purge, for the job of PURGE DATABASE, and seals their statements.
//!
//! Each call asks all cells how far they are, and then sends each its orders. No cell replaces its files before every range is
//! collected, because it could otherwise receive old versions in a snapshot afterwards. The cells of a region then take turns.

use super::reporter::{Cells, RemoteCells};
use super::{listing, premises};
use bytes::Bytes;
use evidence::purge::{Purge, PurgeAttestation, PurgeVerdict, Scope, SignedStatement};
use evidence::subject::Cell;
use evidence::{Silence, Time, printable};
use futures::future::{BoxFuture, join_all};
use proto::wire::{CollectedReplica, PurgeOrders, PurgeReply, PurgeRequest, PurgeSubject};
use proto::{Peers, TlsFiles};
use schema::{CellPurge, CellPurgeProgress, CellPurgeStep, CellPurges};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tables::{SqlError, SqlResult};
use tokio::time::{sleep, timeout};
use txn::{Db, TxnOptions};

/// A cell answers from memory, so one that takes longer counts as silent.
const ANSWER_WAIT: Duration = Duration::from_secs(5);
/// A call that can only wait for the clock or for a person takes this long, so that the cells are asked less often.
const IDLE_PAUSE: Duration = Duration::from_secs(2);
const NS_PER_MS: u64 = 1_000_000;

pub struct Purger {
    pub(super) db: Db,
    pub(super) tls: Arc<TlsFiles>,
    pub(super) cells: Arc<dyn Cells>,
}

/// The job stores this between two calls.
#[derive(Default, Serialize, Deserialize)]
struct State {
    /// Every range has been collected.
    is_collected: bool,
    statements: Vec<SignedStatement>,
}

impl State {
    fn has_signed(&self, cell: &Cell) -> bool {
        self.statements.iter().any(|signed| signed.statement.cell == cell.id)
    }
}

struct Answer {
    cell: Cell,
    /// The error says why there is none.
    reply: Result<PurgeReply, String>,
}

impl Answer {
    /// Why the cell cannot go on by itself.
    fn obstacles(&self) -> &[String] {
        match &self.reply {
            Ok(reply) => &reply.obstacles,
            Err(why) => std::slice::from_ref(why),
        }
    }

    fn is_collected(&self) -> bool {
        self.reply.as_ref().is_ok_and(|reply| reply.is_collected)
    }

    fn is_absent(&self) -> bool {
        !self.is_collected() && !self.obstacles().is_empty()
    }
}

fn replies(answers: &[Answer]) -> impl Iterator<Item = &PurgeReply> {
    answers.iter().filter_map(|answer| answer.reply.as_ref().ok())
}

impl Purger {
    /// For a router that reaches the cells over the network.
    pub fn remote(db: Db, tls: Arc<TlsFiles>, peers: &Arc<Peers>) -> Arc<dyn CellPurges> {
        Arc::new(Purger { db, tls, cells: Arc::new(RemoteCells(peers.clone())) })
    }

    async fn round(&self, purge: &CellPurge, mut state: State) -> SqlResult<CellPurgeProgress> {
        let reader = self.db.begin(TxnOptions { name: "purge".to_owned(), ..Default::default() });
        let (cells, retired_cells) = premises::cells(&self.db, &reader).await?;
        drop(reader);
        let (request, scope) = request_for(purge);
        state.statements.retain(|signed| {
            signed.statement.scope == scope && cells.iter().any(|cell| cell.id == signed.statement.cell)
        });

        let answers = self.ask_all(&cells, &request, &scope, &mut state).await;
        if !state.is_collected {
            state.is_collected = self.is_all_collected(purge, &answers).await?;
        }
        let mut sent = Vec::new();
        for (store_id, orders) in orders_for(&answers, &state) {
            sent.push(self.ask(PurgeRequest { store_id, orders: Some(orders), ..request.clone() }));
        }
        // A cell that misses its orders gets them in the next round.
        drop(join_all(sent).await);

        let mut progress = describe(&answers, &state);
        let unsigned: Vec<&Answer> =
            answers.iter().filter(|answer| !state.has_signed(&answer.cell)).collect();
        if state.is_collected && unsigned.iter().all(|answer| !answer.obstacles().is_empty()) {
            let silence =
                |answer: &Answer| Silence { cell: answer.cell.id, why: answer.obstacles().join("; ") };
            let whole = Purge {
                scope,
                at: Time::of_ns(self.db.clock().now().wall_ns),
                cells,
                retired_cells,
                exceptions: purge.exceptions.clone(),
                statements: state.statements.clone(),
                silences: unsigned.into_iter().map(silence).collect(),
            };
            let sealed = PurgeAttestation::new(whole, &self.tls).map_err(SqlError::internal)?;
            progress.is_complete = sealed.verdict == PurgeVerdict::Complete;
            progress.attestation = Some(sealed.to_json());
        }
        progress.state = serde_json::to_vec(&state).map_err(SqlError::internal)?.into();

        let is_stalled = progress.attestation.is_some() && !progress.obstacles.is_empty();
        let is_early = replies(&answers).any(|reply| reply.readable_until_ns > 0);
        if is_stalled || is_early {
            sleep(IDLE_PAUSE).await;
        }
        Ok(progress)
    }

    async fn ask(&self, request: PurgeRequest) -> Result<PurgeReply, String> {
        match timeout(ANSWER_WAIT, self.cells.purge(request)).await {
            Ok(reply) => reply.map_err(|error| format!("it does not answer: {error}")),
            Err(_) => Err(format!("it does not answer within {ANSWER_WAIT:?}")),
        }
    }

    /// Also adds the new statements to `state`.
    async fn ask_all(
        &self,
        cells: &[Cell],
        request: &PurgeRequest,
        scope: &Scope,
        state: &mut State,
    ) -> Vec<Answer> {
        let subject = PurgeSubject {
            database: scope.database.clone(),
            database_id: scope.database_id,
            started_ms: scope.deleted_before.0,
        };
        let mut asked = Vec::new();
        for cell in cells {
            let subject = (!state.has_signed(cell)).then(|| subject.clone());
            asked.push(self.ask(PurgeRequest { store_id: cell.id, subject, ..request.clone() }));
        }
        let all = join_all(asked).await;

        let mut answers = Vec::new();
        for (cell, mut reply) in cells.iter().zip(all) {
            if let Some(json) =
                reply.as_ref().ok().map(|reply| reply.statement.clone()).filter(|json| !json.is_empty())
            {
                let is_own = |SignedStatement { statement, .. }: &SignedStatement| {
                    statement.cell == cell.id && statement.region == cell.region && statement.scope == *scope
                };
                match serde_json::from_slice::<SignedStatement>(&json).ok().filter(is_own) {
                    Some(signed) => state.statements.push(signed),
                    None => reply = Err("it has signed for another cell or purge".to_owned()),
                }
            }
            answers.push(Answer { cell: cell.clone(), reply });
        }
        answers
    }

    /// An absent cell does not hold the others back, provided that each range is collected on another one.
    async fn is_all_collected(&self, purge: &CellPurge, answers: &[Answer]) -> SqlResult<bool> {
        if answers.iter().all(Answer::is_collected) {
            return Ok(true);
        }
        if !answers.iter().all(|answer| answer.is_collected() || answer.is_absent()) {
            return Ok(false);
        }

        let told = collected_by_range(answers);
        for domicile in &purge.domiciles {
            let Some(ranges) = listing::ranges_of(&self.db, *domicile).await? else { return Ok(false) };
            let is_collected = |range: &kv::RangeDescriptor| {
                told.get(&range.range_id)
                    .is_some_and(|all| all.iter().any(|at| at.generation >= range.generation))
            };
            if !ranges.iter().all(is_collected) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl CellPurges for Purger {
    fn advance<'a>(
        &'a self,
        purge: &'a CellPurge,
        state: Bytes,
    ) -> BoxFuture<'a, SqlResult<CellPurgeProgress>> {
        // Every step can be repeated, so a state that does not decode only costs time.
        Box::pin(self.round(purge, serde_json::from_slice(&state).unwrap_or_default()))
    }
}

/// Times are rounded so that the cells do more, and claim less.
fn request_for(purge: &CellPurge) -> (PurgeRequest, Scope) {
    let domiciles: BTreeSet<u32> = purge.domiciles.iter().map(|domicile| domicile.0).collect();
    let horizon_ns = purge.horizon.wall_ns.max(purge.started.wall_ns) + 1;
    let scope = Scope {
        database: purge.database.clone(),
        database_id: purge.database_id,
        domiciles: domiciles.into_iter().collect(),
        deleted_before: Time(purge.started.wall_ns / NS_PER_MS),
        horizon: Time(horizon_ns / NS_PER_MS),
    };
    (PurgeRequest { domicile_ids: scope.domiciles.clone(), horizon_ns, ..Default::default() }, scope)
}

fn collected_by_range(answers: &[Answer]) -> BTreeMap<u64, Vec<CollectedReplica>> {
    let mut by_range = BTreeMap::<u64, Vec<CollectedReplica>>::new();
    for replica in replies(answers).flat_map(|reply| &reply.collected) {
        by_range.entry(replica.range_id).or_default().push(*replica);
    }
    by_range
}

/// The orders of each cell that answers. In each region one cell at a time may clean its files, so that
/// compactions never slow two of a range's replicas there.
fn orders_for(answers: &[Answer], state: &State) -> Vec<(u64, PurgeOrders)> {
    let told = collected_by_range(answers);
    let absent_stores: Vec<u64> =
        answers.iter().filter(|answer| answer.is_absent()).map(|answer| answer.cell.id).collect();
    let cleaning = answers.iter().filter(|answer| answer.reply.as_ref().is_ok_and(|reply| reply.is_cleaning));
    let mut busy_regions: BTreeSet<&str> = cleaning.map(|answer| answer.cell.region.as_str()).collect();

    let mut all = Vec::new();
    for Answer { cell, reply } in answers {
        let Ok(reply) = reply else { continue };
        let is_ready = reply.is_collected && reply.wanted_range_ids.is_empty() && reply.obstacles.is_empty();
        let may_clean = state.is_collected
            && is_ready
            && !state.has_signed(cell)
            && busy_regions.insert(cell.region.as_str());
        let collected =
            reply.wanted_range_ids.iter().filter_map(|range| told.get(range)).flatten().copied().collect();
        all.push((cell.id, PurgeOrders { collected, absent_stores: absent_stores.clone(), may_clean }));
    }
    all
}

/// All but the state and the attestation.
fn describe(answers: &[Answer], state: &State) -> CellPurgeProgress {
    let (step, done, total) = if state.is_collected {
        (CellPurgeStep::Clean, state.statements.len(), answers.len())
    } else {
        let mut ranges: BTreeSet<u64> = collected_by_range(answers).into_keys().collect();
        let done = ranges.len();
        ranges.extend(replies(answers).flat_map(|reply| reply.wanted_range_ids.iter().copied()));
        (CellPurgeStep::Collect, done, ranges.len())
    };

    let (mut waits, mut obstacles) = (BTreeMap::<&str, Vec<String>>::new(), Vec::new());
    for answer in answers.iter().filter(|answer| !state.has_signed(&answer.cell)) {
        let Cell { id, region, .. } = &answer.cell;
        obstacles.extend(
            answer.obstacles().iter().map(|why| printable(&format!("cell s{id} in {region}: {why}"))),
        );
        for wait in answer.reply.iter().flat_map(|reply| &reply.waiting_for) {
            waits.entry(wait.as_str()).or_default().push(format!("s{id}"));
        }
    }

    let mut waiting_for: Vec<String> =
        waits.iter().map(|(wait, cells)| printable(&format!("{wait} ({})", cells.join(", ")))).collect();
    if let Some(until) =
        replies(answers).map(|reply| reply.readable_until_ns).max().filter(|until| *until > 0)
    {
        waiting_for.push(format!("--collect-after, which keeps old versions until {}", Time::of_ns(until)));
    }

    CellPurgeProgress {
        state: Bytes::new(),
        step,
        done: done as u64,
        total: total as u64,
        waiting_for,
        obstacles,
        attestation: None,
        is_complete: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(id: u64, region: &str, reply: Result<PurgeReply, String>) -> Answer {
        Answer { cell: Cell { id, region: region.to_owned(), zone: format!("zone-{id}") }, reply }
    }

    fn collected() -> PurgeReply {
        PurgeReply { is_collected: true, ..Default::default() }
    }

    fn turns(answers: &[Answer], is_collected: bool) -> Vec<u64> {
        let orders = orders_for(answers, &State { is_collected, statements: Vec::new() });
        orders.into_iter().filter(|(_, orders)| orders.may_clean).map(|(store, _)| store).collect()
    }

    #[test]
    fn one_cell_of_a_region_cleans_at_a_time_and_none_before_all_ranges_are_collected() {
        let answers = [
            answer(1, "eu", Err("it is down".to_owned())),
            answer(2, "eu", Ok(PurgeReply { obstacles: vec!["its disk is full".to_owned()], ..collected() })),
            answer(3, "eu", Ok(collected())),
            answer(4, "eu", Ok(collected())),
            answer(5, "us", Ok(collected())),
            answer(6, "us", Ok(PurgeReply { is_cleaning: true, ..collected() })),
            answer(7, "ap", Ok(collected())),
        ];
        assert_eq!(turns(&answers, true), [3, 7]);
        assert!(turns(&answers, false).is_empty());

        let obstacles = describe(&answers, &State::default()).obstacles;
        assert_eq!(obstacles, ["cell s1 in eu: it is down", "cell s2 in eu: its disk is full"]);
    }

    #[test]
    fn a_cell_gets_the_indexes_that_it_has_asked_for() {
        let at = |range_id| CollectedReplica { range_id, store_id: 1, generation: 1, index: 9 };
        let answers = [
            answer(1, "eu", Ok(PurgeReply { collected: vec![at(7), at(8)], ..collected() })),
            answer(2, "eu", Ok(PurgeReply { wanted_range_ids: vec![8, 9], ..Default::default() })),
            answer(3, "eu", Err("it is down".to_owned())),
        ];
        let (store, orders) = orders_for(&answers, &State::default()).remove(1);
        assert_eq!((store, orders.collected, orders.absent_stores), (2, vec![at(8)], vec![3]));

        let progress = describe(&answers, &State::default());
        assert_eq!((progress.done, progress.total), (2, 3));
    }
}
