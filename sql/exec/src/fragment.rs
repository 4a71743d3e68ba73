//! The gateway's half of fragments (`planner::distribute`): it has cells run a subtree, or else runs it here.
//!
//! ```text
//! a stage   cut it into slices -> compute its broadcasts, run the stages that it shuffles from -> send a fragment for each slice
//! ```
//! No row leaves before all fragments are complete. Until then a failure costs only time: the gateway runs the subtree itself.

use crate::gather;
use crate::rows::{Node, RowStream, execute, later, types};
use crate::scope::{Lower, Scope};
use crate::sender::{FragmentSender, Sent};
use crate::{BoxError, ExecError};
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{StreamExt, TryStreamExt};
use planner::distribute::{
    Broadcasts, Claim, Cut, Delivery, Finish, Fragment, Home, Output, Part, RESULT_BYTES_MAX, Share, Site,
    Slice, Spread, Stage, Way, operator,
};
use planner::program::with_values;
use planner::wire::fragment as wire;
use planner::{Rel, RelKind, Scalar};
use std::sync::Arc;

/// Slices of a cut by keys that run at once. All their leases may lie in one cell.
const KEY_SLICES_AT_ONCE: usize = 4;
/// Bytes and values of one broadcast. Beyond them the gateway joins.
const BROADCAST_BYTES_MAX: usize = 3 << 20;
const BROADCAST_VALUES_MAX: usize = 400_000;

/// Lowers `rel` if its rows come from fragments. If those fail, `lower_here` lowers it.
pub(crate) fn try_lower(rel: &Rel, scope: &Scope, lower_here: Lower) -> Option<Result<Node, ExecError>> {
    let source = &scope.run.ctx.source;
    if let RelKind::CteScan { cte, .. } = rel.kind
        && let Some(claims) = source.received(cte)
    {
        let (source, width) = (source.clone(), rel.columns.len());
        return Some(scope.node("Received", rel, &[], move |_| gather::claimed(&source, &claims, width)));
    }

    let runs_once = scope.outer.is_empty() && scope.working.is_empty();
    let sender = source.fragments().filter(|_| runs_once)?;
    let part = Part::of(&scope.run.plan, rel, sender.gateway()?)?;
    let remote = Arc::new(Remote { rel: rel.clone(), part, sender, scope: scope.clone(), lower_here });
    Some(scope.node("Fragments", rel, &[], move |_| later(remote.clone().rows())))
}

/// Why fragments have no result.
enum Failure {
    /// The gateway can run the subtree.
    Incomplete,
    Fatal(ExecError),
}

impl From<ExecError> for Failure {
    fn from(error: ExecError) -> Failure {
        Failure::Fatal(error)
    }
}

impl From<BoxError> for Failure {
    fn from(error: BoxError) -> Failure {
        Failure::Fatal(ExecError::Source(error.into()))
    }
}

struct Remote {
    rel: Rel,
    part: Part,
    sender: Arc<dyn FragmentSender>,
    scope: Scope,
    lower_here: Lower,
}

impl Remote {
    async fn rows(self: Arc<Self>) -> Result<RowStream, ExecError> {
        let Remote { rel, part, sender, scope, lower_here } = &*self;
        let (sent, finish) = match part {
            Part::Site(site) => (self.run_site(site).await, Finish::Union),
            Part::Spread(spread) => (self.run_spread(spread).await, spread.finish),
        };

        match sent {
            Ok(sent) => gather::finish(rel, finish, sent, scope),
            Err(Failure::Fatal(error)) => Err(error),
            Err(Failure::Incomplete) => {
                sender.give_up();
                scope.run.ctx.profile.iter().for_each(|profile| profile.note_takeover(rel));
                execute(
                    &lower_here(rel, scope)?,
                    &types(rel),
                    &scope.run.task,
                    scope.run.ctx.memory_limit_bytes,
                )
            }
        }
    }

    /// Of rows that come here.
    fn delivery(&self) -> Result<Delivery, Failure> {
        let destination = self.sender.gateway().ok_or(Failure::Incomplete)?.region.to_owned();
        let timing = self.scope.run.ctx.profile.as_ref().map(|profile| profile.timing);
        Ok(Delivery { destination, timing, ..Delivery::default() })
    }

    async fn run_site(&self, site: &Site) -> Result<Vec<Sent>, Failure> {
        let fragment = self.scope.with_env(|env| site.fragment(&self.scope.run.plan, &self.rel, env));
        let slice = Slice::whole(Home { region: site.region.clone(), domicile: site.domicile });
        let sent = self.send(&slice, Fragment { delivery: self.delivery()?, ..fragment })?;
        Ok(vec![self.count(&self.rel, sent.await?)?])
    }

    async fn run_spread(&self, spread: &Spread) -> Result<Vec<Sent>, Failure> {
        let mut delivery = self.delivery()?;
        delivery.memory_bytes = delivery.memory_bytes.min(self.scope.run.ctx.memory_limit_bytes);
        if spread.finish == Finish::Aggregate {
            delivery.output = Output::States;
        }
        self.run_stage(spread, &self.rel, &spread.stage, delivery).await
    }

    fn run_stage<'a>(
        &'a self,
        spread: &'a Spread,
        top: &'a Rel,
        stage: &'a Stage,
        mut delivery: Delivery,
    ) -> BoxFuture<'a, Result<Vec<Sent>, Failure>> {
        Box::pin(async move {
            let mut slices = self.sender.slices(&self.part, &stage.cut).await?;
            self.scope.with_env(|env| slices.retain(|slice| stage.may_have_rows(top, slice, env)));
            delivery.first_page_bytes = RESULT_BYTES_MAX / slices.len().max(1);
            let (broadcasts, shuffles) = self.run_inputs(spread, top, stage, &delivery, slices.len()).await?;

            let at_once = if let Cut::Keys(..) = stage.cut { KEY_SLICES_AT_ONCE } else { slices.len() };
            let (mut running, mut sent) = (FuturesOrdered::new(), Vec::new());
            for slice in &slices {
                let tree = self.scope.with_env(|env| stage.tree(top, slice, &broadcasts, env));
                let (ctes, mut rel) = tree.ok_or(Failure::Incomplete)?;
                if std::ptr::eq(stage, &spread.stage) {
                    rel = spread.in_slice(rel).ok_or(Failure::Incomplete)?;
                }

                let delivery = Delivery { received: claims(&shuffles, slice), ..delivery.clone() };
                let (region, settings) = (slice.home.region.clone(), self.scope.run.ctx.eval.clone());
                let fragment =
                    Fragment { region, may_spill: spread.may_spill, ctes, rel, settings, delivery };
                running.push_back(self.send(slice, fragment)?);
                if running.len() == at_once
                    && let Some(answer) = running.next().await
                {
                    sent.push(self.count(top, answer?)?);
                }
            }

            while let Some(answer) = running.next().await {
                sent.push(self.count(top, answer?)?);
            }
            Ok(sent)
        })
    }

    /// The broadcasts of a stage, and for each of its shuffles the fragments that hold the rows.
    async fn run_inputs(
        &self,
        spread: &Spread,
        top: &Rel,
        stage: &Stage,
        delivery: &Delivery,
        partitions: usize,
    ) -> Result<(Broadcasts, Vec<Vec<Sent>>), Failure> {
        let (mut broadcasts, mut shuffles) = (Vec::new(), Vec::new());
        for input in &stage.inputs {
            let rel = operator(top, input.top).ok_or(Failure::Incomplete)?;
            let Way::Shuffle { keys, from } = &input.way else {
                broadcasts.push((input.top, self.constants(rel).await?));
                continue;
            };

            let mut keys = keys.clone();
            self.scope.with_env(|env| keys.iter_mut().for_each(|key| with_values(key, env)));
            let destination = stage.cut.homes()[0].region.clone();
            let delivery =
                Delivery { output: Output::Shuffle { keys, partitions }, destination, ..delivery.clone() };
            shuffles.push(self.run_stage(spread, rel, from, delivery).await?);
        }
        Ok((broadcasts, shuffles))
    }

    /// Computes the rows of a broadcast.
    async fn constants(&self, rel: &Rel) -> Result<Vec<Vec<Scalar>>, Failure> {
        // The joins above may not have made their filters of keys yet, and the fragments do without them.
        let scope = Scope { key_filters: Vec::new(), ..self.scope.clone() };
        let mut batches = scope.stream(rel)?;

        let (mut rows, mut encoded) = (Vec::new(), Vec::new());
        while let Some(batch) = batches.try_next().await? {
            for row in batch {
                wire::put_row(&mut encoded, &row);
                let values = row.into_iter().zip(&rel.columns);
                rows.push(values.map(|(value, column)| Scalar::constant(value, column.ty)).collect());
            }
            if encoded.len() > BROADCAST_BYTES_MAX
                || rows.len() * rel.columns.len().max(1) > BROADCAST_VALUES_MAX
            {
                return Err(Failure::Incomplete);
            }
        }
        Ok(rows)
    }

    fn send(
        &self,
        slice: &Slice,
        mut fragment: Fragment,
    ) -> Result<BoxFuture<'static, Result<Option<Sent>, BoxError>>, Failure> {
        fragment.may_spill &= self.sender.may_spill_in(&fragment.region);
        let code = self.sender.gateway().and_then(|_| wire::encode(&fragment)).ok_or(Failure::Incomplete)?;
        Ok(self.sender.send(&self.part, slice, code))
    }

    /// Takes the answer of a fragment whose top is `top`.
    fn count(&self, top: &Rel, sent: Option<Sent>) -> Result<Sent, Failure> {
        let sent = sent.ok_or(Failure::Incomplete)?;
        if let Some(profile) = &self.scope.run.ctx.profile {
            profile.add_fragment(&sent.cell, &sent.answer.figures, top.number, sent.answer.bytes);
        }
        Ok(sent)
    }
}

/// What a slice fetches of each shuffle.
fn claims(shuffles: &[Vec<Sent>], slice: &Slice) -> Vec<Vec<Claim>> {
    let Share::Partition(partition) = slice.share else { return Vec::new() };
    shuffles.iter().map(|senders| senders.iter().map(|sent| sent.claim(partition)).collect()).collect()
}
