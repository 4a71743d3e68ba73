//! Writes one site's share of a step: first the layers of its rows and of the catalog, and later those of its sequences and the root.
//!
//! Sequences come last, and are read up to the present. A transaction may draw a value after the timestamp at which it commits, and a
//! restored sequence must not hand that value out again.
//!
//! A small piece of the log leaves large new secondary indexes out, so that their copy does not hold it up. It does not follow their
//! changes either: the gap in their layers is what tells a restore to build them from the rows.
//!
//! Every step follows the rows on standby, and a full backup copies them. So every chain of roots leads from a copy that was made during
//! the standby to the switch, and the piece with the switch only has to name that copy.

use crate::context::Context;
use crate::events::DeletionCounter;
use crate::failure::{not_now, of_bucket};
use crate::history::{History, counters_span};
use crate::life::{Life, Lives, Return};
use crate::order::{About, Answer, Commit, CopyStandby, Order, Step, layers_of};
use crate::placement::{is_displaced, site_name};
use crate::records;
use catalog::backup::Site;
use catalog::reserved;
use futures::future::try_join;
use futures::{StreamExt, TryFutureExt, TryStreamExt, stream};
use kv::changes::Version;
use kv::key::{INDEX_PREFIX_LEN, domicile_row};
use kv::{DomicileDescriptor, DomicileId, Key, Span, Timestamp};
use layers::object::Format;
use layers::{ErrorKind, Kind, LayerRef, LayerWriter, Root, RootName, Series, Stack, Window};
use parking_lot::Mutex;
use prost::Message;
use schema::Report;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::sleep;
use txn::{ChangesOptions, ChangesReader, ChangesSource, Hindered, ReaderOptions};

const DOMICILES_AT_ONCE: usize = 8;
const PAGE_BYTES: u64 = 2 << 20;
/// What is read ahead while a file is packed and sent: about the next file.
const READ_AHEAD_BYTES: usize = 8 << 20;
/// Of new secondary indexes, a small piece of the log copies so much in each domicile.
const NEW_INDEX_BYTES_MAX: usize = 1 << 20;
/// How often a reader is asked what it waits for.
const NOTE_EVERY: Duration = Duration::from_secs(1);
/// How often a long copy checks that its site is still within the border.
const BORDER_CHECK_EVERY: Duration = Duration::from_secs(2);
/// A full backup that takes longer estimates how many rows it has.
const ESTIMATE_AFTER: Duration = Duration::from_secs(2);

/// How far a full backup has come with a domicile.
#[derive(Clone, PartialEq, Message)]
struct Position {
    /// It counts only for this bucket and window.
    #[prost(message, required, tag = "1")]
    site: Site,
    #[prost(message, required, tag = "2")]
    window: Window,
    /// The layers hold all lesser keys.
    #[prost(bytes = "bytes", tag = "3")]
    next: Key,
    #[prost(message, repeated, tag = "4")]
    layers: Vec<LayerRef>,
}

/// Sorted spans, and the time that is read of them. From zero it is a copy.
struct Read {
    spans: Vec<Span>,
    from: Timestamp,
    to: Timestamp,
}

struct Writing<'a> {
    cx: &'a Context,
    site: &'a Site,
    series: Series,
    step: &'a Step,
    report: &'a Report,
    /// Each of its layers may be large, and so needs a turn at the site.
    takes_turns: bool,
    history: Arc<History>,
    deletions: Mutex<DeletionCounter>,
}

pub async fn write(cx: &Context, order: &Order, step: &Step, report: &Report) -> SqlResult<Answer> {
    let writing = Writing { takes_turns: !step.is_current, ..Writing::begin(cx, order, step, report).await? };
    writing.check_bucket().await?;
    let mut shares = writing.shares();
    for (domicile, lives) in &mut shares {
        lives.remove(&counters_span(*domicile));
    }
    let spans: Vec<Span> = shares.iter().flat_map(|(_, lives)| lives.keys().cloned()).collect();

    let writes: Vec<_> = shares.iter().map(|(domicile, lives)| writing.rows(*domicile, lives)).collect();
    let written =
        stream::iter(writes).buffer_unordered(DOMICILES_AT_ONCE).try_collect::<Vec<Vec<LayerRef>>>();
    let mut layers = tokio::select! {
        biased;
        written = written => written?.concat(),
        never = writing.estimate(spans) => match never {},
    };
    report.set_left(0);

    let domiciles = shares.iter().map(|(domicile, _)| *domicile).collect();
    Box::pin(super::ledger::copy(cx, &order.site, step, domiciles)).await?;

    let rows = layers.iter().map(|layer| layer.versions).sum();
    layers.push(writing.catalog().await?);
    let deletions = writing.deletions.lock().largest();
    Ok(Answer { rows, layers, deletions, ..Default::default() })
}

pub async fn copy_standby(
    cx: &Context,
    order: &Order,
    asked: &CopyStandby,
    report: &Report,
) -> SqlResult<Answer> {
    // The log waits for this copy, and must not wait for the turns that a restore keeps.
    let (step, writing) = (&asked.step, Writing::begin(cx, order, &asked.step, report).await?);
    let mut shares = writing.shares();
    for (_, lives) in &mut shares {
        lives.retain(|_, life| life.standby_for == Some(asked.job_id));
    }

    let writes: Vec<_> =
        shares.iter().map(|(domicile, lives)| writing.spans(*domicile, lives, step.window, None)).collect();
    let written =
        stream::iter(writes).buffer_unordered(DOMICILES_AT_ONCE).try_collect::<Vec<Vec<LayerRef>>>().await?;
    Ok(Answer { layers: written.concat(), ..Default::default() })
}

pub async fn commit(cx: &Context, order: &Order, commit: &Commit, report: &Report) -> SqlResult<Answer> {
    let (step, mut layers) = (&commit.step, commit.layers.clone());
    let writing = Writing::begin(cx, order, step, report).await?;

    for (domicile, mut lives) in writing.shares() {
        lives.retain(|span, _| *span == counters_span(domicile));

        // A backup dates no copy back, because retention spares only those of its layers that reach to its moment.
        let is_new = lives.values().any(|life| life.last_start() > step.window.from);
        let mut from = step.start();
        if is_new && !step.window.has_history {
            from = step.window.to;
            layers.extend(writing.spans(domicile, &lives, Window::copy(from), None).await?);
        }
        if from < commit.counters_until {
            let window = Window::history(from, commit.counters_until);
            layers.extend(writing.spans(domicile, &lives, window, None).await?);
        }
    }

    let root = Root::new(step.name(), layers, step.about.encode_to_vec().into());
    let standing = writing.series.commit(&root).await.map_err(of_bucket)?;
    if step.about.is_manual() == Some(true) && About::of(&standing)?.is_manual() == Some(false) {
        return Err(not_now(
            "a schedule has a backup of exactly this time, which will expire; choose another time",
        ));
    }
    Ok(Answer { bytes: standing.layers.iter().map(|layer| layer.stored_bytes).sum(), ..Default::default() })
}

impl<'a> Writing<'a> {
    /// # Errors
    /// 40001: the order has outlived a repair with data loss.
    async fn begin(cx: &'a Context, order: &'a Order, step: &'a Step, report: &'a Report) -> SqlResult<Self> {
        if step.about.epoch != cx.epoch().await? {
            let text = "the backup began before a repair with data loss, and starts again";
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }

        let (site, series) = (&order.site, cx.series(&order.site, &order.series).await?);
        let history = cx.histories.read(&cx.db, step.about.database_id, step.start(), step.window.to).await?;
        let format = if history.has_super_regions() { Format::WithSuperRegions } else { Format::Original };
        Ok(Writing {
            cx,
            site,
            series: series.with_format(format),
            step,
            report,
            takes_turns: false,
            history,
            deletions: Mutex::default(),
        })
    }

    /// Fails before any row is sent if the bucket cannot take a root, or if either end of the log's chain cannot be read.
    async fn check_bucket(&self) -> SqlResult<()> {
        let Writing { cx, site, step, .. } = *self;
        cx.require_folder(site, &step.expected).await?;
        if step.kind() != Kind::Log {
            let repository = cx.open(site).await?;
            return repository.probe(&**cx.db.entropy()).await.map_err(of_bucket);
        }

        let full = step.full_backups.get(&site.id()).filter(|at| !at.is_zero());
        let mut ends =
            Vec::from_iter(full.map(|at| RootName { window: Window::copy(*at), kind: Kind::Full }));
        ends.extend(step.previous.map(|window| RootName { window, kind: Kind::Log }));
        self.series.roots(&ends).await.map(drop).map_err(of_bucket)
    }

    /// The domiciles of this site.
    fn shares(&self) -> Vec<(DomicileId, Lives)> {
        let is_own = |domicile: &DomicileId| self.step.about.homes.get(&domicile.0) == Some(&self.site.id());
        self.history
            .lives_for(self.step.window)
            .into_iter()
            .filter(|(domicile, _)| is_own(domicile))
            .collect()
    }

    async fn rows(&self, domicile: DomicileId, lives: &Lives) -> SqlResult<Vec<LayerRef>> {
        let mut lives = lives.clone();
        if self.step.is_current {
            let left_out = self.large_new_indexes(&lives).await?;
            for span in left_out {
                lives.remove(&span);
            }
        }

        let position_key =
            (self.step.kind() == Kind::Full).then(|| records::position_key(domicile, self.step.job_id));
        self.spans(domicile, &lives, self.step.window, position_key).await
    }

    /// The secondary indexes that would begin with a copy, if together they exceed `NEW_INDEX_BYTES_MAX`. Otherwise none.
    async fn large_new_indexes(&self, lives: &Lives) -> SqlResult<Vec<Span>> {
        let new: Vec<(&Span, &Life)> =
            lives.iter().filter(|(_, life)| life.last_start() > self.step.window.from).collect();
        if new.is_empty() {
            return Ok(Vec::new());
        }
        let (secondary, mut copied) =
            (self.history.secondary_spans(), BTreeMap::<Timestamp, Vec<Span>>::new());
        for (span, life) in new {
            if secondary.contains(span) {
                copied.entry(life.last_start()).or_default().push(span.clone());
            }
        }

        let hindered = Hindered::default();
        let are_large = tokio::select! {
            biased;
            are_large = self.are_large(&copied, &hindered) => are_large?,
            never = self.show(&hindered, "") => match never {},
        };
        Ok(if are_large { copied.into_values().flatten().collect() } else { Vec::new() })
    }

    /// Reads each list of spans as of its time, until the bound is passed.
    async fn are_large(
        &self,
        copied: &BTreeMap<Timestamp, Vec<Span>>,
        hindered: &Hindered,
    ) -> SqlResult<bool> {
        let mut bytes = 0;
        for (to, spans) in copied {
            let read = Read { spans: spans.clone(), from: Timestamp::ZERO, to: *to };
            let mut reader = self.reader(&read, spans.clone(), Window::copy(*to), hindered);
            while let Some(page) = reader.next_page().await? {
                bytes += page.iter().map(stored_bytes).sum::<usize>();
                if bytes > NEW_INDEX_BYTES_MAX {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The layers that cover spans in a window. A span that is new in it begins with a copy.
    async fn spans(
        &self,
        domicile: DomicileId,
        lives: &Lives,
        window: Window,
        position_key: Option<Key>,
    ) -> SqlResult<Vec<LayerRef>> {
        let (mut copied, mut followed) = (BTreeMap::<Timestamp, Vec<Span>>::new(), Vec::new());
        for (span, life) in lives {
            let since = if window.has_history { life.since } else { life.last_start() };
            let awaits_switch = window.has_history && life.begins_on_standby;
            let is_new = window.is_copy() || (since > window.from && !awaits_switch);
            if is_new {
                copied
                    .entry(if window.has_history { since } else { window.to })
                    .or_default()
                    .push(span.clone());
            }
            if !is_new || window.has_history {
                followed.push(span.clone());
            }
        }

        // No moment before a span's life asks for it. So the copies may all stand at the window's start, and share a layer.
        let copies = Window::copy(if window.has_history { window.from } else { window.to });
        let reads: Vec<Read> =
            copied.into_iter().map(|(to, spans)| Read { spans, from: Timestamp::ZERO, to }).collect();
        let date_back = |page: &mut Vec<Version>| {
            page.iter_mut().for_each(|version| version.at = version.at.min(copies.to))
        };
        let mut layers = self.layers(domicile, copies, reads, &date_back, position_key).await?;
        if window.has_history {
            layers.extend(self.copies_at_returns(domicile, lives, window.from).await?);
        }

        if !followed.is_empty() {
            let is_short = |life: &Life| life.since > window.from || life.until != Timestamp::MAX;
            let short: BTreeMap<Key, &Life> = lives
                .iter()
                .filter(|(_, life)| is_short(life))
                .map(|(span, life)| (span.start.clone(), life))
                .collect();
            let is_alive = |version: &Version| {
                let life = version.key.get(..INDEX_PREFIX_LEN).and_then(|prefix| short.get(prefix));
                life.is_none_or(|life| life.since < version.at && version.at <= life.until)
            };
            let keep_alive = |page: &mut Vec<Version>| {
                page.retain(&is_alive);
                self.deletions.lock().count(&self.history, page);
            };

            let reads = vec![Read { spans: followed, from: window.from, to: window.to }];
            layers.extend(self.layers(domicile, window, reads, &keep_alive, None).await?);
        }
        Ok(layers)
    }

    /// A restore may build on a backup that was made before a standby or during a break, and so lacks the span.
    async fn copies_at_returns(
        &self,
        domicile: DomicileId,
        lives: &Lives,
        after: Timestamp,
    ) -> SqlResult<Vec<LayerRef>> {
        let mut returning = BTreeMap::<Return, Vec<Span>>::new();
        for (span, life) in lives {
            for start in life.returns.iter().filter(|start| start.at > after) {
                returning.entry(*start).or_default().push(span.clone());
            }
        }

        let (mut layers, unchanged) = (Vec::new(), |_: &mut Vec<Version>| {});
        for (start, spans) in returning {
            if let Some(made) = self.made_on_standby(domicile, start, &spans).await? {
                layers.extend(made);
                continue;
            }
            let reads = vec![Read { spans, from: Timestamp::ZERO, to: start.at }];
            layers.extend(self.layers(domicile, Window::copy(start.at), reads, &unchanged, None).await?);
        }
        Ok(layers)
    }

    /// The layers of a copy that serves all of `spans` at their return. Only the bucket can tell, since it may be another one by now.
    async fn made_on_standby(
        &self,
        domicile: DomicileId,
        start: Return,
        spans: &[Span],
    ) -> SqlResult<Option<Vec<LayerRef>>> {
        let copies = &self.step.standby_copies;
        let found =
            copies.iter().find(|copy| Some(copy.job_id) == start.after_standby_for && copy.at < start.at);
        let Some(copy) = found else { return Ok(None) };
        let mut layers = layers_of(copy);
        layers.retain(|layer| layer.domicile() == domicile);

        let loaded = Stack::load(&self.series, &layers).await;
        match loaded {
            Ok(stack) => Ok(spans.iter().all(|span| stack.covers(span, copy.at)).then_some(layers)),
            Err(error) if error.kind() == ErrorKind::Transient => Err(of_bucket(error)),
            Err(error) => {
                tracing::warn!(job = copy.job_id, %error, "the log copies the new rows of a job again");
                Ok(None)
            }
        }
    }

    /// Writes what `reads` yield, after `adjust`. With a `position_key` there is one read, and it goes on where an earlier one stood.
    async fn layers(
        &self,
        domicile: DomicileId,
        window: Window,
        reads: Vec<Read>,
        adjust: &(dyn Fn(&mut Vec<Version>) + Send + Sync),
        position_key: Option<Key>,
    ) -> SqlResult<Vec<LayerRef>> {
        if reads.is_empty() {
            return Ok(Vec::new());
        }
        let mut position = Position { site: self.site.clone(), window, ..Default::default() };
        if let Some(key) = &position_key {
            let stored: Option<Position> = records::get(&self.cx.db, key.clone()).await?;
            position = stored
                .filter(|stored| stored.site == *self.site && stored.window == window)
                .unwrap_or(position);
        }

        let writer = LayerWriter::new(&self.series, domicile, window);
        let turn = self.turn().await;
        if self.takes_turns {
            Box::pin(self.check_border(domicile)).await?;
        }

        let mut sink = Sink { writing: self, domicile, writer, position, position_key, turn };
        let hindered = Hindered::default();
        let holds_log = self.step.is_current && window.is_copy();
        let otherwise = if holds_log { "waits for the first copy of new or rewritten tables" } else { "" };
        let written = async {
            for read in reads {
                sink.take(read, adjust, &hindered).await?;
            }
            Ok::<_, SqlError>(())
        };
        tokio::select! {
            biased;
            written = written => written?,
            error = Box::pin(self.until_displaced(domicile)) => return Err(error),
            never = self.show(&hindered, otherwise) => match never {},
        }

        self.report.set_note(String::new());
        let Sink { writer, mut position, turn: _turn, .. } = sink;
        position.layers.push(writer.finish().await.map_err(of_bucket)?);
        Ok(position.layers)
    }

    /// # Errors
    /// 55000: since the step was planned, a database with super regions has put this site outside the domicile's border.
    async fn check_border(&self, domicile: DomicileId) -> SqlResult<()> {
        let row = records::get::<DomicileDescriptor>(&self.cx.db, domicile_row(domicile)).await?;
        let Some(now) = row else { return Ok(()) };
        if !is_displaced(self.site, self.history.domiciles().get(&domicile).unwrap_or(&now), &now) {
            return Ok(());
        }

        let databases = Box::pin(schema::domiciles::databases(&self.cx.db)).await?;
        if databases.iter().any(|own| own.domiciles().contains(&domicile) && !own.super_regions.is_empty()) {
            let site = site_name(self.site);
            return Err(not_now(format!(
                "{site} is outside the new border of {}; start the backup again",
                now.name
            )));
        }
        Ok(())
    }

    /// Repeats `check_border`, so that a long backup does not go on sending rows across a new border.
    async fn until_displaced(&self, domicile: DomicileId) -> SqlError {
        loop {
            sleep(BORDER_CHECK_EVERY).await;
            if let Err(error) = self.check_border(domicile).await
                && !error.is_transient()
            {
                return error;
            }
        }
    }

    async fn turn(&self) -> Option<OwnedSemaphorePermit> {
        if self.takes_turns { Some(self.cx.turn_at(self.site).await) } else { None }
    }

    fn reader(&self, read: &Read, spans: Vec<Span>, window: Window, hindered: &Hindered) -> ChangesReader {
        let is_near = self.step.is_current && read.to <= self.step.window.to;
        let options = ReaderOptions {
            source: if is_near { ChangesSource::NearReplicas } else { ChangesSource::Leaseholders },
            newest_only: !window.has_history,
            keeps_references: window.has_history && self.step.keeps_references,
            pages: ChangesOptions { bytes_max: PAGE_BYTES, ..Default::default() },
            hindered: hindered.clone(),
            ..Default::default()
        };
        ChangesReader::new(self.cx.db.clone(), spans, read.from, read.to, options)
    }

    /// Keeps the report's note in step with what a reader waits for. While it waits for nothing, the note is `otherwise`.
    async fn show(&self, hindered: &Hindered, otherwise: &str) -> Infallible {
        let mut is_shown = false;
        loop {
            sleep(NOTE_EVERY).await;
            let note = hindered
                .get()
                .map_or_else(|| otherwise.to_owned(), |hindrance| format!("waits for {hindrance}"));
            if !note.is_empty() || is_shown {
                is_shown = !note.is_empty();
                self.report.set_note(note);
            }
        }
    }

    /// Tells the report how many rows are left. Nothing depends on it, so an error only leaves the number open.
    async fn estimate(&self, spans: Vec<Span>) -> Infallible {
        if self.step.kind() == Kind::Full {
            let (done_before, mut total) = (self.report.rows_done(), 0u64);
            sleep(ESTIMATE_AFTER).await;
            for span in spans {
                total += Box::pin(schema::estimated_rows(&self.cx.db, span)).await.unwrap_or(0);
            }
            self.report.set_left((total + done_before).saturating_sub(self.report.rows_done()));
        }
        std::future::pending().await
    }

    /// Each site has the whole catalog, so that it can restore its rows without asking another.
    async fn catalog(&self) -> SqlResult<LayerRef> {
        let (history, Window { from, to, .. }) = (&self.history, self.step.window);
        let window = if from.is_zero() { Window::copy(to) } else { Window::history(from, to) };
        let mut writer = LayerWriter::new(&self.series, DomicileId::SYSTEM, window);
        writer.push(history.versions(from)).await.map_err(of_bucket)?;

        for (sha256, at) in history.digests(from) {
            let key = reserved::policy_code_key(&sha256);
            let value = records::reader(&self.cx.db, at.max(history.from)).get(key.clone()).await?;
            let code =
                Vec::from_iter(value.map(|code| Version { key, at, value: Some(code), previous: None }));
            writer.push(code).await.map_err(of_bucket)?;
        }

        writer.cover(reserved::descriptor_span());
        writer.cover(reserved::policy_code_span());
        writer.finish().await.map_err(of_bucket)
    }
}

/// The layers of one window in one domicile, while they are written.
struct Sink<'a> {
    writing: &'a Writing<'a>,
    domicile: DomicileId,
    writer: LayerWriter,
    position: Position,
    position_key: Option<Key>,
    turn: Option<OwnedSemaphorePermit>,
}

impl Sink<'_> {
    async fn take(
        &mut self,
        read: Read,
        adjust: &(dyn Fn(&mut Vec<Version>) + Send + Sync),
        hindered: &Hindered,
    ) -> SqlResult<()> {
        let Writing { report, .. } = *self.writing;
        let mut uncovered = split_at(read.spans.clone(), &self.position.next).1;
        let mut reader = self.writing.reader(&read, uncovered.clone(), self.position.window, hindered);

        let (mut next, mut last_key) = (read_ahead(&mut reader).await?, Key::new());
        while let Some(mut page) = next {
            // All versions of a key lie in one layer.
            if let Some(first) = page.first().filter(|first| self.writer.is_full() && first.key > last_key) {
                let (before, after) = split_at(uncovered, &first.key);
                uncovered = after;
                self.next_layer(before, &first.key).await?;
            }
            last_key = page.last().map(|version| version.key.clone()).unwrap_or_default();

            adjust(&mut page);
            report.advance(page.len() as u64);
            let pushed = self.writer.push(page).map_err(of_bucket);
            next = try_join(read_ahead(&mut reader), pushed).await?.0;
        }

        uncovered.into_iter().for_each(|span| self.writer.cover(span));
        self.position.next = Key::new();
        Ok(())
    }

    /// Finishes the layer, which has all of `covered`, and begins another at `next`. Tasks that wait for a turn go first.
    async fn next_layer(&mut self, covered: Vec<Span>, next: &Key) -> SqlResult<()> {
        let new = LayerWriter::new(&self.writing.series, self.domicile, self.position.window);
        let mut full = std::mem::replace(&mut self.writer, new);
        covered.into_iter().for_each(|span| full.cover(span));
        self.position.layers.push(full.finish().await.map_err(of_bucket)?);

        self.position.next = Key::copy_from_slice(next);
        if let Some(key) = &self.position_key {
            self.writing.cx.db.put(key.clone(), self.position.encode_to_vec()).await?;
        }

        drop(self.turn.take());
        self.turn = self.writing.turn().await;
        Ok(())
    }
}

/// The versions of the next pages, at least one; `None` after the last.
async fn read_ahead(reader: &mut ChangesReader) -> SqlResult<Option<Vec<Version>>> {
    let (mut versions, mut bytes) = (Vec::new(), 0);
    while bytes < READ_AHEAD_BYTES {
        let Some(mut page) = reader.next_page().await? else { break };
        bytes += page.iter().map(|version| size_of::<Version>() + stored_bytes(version)).sum::<usize>();
        versions.append(&mut page);
    }
    Ok((!versions.is_empty()).then_some(versions))
}

fn stored_bytes(version: &Version) -> usize {
    version.key.len() + version.value.as_ref().map_or(0, |value| value.len())
}

/// The parts of spans below a key, and from it on.
pub fn split_at(spans: Vec<Span>, key: &Key) -> (Vec<Span>, Vec<Span>) {
    let (mut before, mut after) = (Vec::new(), Vec::new());
    for Span { start, end } in spans {
        if start < *key {
            before.push(Span::new(start.clone(), end.clone().min(key.clone())));
        }
        if end > *key {
            after.push(Span::new(start.max(key.clone()), end));
        }
    }
    (before, after)
}
