//! Sends the requests that end locks, until no range has any left.
//!
//! The intents of a large write take many commands. Where nobody waits for them they are background work, and a busy cell lets each
//! wait for its turn.

use crate::Sender;
use kv::{BatchRequest, Bytes, Header, KvError, Reply, Request, request::ResolveIntent};
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// Spans of one batch.
const RESOLVE_SPANS_MAX: usize = 128;
pub(super) const RESOLVE_TIMEOUT_MS: u64 = 20_000;
/// With more large writes than this to resolve, loads come faster than the share of background work allows, so all count as awaited.
const UNAWAITED_MAX: usize = 2;

/// Whether the caller has time.
#[derive(Clone, Copy)]
pub(super) enum Haste<'a> {
    Awaited,
    Unawaited(&'a Unawaited),
}

/// Counts the large writes that one process resolves without anybody waiting.
#[derive(Clone, Default)]
pub(super) struct Unawaited(Arc<AtomicUsize>);

/// One large write in that count.
struct Counted<'a>(&'a AtomicUsize);

impl Unawaited {
    fn count(&self) -> Counted<'_> {
        self.0.fetch_add(1, Relaxed);
        Counted(&self.0)
    }
}

impl Counted<'_> {
    fn has_time(&self) -> bool {
        self.0.load(Relaxed) <= UNAWAITED_MAX
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

/// What the ranges have said to one batch.
struct Progress {
    /// Something is left of a span.
    is_resumed: bool,
    /// The transaction in the midst of whose intents a range has stopped.
    stopped_in: Option<Bytes>,
}

pub fn system_header(timeout_ms: u64) -> Header {
    Header { timeout_ms, principal: kv::request::SYSTEM_PRINCIPAL.into(), ..Default::default() }
}

/// Ends locks; goes on where a range stopped short.
///
/// # Errors
/// Some may be left; sending it again is harmless.
pub async fn resolve_intents(sender: &dyn Sender, todo: Vec<ResolveIntent>) -> Result<(), KvError> {
    resolve_with(sender, todo, Haste::Awaited).await
}

pub(super) async fn resolve_with(
    sender: &dyn Sender,
    mut todo: Vec<ResolveIntent>,
    haste: Haste<'_>,
) -> Result<(), KvError> {
    while !todo.is_empty() {
        let progress = resolve_batch(sender, &mut todo, system_header(RESOLVE_TIMEOUT_MS)).await?;
        // A range that stops short has the intents of a large write.
        if progress.is_resumed {
            return Box::pin(resolve_large_write(sender, todo, progress.stopped_in, haste)).await;
        }
    }
    Ok(())
}

async fn resolve_large_write(
    sender: &dyn Sender,
    todo: Vec<ResolveIntent>,
    writer: Option<Bytes>,
    haste: Haste<'_>,
) -> Result<(), KvError> {
    let Haste::Unawaited(unawaited) = haste else { return resolve_halves(sender, todo, || false).await };

    // Other transactions that share the lot go first.
    let (own, others) = todo.into_iter().partition(|intent| Some(&intent.txn_id) == writer.as_ref());
    resolve_halves(sender, others, || false).await?;

    let counted = unawaited.count();
    resolve_halves(sender, own, || counted.has_time()).await
}

/// Works on both halves of the spans at once, so that a leaseholder evaluates one command while the other is replicated.
async fn resolve_halves(
    sender: &dyn Sender,
    mut lower: Vec<ResolveIntent>,
    has_time: impl Fn() -> bool,
) -> Result<(), KvError> {
    lower.sort_by(|a, b| a.span.cmp(&b.span));
    let upper = lower.split_off(lower.len() / 2);

    let has_time = &has_time;
    let resolve_half = |mut todo: Vec<ResolveIntent>| async move {
        while !todo.is_empty() {
            let header =
                Header { is_background: true, is_awaited: !has_time(), ..system_header(RESOLVE_TIMEOUT_MS) };
            resolve_batch(sender, &mut todo, header).await?;
        }
        Ok(())
    };
    futures::future::try_join(resolve_half(lower), resolve_half(upper)).await.map(drop)
}

/// Sends the first spans of `todo`. What the ranges leave of them goes back to its front.
async fn resolve_batch(
    sender: &dyn Sender,
    todo: &mut Vec<ResolveIntent>,
    header: Header,
) -> Result<Progress, KvError> {
    let mut intents: Vec<_> = todo.drain(..todo.len().min(RESOLVE_SPANS_MAX)).collect();
    // A range sees at a glance that ascending spans do not meet.
    intents.sort_by(|a, b| a.span.cmp(&b.span));
    let requests = intents.iter().cloned().map(Request::ResolveIntent);
    let reply = sender.send(BatchRequest::new(header, requests)).await?;

    let (mut resumed, mut stopped_in) = (Vec::new(), None);
    for (intent, reply) in intents.into_iter().zip(reply.replies) {
        let Some(Reply::Done(done)) = reply.reply else { continue };
        let Some(span) = done.resume else { continue };
        if done.count > 0 {
            stopped_in = Some(intent.txn_id.clone());
        }
        resumed.push(ResolveIntent { span, ..intent });
    }

    let is_resumed = !resumed.is_empty();
    todo.splice(..0, resumed);
    Ok(Progress { is_resumed, stopped_in })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use kv::{BatchReply, Span, reply::DoneReply};
    use parking_lot::Mutex;
    use tokio::time::{Duration, Instant};

    const COMMAND: Duration = Duration::from_millis(100);
    const TURN: Duration = Duration::from_millis(300);

    /// Resolves one key of the first interval in each command, and then has no room for the spans behind it.
    #[derive(Default)]
    struct Range {
        is_busy: bool,
        key_resolved_at: Mutex<Option<Instant>>,
    }

    #[async_trait::async_trait]
    impl Sender for Range {
        async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
            let waits = self.is_busy && batch.header.is_background && !batch.header.is_awaited;
            tokio::time::sleep(if waits { TURN + COMMAND } else { COMMAND }).await;
            let mut has_room = true;
            let reply = |request: &Request| {
                let (span, count) = (request.span(), u64::from(has_room));
                let resume = if !has_room {
                    Some(span)
                } else if span.is_point() {
                    *self.key_resolved_at.lock() = Some(Instant::now());
                    None
                } else {
                    has_room = false;
                    Some(Span::new(vec![span.start[0] + 1], span.end)).filter(|rest| rest.start < rest.end)
                };
                Reply::Done(DoneReply { count, resume }).into()
            };
            Ok(BatchReply { replies: batch.iter().map(reply).collect(), ..Default::default() })
        }
    }

    fn intents(spans: impl IntoIterator<Item = Span>) -> Vec<ResolveIntent> {
        spans.into_iter().map(|span| ResolveIntent { span, ..Default::default() }).collect()
    }

    /// How long it takes to resolve so many writes of ten commands each, side by side.
    async fn time_for(writes: usize, range: &Range, haste: Haste<'_>) -> Duration {
        let began = Instant::now();
        let resolutions = (0..writes).map(|_| resolve_with(range, intents([Span::new("a", "k")]), haste));
        assert!(join_all(resolutions).await.iter().all(Result::is_ok));
        began.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn only_few_unawaited_writes_wait_for_turns_in_a_busy_cell() {
        let (busy, unawaited) = (Range { is_busy: true, ..Default::default() }, Unawaited::default());
        let (unawaited, work) = (Haste::Unawaited(&unawaited), COMMAND * 10);

        assert_eq!(time_for(1, &Range::default(), unawaited).await, work);
        assert_eq!(time_for(1, &busy, Haste::Awaited).await, work);
        assert_eq!(time_for(UNAWAITED_MAX, &busy, unawaited).await, work + TURN * 9);

        // The first writes wait once before the last is counted, and twice after it has ended.
        assert_eq!(time_for(UNAWAITED_MAX + 1, &busy, unawaited).await, work + TURN * 3);
    }

    #[tokio::test(start_paused = true)]
    async fn small_transactions_behind_a_large_one_do_not_wait_for_its_turns() {
        let (range, began) = (Range { is_busy: true, ..Default::default() }, Instant::now());
        let mut lot = intents([Span::new("a", "k"), Span::new("k", "t")]);
        lot.push(ResolveIntent { span: Span::point("z"), txn_id: "small".into(), ..Default::default() });
        resolve_with(&range, lot, Haste::Unawaited(&Unawaited::default())).await.unwrap();
        assert_eq!(*range.key_resolved_at.lock(), Some(began + COMMAND * 2));
    }
}
