//! Passes the wishes of tables (`catalog::wishes`) on to their ranges.
//!
//! A range has one wish, so it is first cut where a wish begins or ends. Then it gets the wish, with the keepers of its columnar copies.
//! Placement moves its replicas by that. Every step follows from what is stored, so any driver can go on.
//!
//! Such a cut is kept only for a while. Ranges with different wishes do not merge, so it lasts as long as the wish does.

use crate::error::ControlResult;
use crate::registry::{self, DomicilesById};
use crate::view::{Health, View};
use catalog::descriptor::VoterWish;
use catalog::wishes::WishRow;
use catalog::{Descriptor, DescriptorKind, reserved};
use cell::placement::Keepers;
use futures::StreamExt as _;
use kv::request::AdminWish;
use kv::wishes::ColumnarWish;
use kv::{Key, RangeDescriptor, RangeId, Request, Span, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Excluded;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use txn::Db;

/// How long the catalog may hold up the driver.
const READ_WAIT: Duration = Duration::from_secs(1);
/// How long a range may take for one request.
const ORDER_MS: u64 = 5_000;
/// Of one round: the ranges that get an order, how many of them side by side, and the cuts of each.
const ORDERED_MAX: usize = 256;
const ORDERED_AT_ONCE: usize = 32;
const CUTS_MAX: usize = 16;
/// Time for the pieces of a cut to get their wishes.
const CUT_KEPT_NS: u64 = 60_000_000_000;

/// What the driver knows of the wishes of tables.
#[derive(Default)]
pub(crate) struct Wishes {
    /// `None`: they have never been read, so no range loses its wish.
    wanted: Option<Wanted>,
    /// The reading of the domiciles that `wanted` is as new as. Their rows are read anew whenever a wish has changed too.
    as_of: Option<DomicilesById>,
}

#[derive(Default, PartialEq)]
struct Wanted {
    voters: Spans<VoterWish>,
    /// Without keepers.
    copies: Spans<ColumnarWish>,
    /// The wishes on the two sides of each differ. A merge would undo any other cut, again and again.
    borders: BTreeSet<Key>,
}

/// Disjoint spans by their starts, each with its end.
type Spans<T> = BTreeMap<Key, (Key, T)>;

impl Wishes {
    /// Says whether they have changed. If the catalog does not answer, they are those of before.
    pub async fn refresh(&mut self, db: &Db, view: &View) -> bool {
        if self.as_of.as_ref().is_some_and(|known| Arc::ptr_eq(known, view.domicile_rows())) {
            return false;
        }
        let Ok(Ok((rows, is_final))) = timeout(READ_WAIT, Box::pin(read(db))).await else {
            tracing::info!("the catalog has not said what tables wish for");
            return false;
        };

        self.as_of = is_final.then(|| view.domicile_rows().clone());
        let wanted = Some(Wanted::of(&rows));
        std::mem::replace(&mut self.wanted, wanted) != self.wanted
    }

    /// Takes the next step for each range that differs from what is wanted, and returns their number.
    pub async fn grant(&self, db: &Db, view: &View) -> usize {
        let kept_until = db.clock().now().to_timestamp().add_ns(CUT_KEPT_NS);
        let orders = self.wanted.as_ref().map(|wanted| wanted.orders(view, kept_until)).unwrap_or_default();
        let count = orders.len();

        let sends: Vec<_> = orders.into_iter().map(|(range, requests)| send(db, range, requests)).collect();
        futures::stream::iter(sends).buffer_unordered(ORDERED_AT_ONCE).collect::<()>().await;
        count
    }
}

/// The rows, and whether they hold until one is written. A restore fills its tables with versions of the past, which a copy would miss.
async fn read(db: &Db) -> ControlResult<(Vec<WishRow>, bool)> {
    let mut rows: Vec<WishRow> = registry::rows(db, reserved::wishes_span()).await?;
    let databases: BTreeSet<u32> =
        rows.iter().filter(|row| row.wishes.columnar_replicas > 0).map(|row| row.database_id).collect();

    let reads: Vec<_> = databases.iter().map(|id| db.get(reserved::descriptor_key(*id))).collect();
    let stored = futures::future::try_join_all(reads).await?;
    let mut is_final = true;
    for (id, bytes) in databases.into_iter().zip(stored) {
        let kind = bytes.and_then(|bytes| Descriptor::decode_checked(id, &bytes).ok()?.kind);
        if matches!(kind, Some(DescriptorKind::Database(database)) if database.restoring_job_id != 0) {
            rows.iter_mut()
                .filter(|row| row.database_id == id)
                .for_each(|row| row.wishes.columnar_replicas = 0);
            is_final = false;
        }
    }
    Ok((rows, is_final))
}

async fn send(db: &Db, range: RangeId, requests: Vec<Request>) {
    for request in requests {
        if let Err(error) = db.send(vec![request], ORDER_MS).await {
            tracing::info!(%range, %error, "a range does not take its table's wish yet");
            return;
        }
    }
}

impl Wanted {
    fn of(rows: &[WishRow]) -> Wanted {
        let mut wanted = Wanted::default();
        for row in rows {
            let copies = row.wishes.columnar_replicas;
            let wish = ColumnarWish {
                table_id: row.table_id,
                index_id: row.primary_id,
                copies,
                keeper_ids: Vec::new(),
            };
            wanted.copies.extend(row.columnar_spans().map(|span| (span.start, (span.end, wish.clone()))));
            wanted
                .voters
                .extend(row.voter_spans().into_iter().map(|(span, wish)| (span.start, (span.end, wish))));
        }

        wanted.voters = joined(std::mem::take(&mut wanted.voters));
        wanted.borders = ends_of(&wanted.voters).chain(ends_of(&wanted.copies)).collect();
        wanted
    }

    fn orders(&self, view: &View, kept_until: Timestamp) -> Vec<(RangeId, Vec<Request>)> {
        let has_wish = |range: &RangeDescriptor| range.columnar().is_some() || range.table_wish() != ("", 0);
        if self.borders.is_empty() && !view.ranges.iter().any(has_wish) {
            return Vec::new();
        }

        let mut keepers = Keepers::new(&view.cells, &view.ranges);
        let mut orders = Vec::new();
        for range in view.ranges.iter().filter(|range| !range.is_changing()) {
            let requests = self.requests(view, range, &mut keepers, kept_until);
            let answers =
                || !view.silent.contains(&range.domicile()) && view.health(range) != Health::Unavailable;
            if !requests.is_empty() && answers() {
                orders.push((range.id(), requests));
            }
        }
        orders.truncate(ORDERED_MAX);
        orders
    }

    fn requests(
        &self,
        view: &View,
        range: &RangeDescriptor,
        keepers: &mut Keepers<'_>,
        kept_until: Timestamp,
    ) -> Vec<Request> {
        let span = range.known_span();
        if span.start >= span.end {
            return Vec::new();
        }

        // Cuts that are spread over the range let the next round work on its pieces side by side.
        let inside: Vec<&Key> =
            self.borders.range::<Key, _>((Excluded(&span.start), Excluded(&span.end))).collect();
        if !inside.is_empty() {
            let spread = inside.iter().step_by(inside.len().div_ceil(CUTS_MAX));
            return spread.map(|key| Request::cut(Key::clone(key), Some(kept_until))).collect();
        }

        let VoterWish { cell_class: class, copies: voters } =
            covering(&self.voters, &span).cloned().unwrap_or_default();
        let columnar = covering(&self.copies, &span).map(|wish| {
            let stores = keepers.choose(range, view.domicile(range), wish.copies);
            ColumnarWish { keeper_ids: stores.into_iter().map(|store| store.0).collect(), ..wish.clone() }
        });
        if range.table_wish() == (class.as_str(), voters) && range.columnar() == columnar.as_ref() {
            return Vec::new();
        }
        vec![Request::AdminWish(AdminWish { class, voters, columnar, ..AdminWish::of(range) })]
    }
}

fn covering<'a, T>(spans: &'a Spans<T>, span: &Span) -> Option<&'a T> {
    let (_, (end, wish)) = spans.range::<Key, _>(..=&span.start).next_back()?;
    (span.end <= *end).then_some(wish)
}

/// The same with one span for neighbours that wish for the same.
fn joined<T: PartialEq>(spans: Spans<T>) -> Spans<T> {
    let mut all = Spans::new();
    for (start, (end, wish)) in spans {
        let before: Option<&mut (Key, T)> = all.values_mut().next_back();
        if let Some(before) = before.filter(|before| before.0 == start && before.1 == wish) {
            before.0 = end;
        } else {
            all.insert(start, (end, wish));
        }
    }
    all
}

fn ends_of<T>(spans: &Spans<T>) -> impl Iterator<Item = Key> {
    spans.iter().flat_map(|(start, (end, _))| [start.clone(), end.clone()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::descriptor::TableWishes;
    use kv::{DomicileId, key::index_prefix};

    #[test]
    fn ranges_are_cut_only_between_different_wishes() {
        let row = |(table_id, class, columnar_replicas): (u32, &str, u32)| WishRow {
            table_id,
            database_id: 1,
            wishes: TableWishes { columnar_replicas, cell_class: class.to_owned(), copies: 0 },
            primary_id: 1,
            primary_domicile_ids: vec![16],
            domicile_ids: vec![16],
            indexes: Vec::new(),
        };
        let wanted =
            Wanted::of(&[(100, "gold", 0), (101, "gold", 0), (102, "iron", 0), (103, "iron", 1)].map(row));

        let border = |(table, index)| Key::from(index_prefix(DomicileId(16), table, index));
        let copied = kv::key::index_span(DomicileId(16), 103, 1);
        let mut expected = BTreeSet::from([(100, 1), (102, 1), (104, 1)].map(border));
        expected.extend([copied.start, copied.end]);
        assert_eq!(wanted.borders, expected);

        let both = Span::new(border((100, 1)), border((102, 1)));
        assert_eq!(covering(&wanted.voters, &both).map(|wish| wish.cell_class.as_str()), Some("gold"));
    }
}
