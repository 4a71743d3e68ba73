//! Compares the two shapes of a resharded table in one domicile, as of one timestamp.
//!
//! For each index of the shape that is not in force, it sums up the hashes of the entries that the rows in force call for, and those of
//! the stored entries. That takes one scan of each and no memory, and finds missing, surplus, misplaced and changed entries alike.

use super::fill::Shapes;
use crate::estimate;
use crate::jobs::context::Context;
use crate::jobs::pages::PageWork;
use crate::jobs::pass::{self, Part};
use crate::jobs::progress::Meter;
use crate::jobs::{failure, record};
use catalog::job::Job;
use catalog::reshard::{Checksum, Comparison, Side};
use catalog::row::IndexCodec;
use datum::Datum;
use futures::future::BoxFuture;
use kv::{Timestamp, key, reply::Row};
use parking_lot::Mutex;
use planner::TableRef;
use runtime::background::{self, Class};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tables::compiled::row_entries::{Parts, RowEntries};
use tables::error::{MessageSource, SqlError, SqlResult, SqlState};
use txn::Db;

/// Stands for a set of entries, whatever their order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Digest {
    entries: u64,
    sum: u64,
}

impl Digest {
    fn add(&mut self, key: &[u8], value: &[u8]) {
        let mut hasher = DefaultHasher::new();
        (key, value).hash(&mut hasher);
        self.absorb(Digest { entries: 1, sum: hasher.finish() });
        background::step();
    }

    fn absorb(&mut self, other: Digest) {
        self.entries += other.entries;
        self.sum = self.sum.wrapping_add(other.sum);
    }
}

/// Records the checksums in the job's row.
///
/// # Errors
/// XX001: the shapes differ.
pub async fn compare_all(cx: &Context, part: &Part, tables: &[TableRef]) -> SqlResult<()> {
    let (mut here, mut entries) = (Vec::new(), 0);
    for table in tables {
        let primary = &table.descriptor.primary;
        if !primary.domiciles().contains(&part.domicile) {
            continue;
        }
        let shapes = Arc::new(Shapes::of(table)?);
        let rows =
            Box::pin(estimate::rows_in(&cx.db, key::index_span(part.domicile, table.id, primary.id))).await?;
        entries += rows * (1 + shapes.other.indexes().count() as u64);
        here.push((table, shapes));
    }
    part.meter.lock().left = Some(entries);

    for (table, shapes) in here {
        Box::pin(compare(cx, part, table, shapes)).await?;
    }
    Ok(())
}

async fn compare(cx: &Context, part: &Part, table: &TableRef, shapes: Arc<Shapes>) -> SqlResult<()> {
    let indexes: Vec<(String, IndexCodec)> =
        shapes.other.indexes().map(|index| (index.name.clone(), index.codec.clone())).collect();

    let of_rows = shapes.clone();
    let expected = sum_up(cx, part, &shapes.source, Box::new(move |rows| called_for(&of_rows, rows))).await?;
    for (at, (name, codec)) in indexes.iter().enumerate() {
        let (of_entries, width) = (codec.clone(), shapes.other.codec.columns_len());
        let found =
            sum_up(cx, part, codec, Box::new(move |rows| Ok(vec![held(&of_entries, width, rows)]))).await?;

        let (expected, found) =
            (expected.get(at).copied().unwrap_or_default(), found.first().copied().unwrap_or_default());
        if at == 0 {
            note(cx, part, table, expected, found).await?;
        }
        if expected != found {
            return Err(difference(table, Some(name.as_str()).filter(|_| at > 0), expected, found));
        }
    }
    Ok(())
}

/// The entries that stored rows call for in each index of the other shape.
fn called_for(shapes: &Shapes, rows: &[Row]) -> SqlResult<Vec<Digest>> {
    let (rows, mut entries, mut digests) = (shapes.convert(rows)?, RowEntries::default(), Vec::new());
    for index in shapes.other.indexes() {
        let mut digest = Digest::default();
        for row in &rows {
            index.encode(row, Parts::Whole, &mut entries)?;
            entries.iter().for_each(|(key, value)| digest.add(key, value));
        }
        digests.push(digest);
    }
    Ok(digests)
}

/// Values are encoded anew, since an earlier version of the table may have stored them with other columns. A damaged one counts as it is.
fn held(index: &IndexCodec, width: usize, entries: &[Row]) -> Digest {
    let width = width.max(index.width());
    let (wanted, mut digest) = (vec![true; width], Digest::default());
    for entry in entries {
        let mut row = vec![Datum::Null; width];
        match index.decode(&entry.key, &entry.value, &wanted, &mut row) {
            Ok(()) => digest.add(&entry.key, &index.encode_value(&row)),
            Err(_) => digest.add(&entry.key, &entry.value),
        }
    }
    digest
}

type OfPage = Box<dyn Fn(&[Row]) -> SqlResult<Vec<Digest>> + Send + Sync>;

struct Sums {
    of_page: OfPage,
    digests: Mutex<Vec<Digest>>,
    is_partial: AtomicBool,
    meter: Meter,
}

impl PageWork for Sums {
    fn page(self: Arc<Self>, _: Db, _: Timestamp, rows: Vec<Row>) -> BoxFuture<'static, SqlResult<()>> {
        Box::pin(Class::Background.run(move || -> SqlResult<()> {
            let of_page = (self.of_page)(&rows)?;
            self.meter.lock().advance(rows.len() as u64);
            let mut digests = self.digests.lock();
            digests.resize(of_page.len(), Digest::default());
            digests.iter_mut().zip(of_page).for_each(|(sum, page)| sum.absorb(page));
            Ok(())
        }))
    }

    fn note_resumed(&self) {
        self.is_partial.store(true, Relaxed);
    }
}

/// One pass over an index. The sums are in memory, so it cannot go on from another worker's position.
async fn sum_up(cx: &Context, part: &Part, index: &IndexCodec, of_page: OfPage) -> SqlResult<Vec<Digest>> {
    let (is_partial, meter) = (AtomicBool::new(false), part.meter.clone());
    let sums = Arc::new(Sums { of_page, digests: Mutex::default(), is_partial, meter });

    // The job's meter covers all indexes, and a pass would reset its estimate.
    let unmetered = Part { meter: Meter::default(), ..part.clone() };
    Box::pin(pass::run_in(cx, &unmetered, index, sums.clone())).await?;

    // The pass has deleted that position.
    if sums.is_partial.load(Relaxed) {
        return Err(failure::try_again("the comparison begins anew"));
    }
    let digests = std::mem::take(&mut *sums.digests.lock());
    Ok(digests)
}

async fn note(cx: &Context, part: &Part, table: &TableRef, expected: Digest, found: Digest) -> SqlResult<()> {
    let is_restricted = cx.domicile(part.domicile).await?.is_none_or(|domicile| domicile.hides_keys);
    let may_leave = !is_restricted && !tables::residency::has_policy(&table.descriptor);
    let checksum = |digest: Digest| Checksum { rows: digest.entries, sum: may_leave.then_some(digest.sum) };

    let in_force = table.descriptor.reshard().map(|reshard| reshard.in_force());
    let [old, new] =
        if in_force == Some(Side::New) { [found, expected] } else { [expected, found] }.map(checksum);
    let comparison = Comparison { table_id: table.id, domicile_id: part.domicile.0, at: part.at, old, new };
    let keep = |job: &mut Job| job.reshard_mut().into_iter().for_each(|own| own.note(comparison.clone()));
    record::update(&cx.db, part.job, keep).await.map(drop)
}

/// `index` is `None` for the rows themselves. The message is recorded, so it has only numbers of rows.
fn difference(table: &TableRef, index: Option<&str>, expected: Digest, found: Digest) -> SqlError {
    let what = match index {
        None => "its rows".to_owned(),
        Some(name) => format!("the entries of index \"{name}\""),
    };
    let text = format!(
        "the two shapes of table \"{}\" differ in {what}: the checksum of the {} in force is not that of the {} in the other",
        table.descriptor.name, expected.entries, found.entries
    );
    SqlError::new(SqlState::DATA_CORRUPTED, text).with_source(MessageSource::Redacted).with_hint(
        "Nothing was switched, and CHECK TABLE examines the shape in force. RESHARD CANCEL before the switch, or RESHARD COMPLETE after it, gives up the other.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(entries: &[(&str, &str)]) -> Digest {
        let mut digest = Digest::default();
        entries.iter().for_each(|(key, value)| digest.add(key.as_bytes(), value.as_bytes()));
        digest
    }

    #[test]
    fn a_digest_ignores_the_order_and_nothing_else() {
        let right = digest(&[("a", "1"), ("b", "2")]);
        assert_eq!(digest(&[("b", "2"), ("a", "1")]), right);
        for wrong in [
            &[("a", "2"), ("b", "1")][..],
            &[("a1", ""), ("b", "2")],
            &[("a", "1"), ("a", "1")],
            &[("a", "1")],
        ] {
            assert_ne!(digest(wrong), right, "{wrong:?}");
        }
    }
}
