//! Sends the requests that end locks, until no range has any left.
//!
//! The intents of a large write take many commands. Where nobody waits for them they are background work, and a busy cell lets each
//! wait for its turn.

use crate::Sender;
use futures::{StreamExt, stream::FuturesUnordered};
use kv::{BatchRequest, Bytes, Header, Key, KvError, Reply, Request, Span, request::ResolveIntent};
use std::collections::BTreeMap;
use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

/// Spans of one batch.
const RESOLVE_SPANS_MAX: usize = 128;
pub(super) const RESOLVE_TIMEOUT_MS: u64 = 20_000;
/// With more large writes than this to resolve, loads come faster than the share of background work allows, so all count as awaited.
const UNAWAITED_MAX: usize = 2;
/// Commands of one large write that are under way at once. Each takes tens of megabytes, and must finish within the timeout.
const COMMANDS_AT_ONCE_MAX: usize = 3;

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

/// Takes the ranges in turn. It works on both halves of a range's spans at once, so that the leaseholder evaluates one command while
/// the other is replicated.
async fn resolve_halves(
    sender: &dyn Sender,
    todo: Vec<ResolveIntent>,
    has_time: impl Fn() -> bool,
) -> Result<(), KvError> {
    let has_time = &has_time;
    let resolve_half = |mut todo: Vec<ResolveIntent>| async move {
        while !todo.is_empty() {
            let header =
                Header { is_background: true, is_awaited: !has_time(), ..system_header(RESOLVE_TIMEOUT_MS) };
            resolve_batch(sender, &mut todo, header).await?;
        }
        Ok::<(), KvError>(())
    };

    let mut running = FuturesUnordered::new();
    for half in halves_of_ranges(sender, todo) {
        if running.len() == COMMANDS_AT_ONCE_MAX {
            running.next().await.transpose()?;
        }
        running.push(resolve_half(half));
    }
    while running.next().await.transpose()?.is_some() {}
    Ok(())
}

/// Cuts the spans at the borders of ranges, and halves the list of each range. Spans in unknown ranges count as one range.
fn halves_of_ranges(sender: &dyn Sender, mut todo: Vec<ResolveIntent>) -> Vec<Vec<ResolveIntent>> {
    let mut by_range: BTreeMap<Option<Key>, Vec<ResolveIntent>> = BTreeMap::new();
    while let Some(mut intent) = todo.pop() {
        let range_end = sender.end_of_part(&intent.span.start);
        if let Some(border) = range_end.clone().filter(|end| *end < intent.span.end) {
            let end = std::mem::replace(&mut intent.span.end, border.clone());
            todo.push(ResolveIntent { span: Span::new(border, end), ..intent.clone() });
        }
        by_range.entry(range_end).or_default().push(intent);
    }

    let mut halves = Vec::new();
    for mut lower in by_range.into_values() {
        lower.sort_by(|a, b| a.span.cmp(&b.span));
        let upper = lower.split_off(lower.len() / 2);
        halves.extend([lower, upper]);
    }
    halves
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
    use kv::{BatchReply, reply::DoneReply};
    use parking_lot::Mutex;
    use tokio::time::{Duration, Instant};

    const COMMAND: Duration = Duration::from_millis(100);
    const TURN: Duration = Duration::from_millis(300);

    /// Resolves one key of the first interval in each command, and then has no room for the spans behind it.
    #[derive(Default)]
    struct Range {
        is_busy: bool,
        /// Each letter is a range of its own.
        is_split: bool,
        key_resolved_at: Mutex<Option<Instant>>,
    }

    #[async_trait::async_trait]
    impl Sender for Range {
        fn end_of_part(&self, key: &Key) -> Option<Key> {
            self.is_split.then(|| vec![key[0] + 1].into())
        }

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
    async fn a_large_write_is_resolved_in_a_few_ranges_at_a_time() {
        let ranges = Range { is_split: true, ..Default::default() };
        let halves = halves_of_ranges(&ranges, intents([Span::new("ax", "cx"), Span::point("cz")]));
        let pieces = [Span::new("ax", "b"), Span::new("b", "c"), Span::new("c", "cx"), Span::point("cz")];
        assert_eq!(halves.concat(), intents(pieces));

        // The first command leaves nine ranges, which take three rounds.
        assert_eq!(time_for(1, &ranges, Haste::Awaited).await, COMMAND * 4);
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
