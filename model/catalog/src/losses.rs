//! Cells that might be lost, as people name them, and what would be left of a domicile without them.

use kv::{CellDescriptor, DomicileId, StoreId};
use std::collections::{BTreeMap, BTreeSet};

/// What works without the cells, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    Stops,
    /// Reads of a time before the loss.
    ReadOnly,
    GoesOn,
}

impl Service {
    pub fn name(self) -> &'static str {
        match self {
            Service::Stops => "stops",
            Service::ReadOnly => "read only",
            Service::GoesOn => "goes on",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outlook {
    pub domicile: DomicileId,
    pub name: String,
    /// Of its worst range.
    pub service: Service,
    /// An acknowledged commit may lie on the lost cells alone.
    pub loses_commits: bool,
    pub ranges: u64,
    /// Those that would take no writes.
    pub ranges_stopped: u64,
}

/// One region, zone or cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    pub kind: &'static str,
    /// As `named_stores` reads it.
    pub name: String,
    pub stores: BTreeSet<StoreId>,
}

/// All regions, then all zones, then all cells.
pub fn single_losses(cells: &[CellDescriptor]) -> Vec<Loss> {
    let by = |kind: &'static str, name_of: &dyn Fn(&CellDescriptor) -> Option<String>| {
        let mut all: BTreeMap<String, BTreeSet<StoreId>> = BTreeMap::new();
        for (name, cell) in cells.iter().filter_map(|cell| Some((name_of(cell)?, cell))) {
            all.entry(name).or_default().insert(StoreId(cell.store_id));
        }
        all.into_iter()
            .map(|(name, stores)| Loss { kind, name: format!("{kind}={name}"), stores })
            .collect::<Vec<_>>()
    };

    let mut losses = by("region", &|cell| (!cell.region.is_empty()).then(|| cell.region.clone()));
    losses.extend(by("zone", &|cell| (!cell.zone.is_empty()).then(|| full_zone(cell))));
    let mut of_cells = by("cell", &|cell| Some(cell.store_id.to_string()));
    of_cells.sort_by(|a, b| a.stores.cmp(&b.stores));
    losses.append(&mut of_cells);
    losses
}

fn full_zone(cell: &CellDescriptor) -> String {
    format!("{}/{}", cell.region, cell.zone)
}

/// Reads a list such as `region=eu-west, zone=us-east/b, cells=7,8`. An empty text names no cell.
///
/// # Errors
/// What is wrong, for people.
pub fn named_stores(text: &str, cells: &[CellDescriptor]) -> Result<BTreeSet<StoreId>, String> {
    let (mut stores, mut kind) = (BTreeSet::new(), "");
    for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
        let name = match item.split_once('=') {
            Some((own, name)) => {
                kind = own.trim();
                name.trim()
            }
            None => item,
        };
        let found = match kind {
            "region" | "regions" => matching(cells, "region", name, |cell| cell.region.clone())?,
            "zone" | "zones" => of_zone(cells, name)?,
            "cell" | "cells" => {
                matching(cells, "cell", name.trim_start_matches('s'), |cell| cell.store_id.to_string())?
            }
            _ => {
                return Err(format!(
                    "cannot read \"{item}\": write region=NAME, zone=NAME or cells=NUMBER,NUMBER"
                ));
            }
        };
        stores.extend(found.into_iter().map(|cell| StoreId(cell.store_id)));
    }
    Ok(stores)
}

fn of_zone<'a>(cells: &'a [CellDescriptor], name: &str) -> Result<Vec<&'a CellDescriptor>, String> {
    let found: Vec<&CellDescriptor> = cells.iter().filter(|cell| cell.zone == name).collect();
    let full_names: Vec<String> =
        found.iter().copied().map(full_zone).collect::<BTreeSet<_>>().into_iter().collect();
    match full_names.len() {
        0 => matching(cells, "zone", name, full_zone),
        1 => Ok(found),
        _ => Err(format!("several regions have a zone \"{name}\"; choose among {}", full_names.join(", "))),
    }
}

fn matching<'a>(
    cells: &'a [CellDescriptor],
    kind: &str,
    name: &str,
    name_of: impl Fn(&CellDescriptor) -> String,
) -> Result<Vec<&'a CellDescriptor>, String> {
    let found: Vec<&CellDescriptor> = cells.iter().filter(|cell| name_of(cell) == name).collect();
    if !found.is_empty() {
        return Ok(found);
    }

    let mut seen = BTreeSet::new();
    let known: Vec<String> = cells.iter().map(name_of).filter(|own| seen.insert(own.clone())).collect();
    Err(format!("there is no {kind} \"{name}\"; the {kind}s are {}", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells() -> Vec<CellDescriptor> {
        let cell = |(store_id, (region, zone)): (u64, (&str, &str))| CellDescriptor {
            store_id,
            region: region.to_owned(),
            zone: zone.to_owned(),
            ..Default::default()
        };
        (1..).zip([("eu", "a"), ("eu", "b"), ("us", "a"), ("us", "c")]).map(cell).collect()
    }

    fn named(text: &str) -> Result<Vec<u64>, String> {
        named_stores(text, &cells()).map(|stores| stores.into_iter().map(|store| store.0).collect())
    }

    #[test]
    fn regions_zones_and_cells_add_up() {
        assert_eq!(named("region=eu"), Ok(vec![1, 2]));
        assert_eq!(named("zone=us/a, zone = b"), Ok(vec![2, 3]));
        assert_eq!(named("cells=1,s4,zone=c"), Ok(vec![1, 4]));
        assert_eq!(named(""), Ok(Vec::new()));
    }

    #[test]
    fn a_wrong_name_is_answered_with_the_right_ones() {
        assert_eq!(named("region=ap").unwrap_err(), "there is no region \"ap\"; the regions are eu, us");
        assert_eq!(
            named("zone=a").unwrap_err(),
            "several regions have a zone \"a\"; choose among eu/a, us/a"
        );
        assert_eq!(named("cell=5").unwrap_err(), "there is no cell \"5\"; the cells are 1, 2, 3, 4");
        assert!(named("eu").unwrap_err().starts_with("cannot read \"eu\""));
    }

    #[test]
    fn every_single_loss_can_be_named() {
        let losses = single_losses(&cells());
        assert_eq!(losses.len(), 2 + 4 + 4);
        assert!(losses.into_iter().all(|loss| named_stores(&loss.name, &cells()) == Ok(loss.stores)));
    }
}
