//! `meridian_catalog.placement`: how far the wishes of tables, indexes and isolated tenants are met.
//!
//! A tenant is known from its ranges alone. Its value is the start of the first, which a router outside of a restricted region never gets.

use super::audience;
use super::definition::{Rows, row};
use catalog::descriptor::VoterWish;
use catalog::layout::{Fulfilment, WishState};
use catalog::rights::Need;
use catalog::row::IndexCodec;
use catalog::{DatabaseDescriptor, IndexDescriptor, TableDescriptor};
use datum::{EvalContext, text_format};
use kv::{DomicileId, RangeId, Span, key};
use std::collections::{BTreeMap, BTreeSet};
use tables::SessionCatalog;

/// Whose wish a row is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Table,
    Index(u32),
    Tenant(u64),
}

#[derive(Default)]
struct Tally<'a> {
    wish: VoterWish,
    ranges: BTreeMap<RangeId, (WishState, &'a str)>,
    /// Of its first range.
    start: Option<&'a [u8]>,
}

/// Ascending, each with its keys as far as they are known.
type Ranges = [(Span, Fulfilment)];

/// Returns the domiciles that may have isolated tenants. An outdated descriptor there would hide a tenant that has just been placed,
/// whereas a table's constraint would only show as `moving`.
pub(super) fn tenant_domiciles(catalog: &SessionCatalog) -> BTreeSet<DomicileId> {
    let tables = catalog.snapshot.databases().flat_map(|(id, _)| catalog.snapshot.tables(id));
    let distributed = tables.filter(|(_, table)| table.group().is_some());
    distributed.flat_map(|(_, table)| table.primary.domiciles()).collect()
}

pub(super) fn placement(rows: &mut Rows<'_>, catalog: &SessionCatalog, fulfilments: Vec<Fulfilment>) {
    let mut ranges: Vec<(Span, Fulfilment)> =
        fulfilments.into_iter().map(|own| (own.range.known_span(), own)).collect();
    ranges.sort_by(|(a, _), (b, _)| a.cmp(b));

    for (database_id, database) in catalog.snapshot.databases() {
        for (id, table) in catalog.snapshot.tables(database_id).filter(|(_, table)| !table.is_partitioned()) {
            for ((subject, domicile), tally) in tallies(id, table, &ranges) {
                add_row(rows, catalog, (&**database, id, &**table), (subject, domicile), &tally);
            }
        }
    }
}

fn overlapping<'a>(ranges: &'a Ranges, span: &Span) -> &'a Ranges {
    let rest = &ranges[ranges.partition_point(|(own, _)| own.end <= span.start)..];
    &rest[..rest.partition_point(|(own, _)| own.start < span.end)]
}

fn tallies<'a>(
    id: u32,
    table: &TableDescriptor,
    ranges: &'a Ranges,
) -> BTreeMap<(Subject, DomicileId), Tally<'a>> {
    let mut all: BTreeMap<(Subject, DomicileId), Tally<'a>> = BTreeMap::new();
    let with_domiciles = |index: &IndexDescriptor| {
        (index.id, index.wish.is_some(), table.voter_wish_of(index), index.domiciles())
    };
    for (index_id, has_own, wish, domiciles) in table.all_indexes().map(with_domiciles) {
        let subject = if has_own { Subject::Index(index_id) } else { Subject::Table };
        for domicile in domiciles {
            for (_, own) in overlapping(ranges, &key::index_span(domicile, id, index_id)) {
                let (range, as_it_is) = (&own.range, (own.state, own.why.as_str()));
                if let Some(tenant) = range.tenant().filter(|_| index_id == table.primary.id) {
                    let tally = all.entry((Subject::Tenant(tenant.number), domicile)).or_default();
                    tally.wish =
                        VoterWish { cell_class: range.class().to_owned(), copies: range.voters_wished() };
                    tally.ranges.insert(range.id(), as_it_is);
                    tally.start.get_or_insert(&range.span.start[..]);
                }

                // A tenant's wish comes before that of its table.
                let is_overruled =
                    range.tenant().is_some_and(|tenant| !tenant.class.is_empty() || tenant.voters > 0);
                if !wish.is_none() && !is_overruled {
                    let lacks_wish = own.state != WishState::Unknown
                        && range.table_wish() != (wish.cell_class.as_str(), wish.copies);
                    let tally = all.entry((subject, domicile)).or_default();
                    tally.wish.clone_from(&wish);
                    let on_its_way = (WishState::Moving, "the wish has not reached the range yet");
                    tally.ranges.insert(range.id(), if lacks_wish { on_its_way } else { as_it_is });
                }
            }
        }
    }
    all
}

fn add_row(
    rows: &mut Rows<'_>,
    catalog: &SessionCatalog,
    (database, id, table): (&DatabaseDescriptor, u32, &TableDescriptor),
    (subject, domicile): (Subject, DomicileId),
    tally: &Tally<'_>,
) {
    let Some((range, (state, why))) = tally.ranges.iter().min_by_key(|(_, (state, _))| *state) else {
        return;
    };
    let (kind, index, number) = match subject {
        Subject::Table => ("table", None, None),
        Subject::Index(index_id) => ("index", table.index(index_id), None),
        Subject::Tenant(number) => ("tenant", None, Some(number.cast_signed())),
    };

    let (ranges, detail) = match state {
        WishState::Unknown => (0, Some((*why).to_owned())),
        _ => (tally.ranges.len(), (!why.is_empty()).then(|| format!("range {range}: {why}"))),
    };
    let met = tally.ranges.values().filter(|(state, _)| *state == WishState::Met).count();
    let (class, copies) = (&tally.wish.cell_class, tally.wish.copies.cast_signed());
    row!(rows, {
        database: &database.name, schema_name: catalog.snapshot.schema_name(table.schema_id).unwrap_or_default(),
        table_name: &table.name, table_id: id, kind: kind, index_name: index.map(|index| &index.name), tenant_number: number,
        tenant: tally.start.and_then(|start| tenant_at(catalog, id, table, start)), region: database.region_of(domicile),
        cell_class: Some(class).filter(|class| !class.is_empty()), copies: (copies > 0).then_some(copies),
        ranges: ranges as i64, ranges_met: met as i64, state: state.name(), detail: detail,
    });
}

/// It is a value of rows, so only the table's owner and monitors see it.
fn tenant_at(catalog: &SessionCatalog, id: u32, table: &TableDescriptor, start: &[u8]) -> Option<String> {
    if !audience::sees_tenants_of(catalog, table.database_id) {
        return None;
    }
    catalog.may(Need::Observe(table.owner)).ok()?;
    let codec = IndexCodec::new(id, table, &table.primary).ok()?;
    let eval = EvalContext { enums: catalog.snapshot.enums_of(table.database_id), ..Default::default() };
    Some(text_format::output(&codec.first_value(start)?, codec.key_columns.first()?.ty, &eval))
}
