//! Runs in a cell, on the threads of queries, the fragments that gateways send, and keeps their pages until these are fetched.

use crate::fragment_sender::KEEP_EVERY;
use crate::queries::Queries;
use datum::DatumError;
use exec::{ExecError, Outbox};
use futures::future::BoxFuture;
use kv::{Bytes, TxnId};
use parking_lot::Mutex;
use planner::distribute::{Fragment, Output, Terms};
use planner::wire::fragment::{self as wire, Answer, Request};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tables::SqlError;
use tables::budget::StatementBudget;
use tables::policy::TravelPolicies;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use txn::{Findings, NoFindings, TaskReader, Transaction, TxnError};

/// An outbox that nobody has asked about for so long has lost its gateway.
const IDLE_MAX: Duration = KEEP_EVERY.saturating_mul(4);
/// Outboxes of one cell. A fragment that would need another fails.
const OUTBOXES_MAX: usize = 1_024;

struct Kept {
    outbox: Arc<Outbox>,
    /// As in `Delivery`.
    destination: String,
    /// Renews its time.
    asked: mpsc::Sender<()>,
}

pub struct FragmentReader {
    queries: Queries,
    policies: Arc<TravelPolicies>,
    outboxes: Arc<Mutex<HashMap<(TxnId, u64), Kept>>>,
}

impl FragmentReader {
    pub fn new(queries: Queries, policies: Arc<TravelPolicies>) -> FragmentReader {
        FragmentReader { queries, policies, outboxes: Arc::default() }
    }

    /// Asks the policy about a summary, and lets the leaf read its rows if it agrees. The inner error says why it does not.
    async fn terms(
        &self,
        fragment: &Fragment,
        leaf: &Transaction,
    ) -> Result<Result<Terms, String>, NoFindings> {
        let (destination, catalog_version) = leaf.findings_go_to().ok_or(NoFindings::Failed)?;
        let has_way = !fragment.region.is_empty() && !destination.is_empty();
        let summary = fragment.summary().filter(|_| has_way && destination == fragment.delivery.destination);

        let way = (fragment.region.clone(), destination);
        let asked =
            self.policies.terms(summary.ok_or(NoFindings::Failed)?, way, catalog_version, leaf.read_ts());
        let terms = asked.await.map_err(|_| NoFindings::Failed)?;
        if terms.is_ok() {
            leaf.keep_rows_here();
        }
        Ok(terms)
    }

    /// Returns the outbox's id, which is random so that no claim from before a restart finds it.
    fn keep(&self, txn: TxnId, outbox: Outbox, destination: String) -> Option<u64> {
        let (id, (asked, mut renewals)) = (rand::random::<u64>() | 1, mpsc::channel(1));
        let mut outboxes = self.outboxes.lock();
        if outboxes.len() >= OUTBOXES_MAX {
            return None;
        }
        outboxes.insert((txn, id), Kept { outbox: Arc::new(outbox), destination, asked });

        let outboxes = self.outboxes.clone();
        tokio::spawn(async move {
            while let Ok(Some(())) = tokio::time::timeout(IDLE_MAX, renewals.recv()).await {}
            let forgotten = outboxes.lock().remove(&(txn, id));
            tokio::task::spawn_blocking(move || drop(forgotten));
        });
        Some(id)
    }
}

impl TaskReader for FragmentReader {
    fn read(&self, txn: Transaction, work: Bytes) -> BoxFuture<'_, Result<Findings, NoFindings>> {
        Box::pin(async move {
            let threads = crate::queries::threads().map_err(|_| NoFindings::Failed)?;
            let decoded = threads.spawn(async move { wire::decode(&work) }).await;
            let mut fragment = decoded.ok().flatten().ok_or(NoFindings::Failed)?;
            if !may_run(&fragment, &txn, &self.policies).await {
                return Err(NoFindings::Failed);
            }

            let mut rows_min = 0;
            if matches!(fragment.delivery.output, Output::Summary(_)) {
                let terms = match self.terms(&fragment, &txn).await? {
                    Ok(terms) => terms,
                    Err(reason) => return Ok(refused(reason)),
                };
                rows_min = terms.rows_min;
                fragment.delivery.output = Output::Summary(terms);
            }

            let (id, destination) = (txn.id(), fragment.delivery.destination.clone());
            let reads = fragment.delivery.timing.map(|_| txn.count_reads());
            let context = self.queries.context_of_fragment(&fragment, txn);
            let _cancel_when_dropped = context.cancel.clone().drop_guard();
            let budget = StatementBudget::until_cancelled(context.memory_limit_bytes, context.cancel.clone());
            let span = runtime::trace::span("fragment");
            let fill = span.as_parent().around(async move { Outbox::fill(&fragment, context).await });
            let run = AbortOnDropHandle::new(threads.spawn(datum::budget::during(budget, Box::pin(fill))));
            let (outbox, mut answer, rows) = match run.await.map_err(|_| NoFindings::Failed)? {
                Ok(filled) => filled,
                // An overflow must look like a small group, or it would tell of the value of a single row.
                Err(ExecError::Datum(error))
                    if rows_min > 0 && !matches!(error, DatumError::QueryCanceled(_)) =>
                {
                    let reason = format!(
                        "a group has fewer than {rows_min} rows or values there, or cannot be computed"
                    );
                    return Ok(refused(reason));
                }
                Err(error) => return Err(no_findings(error)),
            };
            drop(span.with("meridian.fragment.rows", rows));
            answer.keys_read = reads.map(|reads| reads.so_far()).unwrap_or_default();
            if !outbox.is_empty() {
                answer.outbox = self.keep(id, outbox, destination).ok_or(NoFindings::Failed)?;
            }
            Ok(Findings { bytes: answer.encode().into(), rows })
        })
    }

    fn fetch<'a>(&'a self, txn: TxnId, region: &'a str, work: Bytes) -> BoxFuture<'a, Option<Bytes>> {
        Box::pin(async move {
            let (id, request) = Request::decode(&work)?;
            let (outbox, is_for_region) = {
                let outboxes = self.outboxes.lock();
                let kept = outboxes.get(&(txn, id))?;
                kept.asked.try_send(()).ok(); // one renewal that waits is enough
                (kept.outbox.clone(), kept.destination.is_empty() || kept.destination == region)
            };
            if request == Request::Release {
                self.outboxes.lock().remove(&(txn, id));
            }

            // Files are read and removed there.
            let page = tokio::task::spawn_blocking(move || match request {
                Request::Page { partition, number } if is_for_region => outbox.page(partition, number),
                Request::Page { .. } => None,
                Request::Keep | Request::Release => Some(Vec::new()),
            });
            page.await.ok()?.map(Bytes::from)
        })
    }
}

/// Whether it is meant for this region, and sends no row where it must not go. The gateway may have gone by an older catalog.
async fn may_run(fragment: &Fragment, leaf: &Transaction, policies: &TravelPolicies) -> bool {
    let is_here = fragment.region.is_empty()
        || fragment.region == leaf.gateway_region()
        || may_stand_in(fragment, leaf).await
        || is_summary_within_border(fragment, leaf, policies).await;
    let Some(exported) = fragment.exported().filter(|_| is_here) else { return false };
    for domicile in exported {
        if leaf.task_cells().confine(domicile, &fragment.delivery.destination).await {
            return false;
        }
    }
    true
}

/// Whether this region and the fragment's are members of the super region whose rows it reads.
async fn may_stand_in(fragment: &Fragment, leaf: &Transaction) -> bool {
    let (cells, mut is_confined) = (leaf.task_cells(), false);
    for domicile in fragment.movable_domiciles().unwrap_or_default() {
        if cells.confine(domicile, leaf.gateway_region()).await
            || cells.confine(domicile, &fragment.region).await
        {
            return false;
        }
        // No member has an empty name.
        is_confined |= cells.confine(domicile, "").await;
    }
    is_confined
}

/// Whether the fragment is a summary whose policy lets this region read the rows as their home does.
async fn is_summary_within_border(
    fragment: &Fragment,
    leaf: &Transaction,
    policies: &TravelPolicies,
) -> bool {
    if !matches!(fragment.delivery.output, Output::Summary(_)) {
        return false;
    }
    let table = fragment.summary().map(|summary| summary.table.id);
    let (Some(table), Some((_, catalog_version))) = (table, leaf.findings_go_to()) else { return false };

    let (home, here) = (fragment.region.as_str(), leaf.gateway_region());
    policies.is_within_border(table, home, here, catalog_version, leaf.read_ts()).await
}

fn refused(reason: String) -> Findings {
    Findings { bytes: Answer { refusal: Some(reason), ..Answer::default() }.encode().into(), rows: 0 }
}

/// The error itself is not logged: it may show values of rows.
fn no_findings(error: ExecError) -> NoFindings {
    let ExecError::Source(source) = error else { return NoFindings::Failed };
    match source.downcast_ref::<SqlError>().and_then(|error| error.0.txn.as_ref()) {
        Some(TxnError::Restart { retry_at, .. }) => NoFindings::Restart(*retry_at),
        _ => NoFindings::Failed,
    }
}
