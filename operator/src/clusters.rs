//! The Kubernetes clusters of a Database that spans several: which is this one, and what belongs to whom. Pure.

use crate::error::Problem;
use crate::names::Names;
use crate::zones::zones;
use crds::{DatabaseSpec, KubernetesCluster, Region};
use proto::wire::CellOverview;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// A manifest with `spec.clusters`, as one of them sees it.
#[derive(Clone, Copy)]
pub struct Clusters<'a> {
    /// With the regions of all clusters.
    pub spec: &'a DatabaseSpec,
    pub own: &'a KubernetesCluster,
}

/// The spec with the regions of one cluster alone. Without a cluster, all of it.
pub fn part(spec: &DatabaseSpec, cluster: Option<&KubernetesCluster>) -> DatabaseSpec {
    let mut part = spec.clone();
    part.regions.retain(|region| cluster.is_none_or(|cluster| runs(cluster, region)));
    part
}

fn runs(cluster: &KubernetesCluster, region: &Region) -> bool {
    region.cluster.as_ref() == Some(&cluster.name)
}

/// Why a NetworkPolicy cannot have this address range.
fn cidr_fault(cidr: &str) -> Option<String> {
    let (address, prefix) = cidr.split_once('/').unwrap_or((cidr, ""));
    let (bits, width) = match address.parse::<IpAddr>() {
        Ok(IpAddr::V4(v4)) => (u128::from(v4.to_bits()), 32),
        Ok(IpAddr::V6(v6)) if v6.to_ipv4_mapped().is_none() => (v6.to_bits(), 128),
        _ => return Some(format!("{address} is not a plain IPv4 or IPv6 address")),
    };

    let Some(length) = (0..=width).find(|length: &u32| length.to_string() == prefix) else {
        return Some(format!("the prefix length must be from 0 to {width}, without leading zeros"));
    };
    (bits.trailing_zeros() < width - length)
        .then(|| format!("the address has bits set after the first {length}"))
}

/// Kubernetes would refuse the cells' NetworkPolicy, and they would start without one.
fn check_cidrs(all: &[KubernetesCluster]) -> Result<(), Problem> {
    for cluster in all.iter().filter(|cluster| !cluster.is_lost()) {
        if let Some((cidr, why)) = cluster.cidrs.iter().find_map(|cidr| Some((cidr, cidr_fault(cidr)?))) {
            let message = format!(
                "spec.clusters: cidr {cidr} of cluster {} is invalid, since {why}: write a range such as 10.1.0.0/16; until then \
                 nothing is started or changed",
                cluster.name
            );
            return Err(Problem { reason: "CidrInvalid", message });
        }
    }
    Ok(())
}

impl<'a> Clusters<'a> {
    /// `None`: the Database lives in one cluster. `name` is the operator's, and `sets` are the StatefulSets that it sees.
    ///
    /// # Errors
    /// This operator must leave the Database alone, until a person has done what the problem says.
    pub fn of(
        spec: &'a DatabaseSpec,
        name: Option<&str>,
        names: &Names,
        sets: &BTreeMap<String, i32>,
    ) -> Result<Option<Clusters<'a>>, Problem> {
        let Some(all) = &spec.clusters else { return Ok(None) };
        let Some(name) = name else {
            let message =
                "spec.clusters: this operator does not know which it is; set the chart's value clusterName";
            return Err(Problem { reason: "ClusterUnnamed", message: message.to_owned() });
        };

        let Some(own) = all.iter().find(|cluster| cluster.name == name) else {
            let remedy = match sets.is_empty() {
                true => "it has no cells, so the Database can be deleted here",
                false => "it still has cells, so list it again, without regions, until they are gone",
            };
            let message = format!("this cluster, {name}, is not in spec.clusters: {remedy}");
            return Err(Problem { reason: "ClusterNotListed", message });
        };
        if own.is_lost() {
            let message =
                format!("this cluster, {name}, is marked as lost: delete the Database and its volumes here");
            return Err(Problem { reason: "ClusterLost", message });
        }

        check_cidrs(all)?;

        // Both clusters would have pods of the same names, and this one would empty its own.
        let mut foreign = zones(spec).into_iter().filter(|zone| !runs(own, zone.region));
        if let Some(zone) = foreign.find(|zone| sets.contains_key(&names.cells_of(&zone.name))) {
            let message = format!(
                "region {} has cells in this cluster, {name}, and the manifest gives it to another: name the other's region \
                 and zones differently",
                zone.region.name
            );
            return Err(Problem { reason: "RegionElsewhere", message });
        }
        Ok(Some(Clusters { spec, own }))
    }

    pub fn all(self) -> impl Iterator<Item = &'a KubernetesCluster> {
        self.spec.clusters.iter().flatten()
    }

    /// The others, without those that are lost.
    pub fn peers(self) -> impl Iterator<Item = &'a KubernetesCluster> {
        self.all().filter(move |cluster| cluster.name != self.own.name && !cluster.is_lost())
    }

    pub fn has_regions(self, cluster: &KubernetesCluster) -> bool {
        self.spec.regions.iter().any(|region| runs(cluster, region))
    }

    /// The addresses of the cells that the manifest gives a cluster.
    pub fn cells_wanted(self, names: &Names, cluster: &KubernetesCluster) -> Vec<String> {
        let mut addresses = Vec::new();
        for zone in zones(self.spec).iter().filter(|zone| runs(cluster, zone.region)) {
            let set = names.cells_of(&zone.name);
            let address = |ordinal| names.cell_address_in(&format!("{set}-{ordinal}"), &cluster.domain);
            addresses.extend((0..zone.cells).map(address));
        }
        addresses
    }

    /// The cluster of a registered cell: by its domain, or by its region while it has yet to restart with that domain.
    pub fn of_cell(self, names: &Names, cell: &CellOverview) -> Option<&'a KubernetesCluster> {
        let domain = names.pod_and_domain(&cell.address).and_then(|(_, domain)| domain);
        self.all().find(|cluster| Some(cluster.domain.as_str()) == domain).or_else(|| {
            let region = self.spec.regions.iter().find(|region| region.name == cell.region)?;
            self.all().find(|cluster| runs(cluster, region))
        })
    }

    /// Whether a registered cell is known to be another cluster's.
    pub fn is_elsewhere(self, names: &Names, cell: &CellOverview) -> bool {
        self.of_cell(names, cell).is_some_and(|cluster| cluster.name != self.own.name)
    }
}
