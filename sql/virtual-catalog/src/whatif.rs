//! `meridian_whatif` and `meridian_catalog.whatif`: what each database would be left with if cells were lost now.

use super::audience;
use super::definition::{Rows, row};
use catalog::layout::Layout;
use catalog::losses::{Outlook, Service, named_stores, single_losses};
use datum::{Datum, DatumError};
use kv::DomicileId;
use std::collections::{BTreeMap, BTreeSet};
use tables::SessionCatalog;
use tables::snapshot::Object;

/// The worst of a database's domiciles.
struct Fate {
    service: Service,
    loses_commits: bool,
    ranges: i64,
    ranges_stopped: i64,
    detail: Option<String>,
}

/// By the name of each database that the role sees into, the domiciles that hold something of it. Nothing works without the catalog.
fn needs(catalog: &SessionCatalog) -> BTreeMap<&str, BTreeSet<DomicileId>> {
    let mut all = BTreeMap::new();
    for (id, database) in catalog.snapshot.databases().filter(|(id, _)| audience::sees_into(catalog, *id)) {
        let mut used = BTreeSet::from([DomicileId::SYSTEM, DomicileId(database.domicile_id)]);
        used.extend(catalog.snapshot.tables(id).flat_map(|(_, table)| table.domiciles()));
        used.extend(catalog.snapshot.in_database(id).filter_map(|entry| match &entry.object {
            Object::Sequence(sequence) => Some(DomicileId(sequence.domicile_id)),
            _ => None,
        }));
        all.insert(database.name.as_str(), used);
    }
    all
}

/// `outlooks` ascend by their domiciles.
fn fate(needed: &BTreeSet<DomicileId>, outlooks: &[Outlook]) -> Fate {
    let find = |id: &DomicileId| {
        outlooks.binary_search_by_key(id, |outlook| outlook.domicile).ok().map(|at| &outlooks[at])
    };
    let own: Vec<&Outlook> = needed.iter().filter_map(find).collect();
    let sum = |count: fn(&Outlook) -> u64| own.iter().copied().map(count).sum::<u64>().cast_signed();

    let hurt: Vec<String> = own.iter().copied().filter_map(describe).collect();
    Fate {
        service: own.iter().map(|outlook| outlook.service).min().unwrap_or(Service::Stops),
        loses_commits: own.iter().any(|outlook| outlook.loses_commits),
        ranges: sum(|outlook| outlook.ranges),
        ranges_stopped: sum(|outlook| outlook.ranges_stopped),
        detail: (!hurt.is_empty()).then(|| hurt.join("; ")),
    }
}

fn describe(outlook: &Outlook) -> Option<String> {
    let name = if outlook.domicile == DomicileId::SYSTEM { "the catalog" } else { &outlook.name };
    let what = match outlook.service {
        Service::GoesOn => return None,
        Service::ReadOnly => "can only be read in the past",
        Service::Stops => "stops",
    };
    Some(format!("{name} {what}{}", if outlook.loses_commits { ", and may lose commits" } else { "" }))
}

/// For each region, each zone and each cell by itself.
pub(super) fn view(rows: &mut Rows<'_>, catalog: &SessionCatalog, layout: &dyn Layout) {
    let (needs, now) = (needs(catalog), layout.outlook(&BTreeSet::new()));
    let stopped_now: Vec<i64> = needs.values().map(|needed| fate(needed, &now).ranges_stopped).collect();

    for loss in single_losses(layout.cells()) {
        let outlooks = layout.outlook(&loss.stores);
        for ((database, needed), stopped_now) in needs.iter().zip(&stopped_now) {
            let fate = fate(needed, &outlooks);
            row!(rows, {
                kind: loss.kind, lose: &loss.name, database: *database, outcome: fate.service.name(),
                loses_commits: fate.loses_commits, ranges: fate.ranges, ranges_stopped: fate.ranges_stopped, detail: fate.detail,
                ranges_stopped_now: *stopped_now,
            });
        }
    }
}

/// # Errors
/// `lose` names what the cluster does not have.
pub(super) fn function(
    catalog: &SessionCatalog,
    layout: &dyn Layout,
    lose: &str,
) -> Result<Vec<Vec<Datum>>, DatumError> {
    let outlooks =
        layout.outlook(&named_stores(lose, layout.cells()).map_err(DatumError::InvalidParameterValue)?);
    let row = |(database, needed): (&str, BTreeSet<DomicileId>)| {
        let fate = fate(&needed, &outlooks);
        vec![
            Datum::text(database),
            Datum::text(fate.service.name()),
            Datum::Bool(fate.loses_commits),
            Datum::Int8(fate.ranges),
            Datum::Int8(fate.ranges_stopped),
            fate.detail.map_or(Datum::Null, Datum::text),
        ]
    };
    Ok(needs(catalog).into_iter().map(row).collect())
}
