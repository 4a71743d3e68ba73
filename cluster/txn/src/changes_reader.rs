//! Reads all changes of many spans between two timestamps, in the order of their keys.
//!
//! A reply to `Changes` is final only up to a time of its range's choice. This reader hands on nothing until the reply is final up to
//! the wanted time, and says meanwhile what it waits for. It holds one page at most, however slow its caller is.

use crate::{
    Db, TxnError,
    changes::{ChangesAt, ChangesOptions, StreamOptions},
};
use futures::future::BoxFuture;
use kv::{
    BatchRequest, Header, Key, RangeId, Reply, Request, Span, Timestamp, TxnId,
    changes::{Changes, ChangesReply, Version},
    key,
    request::RangeInfo,
};
use parking_lot::Mutex;
use std::{fmt, sync::Arc, time::Duration};
use tokio::time::Instant;

/// Of one request.
const TIMEOUT_MS: u64 = 20_000;
/// Of a request that only helps.
const HINT_TIMEOUT_MS: u64 = 1_000;
/// The pauses before a page is asked for again.
const PAUSE_FIRST: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// A replica that has not closed the wanted time after so long is cut off or behind, and its leaseholder is asked instead.
const CLOSING_WAIT_MAX: Duration = Duration::from_secs(15);
/// A range whose leader knows of a reader closes the past up to so long ago at least.
const CLOSED_LAG_MAX_NS: u64 = 11_000_000_000;
/// The least time between two announcements.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(5);

/// Who answers a reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ChangesSource {
    /// `ChangesAt::Exactly`: for one read of much.
    #[default]
    Leaseholders,
    /// `ChangesAt::Closed`: for reads that follow each other. A copy still comes from the leaseholders, because a replica may have
    /// closed a time and yet lack what was ingested below it.
    NearReplicas,
}

/// What a reader waits for. It holds no key, so every region may see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hindrance {
    /// `None`: no replica has said which it is.
    pub range: Option<RangeId>,
    pub table_id: key::TableId,
    pub awaited: Awaited,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// The oldest transaction of unknown fate that has intents in the range.
    Transaction {
        id: TxnId,
        start: Timestamp,
    },
    ClosedTimestamp,
    /// The last request has failed.
    Answer,
}

/// It reads well after "waits for".
impl fmt::Display for Hindrance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let range = self.range.map_or("a range".to_owned(), |id| format!("range {id}"));
        match self.awaited {
            Awaited::Transaction { id, .. } => write!(f, "transaction {id} in {range}")?,
            Awaited::ClosedTimestamp => write!(f, "the closed timestamp of {range}")?,
            Awaited::Answer => write!(f, "an answer from {range}")?,
        }
        write!(f, " (table {})", self.table_id)
    }
}

/// Where a reader shows what it waits for. Clones show the same.
#[derive(Clone, Debug, Default)]
pub struct Hindered(Arc<Mutex<Option<Hindrance>>>);

impl Hindered {
    pub fn get(&self) -> Option<Hindrance> {
        *self.0.lock()
    }

    fn set(&self, hindrance: Option<Hindrance>) {
        *self.0.lock() = hindrance;
    }
}

#[derive(Clone, Debug, Default)]
pub struct ReaderOptions {
    pub source: ChangesSource,
    /// See `Changes::newest_only`: from timestamp zero it makes a copy.
    pub newest_only: bool,
    /// See `Changes::keeps_references`.
    pub keeps_references: bool,
    /// See `Changes::logs_only`. Logs are in the primary index and in `change_log::INDEX`.
    pub logs_only: bool,
    /// A copy also asks for the tables of a domicile in shared requests. Each gap between its spans then costs up to one page.
    pub joins_spans: bool,
    /// A `timeout_ms` of 0 stands for 20 s, and `is_background` holds for all readers but streams.
    pub pages: ChangesOptions,
    pub hindered: Hindered,
    /// Set by a change stream, which also gets `Version::previous`.
    pub stream: Option<StreamOptions>,
}

/// Yields each version of its spans once: by key, and for each key the oldest first.
pub struct ChangesReader {
    db: Db,
    options: ReaderOptions,
    /// In order. Requests may cover the gaps between them too.
    spans: Vec<Span>,
    to: Timestamp,
    /// The next request lies last.
    unread: Vec<Changes>,
    /// For the next request, so far.
    waited: Duration,
    has_waited: bool,
    announced: Option<Instant>,
    writer_age_ns: u64,
}

impl ChangesReader {
    /// Reads `(from, to]`. The spans are no points, and `to` does not lie far ahead. Every cell must be of release 0.9 or later.
    ///
    /// # Panics
    /// Two of the spans overlap.
    pub fn new(
        db: Db,
        mut spans: Vec<Span>,
        from: Timestamp,
        to: Timestamp,
        mut options: ReaderOptions,
    ) -> ChangesReader {
        // Joining spans and routing across a border both need a start that names an index. No key of a table is shorter.
        for span in
            spans.iter_mut().filter(|span| options.logs_only && span.start.len() < key::INDEX_PREFIX_LEN)
        {
            let mut start = span.start.to_vec();
            start.resize(key::INDEX_PREFIX_LEN, 0);
            span.start = start.into();
        }
        spans.retain(|span| from < to && span.start < span.end);
        spans.sort();
        assert!(spans.windows(2).all(|pair| pair[0].end <= pair[1].start), "spans of changes overlap");

        let mut any = Changes { from, newest_only: options.newest_only, ..Default::default() };
        if any.is_copy() {
            options.source = ChangesSource::Leaseholders;
        }
        any.keeps_references = options.keeps_references;
        any.logs_only = options.logs_only;
        let is_stream = options.stream.is_some() && !any.is_copy();
        any.with_previous = is_stream && !any.logs_only;
        any.is_followed = is_stream || options.source == ChangesSource::NearReplicas;

        // The tables of a domicile share requests, so a quiet database costs one for each range. A copy would pay for the gaps.
        let joins_spans = options.joins_spans || !any.is_copy();
        let mut unread: Vec<Changes> = Vec::new();
        for span in spans.iter().rev() {
            match unread.last_mut() {
                Some(next) if joins_spans && are_tables_of_one_domicile(span, &next.span) => {
                    next.span.start = span.start.clone();
                }
                _ => unread.push(Changes { span: span.clone(), ..any.clone() }),
            }
        }
        ChangesReader {
            db,
            options,
            spans,
            to,
            unread,
            waited: Duration::ZERO,
            has_waited: false,
            announced: None,
            writer_age_ns: 0,
        }
    }

    /// The greatest `ChangesReply::writer_age_ns` so far.
    pub fn writer_age_ns(&self) -> u64 {
        self.writer_age_ns
    }

    /// All versions of lesser keys have been yielded; `None`: all have.
    pub fn position(&self) -> Option<&Key> {
        self.unread.last().map(|ask| &ask.span.start)
    }

    /// The next versions, at least one; `None` after the last. It waits for as long as a range is not final.
    ///
    /// # Errors
    /// `BelowCollection`: some of the versions may be gone. After any other error, and after the future was dropped, the next call goes
    /// on where this one stood.
    pub fn next_page(&mut self) -> BoxFuture<'_, Result<Option<Vec<Version>>, TxnError>> {
        Box::pin(async move {
            while let Some(ask) = self.unread.last().cloned() {
                let mut page = self.send(&ask).await?;
                self.writer_age_ns = self.writer_age_ns.max(page.writer_age_ns);
                let Some(rest) = self.rest(&ask, &mut page) else {
                    self.wait(&ask, &page).await;
                    continue;
                };

                self.unread.pop();
                self.unread.extend(rest.into_iter().filter(|ask| ask.span.start < ask.span.end));
                self.waited = Duration::ZERO;
                self.options.hindered.set(None);

                page.versions.retain(|version| self.first_wanted(&version.key) == Some(&version.key));
                if !page.versions.is_empty() {
                    return Ok(Some(page.versions));
                }
            }
            Ok(None)
        })
    }

    fn source(&self) -> ChangesSource {
        if self.waited < CLOSING_WAIT_MAX { self.options.source } else { ChangesSource::Leaseholders }
    }

    async fn send(&self, ask: &Changes) -> Result<ChangesReply, TxnError> {
        self.db.clock().reach(self.to).await;
        let at = match self.source() {
            ChangesSource::Leaseholders => ChangesAt::Exactly(self.to),
            ChangesSource::NearReplicas => ChangesAt::Closed(self.to),
        };
        let stream = self.options.stream.as_ref();
        let mut pages = ChangesOptions {
            timeout_ms: Some(self.options.pages.timeout_ms).filter(|ms| *ms > 0).unwrap_or(TIMEOUT_MS),
            is_background: stream.is_none(),
            ..self.options.pages
        };
        // Writes that a stream has pushed look old at once. Asking about a parallel commit that is still under way would abort it.
        if stream.is_some() && !self.has_waited {
            pages.ask_after = Duration::MAX;
        }

        let page = self.db.changes_for(ask, at, pages, stream).await;
        if matches!(page, Err(TxnError::Unavailable { .. } | TxnError::StatementTimeout { .. })) {
            let range = self.range_of(&ask.span.start).await;
            self.show(range, &ask.span.start, Awaited::Answer);
        }
        page
    }

    /// The requests that take the place of `ask`, the next one last. It leaves in the page what can be yielded. `None`: the page is of
    /// no use, and the request must be repeated.
    fn rest(&self, ask: &Changes, page: &mut ChangesReply) -> Option<Vec<Changes>> {
        let part =
            |start: &Key, end: &Key| Changes { span: Span::new(start.clone(), end.clone()), ..ask.clone() };
        if page.resolved >= self.to {
            let start = page.resume.as_ref().and_then(|resume| self.first_wanted(&resume.start));
            return Some(Vec::from_iter(start.map(|start| part(start, &ask.span.end))));
        }

        // A key with more versions than fit into a page is read by itself, so that no other comes between its pages.
        let key = page.versions.first().filter(|_| !ask.newest_only)?.key.clone();
        let after = key::next(&key);
        if ask.span.start == key && ask.span.end == after {
            return Some(vec![Changes { from: page.resolved, ..ask.clone() }]);
        }
        if *page.resume.as_ref().map_or(&ask.span.end, |resume| &resume.start) != after {
            return None;
        }
        page.versions.clear();
        Some(vec![part(&after, &ask.span.end), part(&key, &after), part(&ask.span.start, &key)])
    }

    /// The least key of the spans from `key` on.
    fn first_wanted<'a>(&'a self, key: &'a Key) -> Option<&'a Key> {
        let span = self.spans.get(self.spans.partition_point(|span| span.end <= *key))?;
        Some(if *key < span.start { &span.start } else { key })
    }

    /// Shows why a page is not final, and pauses.
    async fn wait(&mut self, ask: &Changes, page: &ChangesReply) {
        let range = Some(RangeId(page.range_id));
        match page.undecided.first() {
            Some(txn) => {
                let (id, start) = (TxnId::from_slice(&txn.txn_id).unwrap_or_default(), txn.txn_start);
                self.show(range, &txn.span.start, Awaited::Transaction { id, start });
            }
            None => self.show(range, &ask.span.start, Awaited::ClosedTimestamp),
        }

        // A follower that has closed a part of the window answers by itself, so its leader has never heard of this reader.
        let now = self.db.clock().now().to_timestamp();
        let is_untold = page.resolved == ask.from || page.resolved.add_ns(CLOSED_LAG_MAX_NS) < now;
        let may_announce = self.source() == ChangesSource::NearReplicas
            && self.announced.is_none_or(|at| at.elapsed() >= ANNOUNCE_EVERY);
        if is_untold && page.undecided.is_empty() && may_announce {
            self.announce().await;
            self.announced = Some(Instant::now());
        }

        let pause = self.waited.clamp(PAUSE_FIRST, PAUSE_MAX);
        self.waited += pause;
        self.has_waited = true;
        tokio::time::sleep(pause).await;
    }

    fn show(&self, range: Option<RangeId>, key: &Key, awaited: Awaited) {
        let table_id = key::split_prefix(key).map_or(0, |(_, table, _, _)| table);
        self.options.hindered.set(Some(Hindrance { range, table_id, awaited }));
    }

    async fn range_of(&self, key: &Key) -> Option<RangeId> {
        let header = Header { follower_read: true, timeout_ms: HINT_TIMEOUT_MS, ..self.db.header() };
        let batch = BatchRequest::new(header, [Request::RangeInfo(RangeInfo { key: key.clone() })]);
        match self.db.sender().send(batch).await.ok()?.replies.pop()?.reply? {
            Reply::RangeInfo(info) => Some(info.range.id()),
            _ => None,
        }
    }

    /// Tells the ranges that are still to be read of this reader. A sleeping range begins to close timestamps some seconds after it was
    /// first asked, and so they all spend those seconds together. It asks for an instant that is not closed, so no version is read.
    async fn announce(&self) {
        let options =
            ChangesOptions { timeout_ms: HINT_TIMEOUT_MS, is_background: true, ..Default::default() };
        for ask in &self.unread {
            let mut untold = Some(ask.span.clone());
            while let Some(span) = untold {
                let now = self.db.clock().now().to_timestamp();
                let instant = Changes { span, from: now.prev(), ..ask.clone() };
                let page = self.db.changes(&instant, ChangesAt::Closed(now), options).await;
                untold = page.ok().and_then(|page| page.resume);
            }
        }
    }
}

fn are_tables_of_one_domicile(a: &Span, b: &Span) -> bool {
    let domicile = |span: &Span| {
        let (domicile, table, _, _) = key::split_prefix(&span.start).ok()?;
        (table >= key::TABLE_FIRST_USER).then_some(domicile)
    };
    domicile(a).is_some() && domicile(a) == domicile(b)
}
