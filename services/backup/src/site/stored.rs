//! The backups of one bucket that lead to a moment.

use crate::context::Context;
use crate::failure::{not_now, of_bucket, with_last_whole};
use crate::history::public_spans;
use crate::moment;
use crate::order::{About, Answer, Entry, Found, Order, Part, ReadCatalog, Verify};
use crate::placement::site_name;
use crate::selection;
use crate::transplant::Transplant;
use catalog::{Descriptor, reserved};
use kv::changes::Version;
use kv::{DomicileId, Key, Timestamp, key};
use layers::{Depth, ErrorKind, LayerRef, Root, Series, Stack, Timeline};
use schema::Report;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// Of one answer with rows of the catalog, unless a single row is larger.
const ANSWER_BYTES: usize = 2 << 20;

pub struct Stored {
    series: Series,
    moment: Timestamp,
    timeline: Timeline,
    /// The full backup first.
    roots: Vec<Root>,
}

impl Stored {
    /// # Errors
    /// 55000: the bucket cannot restore this moment.
    pub async fn open(cx: &Context, order: &Order, moment: Timestamp) -> SqlResult<Stored> {
        let series = cx.series(&order.site, &order.series).await?;
        let timeline = series.timeline().await.map_err(of_bucket)?;
        let Some(chain) = timeline.chain(moment) else {
            let (site, at) = (site_name(&order.site), moment::text(moment));
            return Err(not_now(format!("{site} has no backup of {at} in series {}", order.series)));
        };

        let mut stored = Stored { series, moment, timeline, roots: Vec::new() };
        let roots = stored.series.roots(&chain).await;
        stored.roots = stored.explained(roots).await?;
        Box::pin(stored.skip_backups_for_other_sites()).await?;
        Ok(stored)
    }

    /// Starts from an older full backup if the newest one has put a domicile into another site than the log after it has.
    ///
    /// This happens if the sites change while a full backup runs, or before one is taken AS OF SYSTEM TIME. Without an older chain
    /// the present one stays, because it still restores the other domiciles.
    async fn skip_backups_for_other_sites(&mut self) -> SqlResult<()> {
        let Some(last) = self.roots.last().map(About::of).transpose()? else { return Ok(()) };
        loop {
            let mut skipped = Vec::new();
            for root in &self.roots {
                if !last.continues(&About::of(root)?) {
                    skipped.push(root.name());
                }
            }
            if skipped.is_empty() {
                return Ok(());
            }

            let rest = self.timeline.without(|name| skipped.contains(name));
            let Some(chain) = rest.chain(self.moment) else { return Ok(()) };
            self.timeline = rest;
            let roots = self.series.roots(&chain).await;
            self.roots = self.explained(roots).await?;
        }
    }

    pub fn layers_of(&self, domicile: DomicileId) -> Vec<LayerRef> {
        self.roots.iter().flat_map(|root| root.layers_of(domicile)).collect()
    }

    /// The ids of the tables that hold exported values in a domicile. One may occur several times.
    pub fn exported_table_ids(&self, domicile: DomicileId) -> SqlResult<Vec<u32>> {
        let mut ids = Vec::new();
        for root in &self.roots {
            let exports = About::of(root)?.exports.into_iter();
            ids.extend(exports.filter(|own| own.domicile_id == domicile.0).map(|own| own.table_id));
        }
        Ok(ids)
    }

    pub async fn stack(&self, domicile: DomicileId) -> SqlResult<Stack> {
        let layers = self.layers_of(domicile);
        let loaded = Stack::load(&self.series, &layers).await;
        self.explained(loaded).await
    }

    /// Adds to the error about a file which moment is still whole. A file that retention has just replaced asks for another attempt.
    pub async fn explained<T>(&self, done: layers::Result<T>) -> SqlResult<T> {
        let error = match done {
            Ok(done) => return Ok(done),
            Err(error) if error.layer().is_none() && error.root().is_none() => return Err(of_bucket(error)),
            Err(error) => error,
        };

        if error.kind() == ErrorKind::Corrupt {
            let now = self.series.timeline().await.map_err(of_bucket)?;
            let is_gone = |name: &layers::RootName| !now.names().contains(name);
            let chain = self.timeline.chain(self.moment).unwrap_or_default();
            if chain.iter().any(is_gone) && now.chain(self.moment).is_some() {
                return Err(SqlError::new(
                    SqlState::SERIALIZATION_FAILURE,
                    "a piece of the log was replaced while it was read",
                ));
            }
        }

        let whole = match (error.layer(), error.root()) {
            (Some(id), _) => self.timeline.last_whole(&self.roots, id, self.moment),
            (None, root) => self.timeline.without(|name| Some(*name) == root).newest_up_to(self.moment),
        };
        let text = with_last_whole(&error, &self.series, &self.timeline, whole).await;
        Err(SqlError::new(of_bucket(error).code(), text))
    }

    /// Returns the changes that the later log segments and incremental backups have of some sorted keys, at least up to `until`.
    pub async fn later_versions(
        &self,
        domicile: DomicileId,
        keys: &[Key],
        until: Timestamp,
    ) -> SqlResult<Vec<Version>> {
        let mut names = self.timeline.names().to_vec();
        names.retain(|name| {
            !name.window.is_copy() && name.window.to > self.moment && name.window.from < until
        });
        let read = async {
            let mut layers = Vec::new();
            for root in self.series.roots(&names).await? {
                layers.extend(root.layers_of(domicile));
            }
            layers.retain(|layer| !layer.window.is_copy());
            let stack = Stack::load(&self.series, &layers).await?;
            stack.changes_of(keys, self.moment).await
        };

        let error = match read.await {
            Ok(versions) => return Ok(versions),
            Err(error) => error,
        };
        let now = self.series.timeline().await.map_err(of_bucket)?;
        if names.iter().any(|name| !now.names().contains(name)) {
            let text = "a piece of the log was replaced while it was read";
            return Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, text));
        }
        Err(of_bucket(error))
    }

    pub async fn descriptors(&self) -> SqlResult<Vec<Descriptor>> {
        let mut rows =
            self.stack(DomicileId::SYSTEM).await?.rows(vec![reserved::descriptor_span()], self.moment);
        let mut all = Vec::new();
        loop {
            let page = rows.next().await;
            let Some(page) = self.explained(page).await? else { return Ok(all) };
            for (key, value) in &page.rows {
                all.push(Descriptor::decode_checked(reserved::descriptor_id(key), value)?);
            }
        }
    }

    /// The descriptors of the moment, and what becomes of them. The job's worker has computed the same from another site's copy.
    pub async fn transplant(&self, part: &Part) -> SqlResult<(Vec<Descriptor>, Arc<Transplant>)> {
        let all = self.descriptors().await?;
        let transplant = selection::transplant(&all, &part.destination, &part.options, &part.roles)?.1;
        Ok((all, Arc::new(transplant)))
    }
}

/// The answer also says what the last root of the chain is about.
pub async fn read_catalog(cx: &Context, order: &Order, asked: &ReadCatalog) -> SqlResult<Answer> {
    let is_system = |key: &[u8]| key::domicile_of(key).is_ok_and(|domicile| domicile == DomicileId::SYSTEM);
    assert!(is_system(&asked.span.start) && is_system(&asked.span.end), "rows are asked for as the catalog");

    let stored = Stored::open(cx, order, asked.moment).await?;
    let about = stored.roots.last().map(About::of).transpose()?;
    let mut answer = Answer { found: vec![Found { about, ..Default::default() }], ..Default::default() };

    let mut rows = stored.stack(DomicileId::SYSTEM).await?.rows(vec![asked.span.clone()], asked.moment);
    let mut bytes = 0;
    loop {
        let page = rows.next().await;
        let Some(page) = stored.explained(page).await? else { return Ok(answer) };
        for (key, value) in page.rows {
            if bytes >= ANSWER_BYTES {
                return Ok(Answer { resume: Some(key), ..answer });
            }
            bytes += key.len() + value.len();
            answer.entries.push(Entry { key, value });
        }
    }
}

/// Reads only the catalog and the manifests.
pub async fn measure(cx: &Context, order: &Order, part: &Part) -> SqlResult<Answer> {
    let (stored, domicile) = (Stored::open(cx, order, part.moment).await?, DomicileId(part.domicile_id));
    let (transplant, stack) = (stored.transplant(part).await?.1, stored.stack(domicile).await?);

    let mut spans = transplant.spans(domicile);
    spans.retain(|span| !is_built(&transplant, &stack, span, part.moment));
    let (rows, bytes) = stack.size(&spans, part.moment).map_err(of_bucket)?;
    Ok(Answer { rows, bytes, ..Default::default() })
}

/// Whether `span` is that of a secondary index which the restore builds from the rows.
pub fn is_built(transplant: &Transplant, stack: &Stack, span: &kv::Span, moment: Timestamp) -> bool {
    transplant.is_rebuilt(span) || !stack.covers(span, moment) && transplant.secondary_index(span).is_some()
}

pub async fn verify(cx: &Context, order: &Order, asked: Verify, report: &Report) -> SqlResult<Answer> {
    let _turn = cx.turn_at(&order.site).await;
    let stored = Stored::open(cx, order, asked.moment).await?;
    let layers: Vec<LayerRef> = stored.roots.iter().flat_map(|root| root.layers.iter().copied()).collect();
    report.set_left(layers.iter().map(|layer| layer.versions).sum());

    let depth = if asked.decodes { Depth::Decode } else { Depth::Hashes };
    let mut answer = Answer { files: stored.roots.len() as u64, ..Default::default() };
    for layer in &layers {
        let checked = layers::check(&stored.series, layer, depth).await;
        let checked = stored.explained(checked).await?;
        report.advance(checked.versions);
        answer.files += checked.files;
        answer.rows += checked.versions;
        answer.bytes += checked.stored_bytes;
    }

    // Other spans may have changes without the copy that they refer to, as rows on standby do. No restore reads those.
    for (domicile, spans) in public_spans(&stored.descriptors().await?) {
        let stack = stored.stack(domicile).await?;
        let checked = stack.check_references(Vec::from_iter(spans), asked.moment).await;
        stored.explained(checked).await?;
    }
    Ok(answer)
}
