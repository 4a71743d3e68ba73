//! How a spec is divided: cells into zones, each of which is a StatefulSet, and routers into regions, each of which is a Deployment.

use crate::names::LABEL_NODE_REGION;
use crds::{Amounts, ColumnarCells, DatabaseSpec, Region, Storage};

/// The class of the cells that keep columnar copies. The zone of those of a region is its name, a hyphen and this.
pub const COLUMNAR: &str = "columnar";

/// A failure domain with its cells.
#[derive(Clone, Debug)]
pub struct Zone<'a> {
    pub region: &'a Region,
    pub name: String,
    /// The spec names it: its cells run on nodes with this label. Otherwise the region is one zone.
    pub is_named: bool,
    pub cells: i32,
    /// Present if these are the region's columnar cells, which make a zone of their own.
    pub columnar: Option<&'a ColumnarCells>,
}

impl<'a> Zone<'a> {
    pub fn storage(&self) -> &'a Storage {
        self.columnar.map_or(&self.region.storage, |columnar| &columnar.storage)
    }

    pub fn resources(&self) -> &'a Amounts {
        self.columnar.map_or(&self.region.resources, |columnar| &columnar.resources)
    }
}

/// All zones in the spec's order. The first zones of a region get one cell more where they do not divide evenly.
pub fn zones(spec: &DatabaseSpec) -> Vec<Zone<'_>> {
    let mut out = Vec::new();
    for region in &spec.regions {
        let named = region.zones.clone().filter(|z| !z.is_empty());
        let is_named = named.is_some();
        let names = named.unwrap_or_else(|| vec![region.name.clone()]);
        let count = i32::try_from(names.len()).unwrap_or(i32::MAX);
        for (i, name) in (0..count).zip(names) {
            let cells = region.cells / count + i32::from(i < region.cells % count);
            out.push(Zone { region, name, is_named, cells, columnar: None });
        }
        if let Some(columnar) = &region.columnar {
            let name = format!("{}-{COLUMNAR}", region.name);
            out.push(Zone { region, name, is_named: false, cells: columnar.cells, columnar: Some(columnar) });
        }
    }
    out
}

/// Each region with its routers, in the spec's order. The first get one more where they do not divide evenly.
///
/// Only a region's own routers can back up its rows, so every region with rows gets one, however far an autoscaler scales down.
pub fn routers(spec: &DatabaseSpec) -> Vec<(&Region, i32)> {
    let (count, all) = (i32::try_from(spec.regions.len()).unwrap_or(i32::MAX), spec.routers.replicas);
    let share = |i: i32| all / count + i32::from(i < all % count);
    (0..count)
        .zip(&spec.regions)
        .map(|(i, r)| (r, share(i).max(i32::from(r.witness != Some(true)))))
        .collect()
}

pub fn has_routers_in_several_regions(spec: &DatabaseSpec) -> bool {
    routers(spec).iter().filter(|(_, replicas)| *replicas > 0).count() > 1
}

/// The region label of nodes that a region's `nodeSelector` gives in place of the region's name.
pub fn mapped_label(region: &Region) -> Option<&str> {
    region.node_selector.as_ref()?.get(LABEL_NODE_REGION).map(String::as_str)
}

/// The region label that the nodes of a region must have. A Database whose only region is `local` claims no place, so its
/// `nodeSelector` is enough.
pub fn node_label<'r>(spec: &DatabaseSpec, region: &'r Region) -> Option<&'r str> {
    let is_anywhere = spec.regions.len() == 1 && region.name == "local" && region.node_selector.is_some();
    mapped_label(region).or((!is_anywhere).then_some(region.name.as_str()))
}

/// Whether the voting cells of a region serve SQL. A witness holds no lease of a database.
pub fn has_cell_routers(spec: &DatabaseSpec, region: &Region) -> bool {
    spec.routers.in_cells == Some(true) && region.witness != Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn routers_are_spread_over_regions() {
        let share = |replicas: i32| {
            let region = |name: &str| json!({ "name": name, "cells": 3, "witness": name == "ap" });
            let regions = [region("eu"), region("us"), region("ap")];
            let spec = json!({ "regions": regions, "routers": { "replicas": replicas } });
            let spec: DatabaseSpec = serde_json::from_value(spec).unwrap();
            routers(&spec).iter().map(|(_, n)| *n).collect::<Vec<_>>()
        };
        assert_eq!(share(1), [1, 1, 0], "only a witness goes without");
        assert_eq!(share(3), [1, 1, 1]);
        assert_eq!(share(5), [2, 2, 1]);
    }
}
