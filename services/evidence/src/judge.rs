//! The findings and the verdict that follow from a subject and its attestations. The router and every later check call the same code.

use crate::attestation::{Attestation, Find, Place, Scan};
use crate::subject::{CopyKind, Crossed, CrossedKind, Omission, SeparatedMember, Subject, SuperRegion};
use crate::traffic::{self, Counters, Traffic};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A report has the last of these that one of its findings has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Clean,
    Unrestricted,
    Leaving,
    Exported,
    Incomplete,
    Violated,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Clean => "clean",
            Verdict::Unrestricted => "unrestricted",
            Verdict::Leaving => "leaving",
            Verdict::Exported => "exported",
            Verdict::Incomplete => "incomplete",
            Verdict::Violated => "violated",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Finding {
    /// Nothing accounts for these keys, and nothing will remove them.
    Stray {
        cell: u64,
        find: Find,
    },
    MisplacedView {
        table: String,
    },
    /// The table has a residency policy, but every region stores the rows of a region without a border.
    UnconfinedPolicy {
        table: String,
    },
    /// See `Omission::Partition`.
    UnprotectedPartition {
        table: String,
    },
    /// See `Omission::Name`.
    UnknownName {
        module: String,
    },
    SilentCell {
        cell: u64,
    },
    RegionWithoutCells {
        region: String,
    },
    NoCells,
    UnexplainedFiles {
        cell: u64,
        count: u64,
    },
    UnlistedRanges {
        domicile: u32,
    },
    UnverifiedView {
        table: String,
    },
    UnverifiedJobError {
        job: u64,
    },
    /// The keys are of replicas that the placement driver takes away, or has taken away.
    Leaving {
        cell: u64,
        find: Find,
    },
    UnplacedRows {
        table: String,
    },
    /// A region has left a super region, and the disks on both sides have not been purged.
    FormerMember {
        super_region: String,
        region: String,
    },
    /// A domicile keeps old versions of rows that belong behind another border. `None`: the table has been dropped.
    OldRows {
        table: Option<String>,
        domicile: u32,
    },
    Export {
        table: String,
        domicile: u32,
    },
    /// Every region may store every row, so the cells have had nothing to search for.
    NoBorder,
}

impl Finding {
    pub fn verdict(&self) -> Verdict {
        match self {
            Finding::Stray { .. }
            | Finding::MisplacedView { .. }
            | Finding::UnconfinedPolicy { .. }
            | Finding::UnprotectedPartition { .. }
            | Finding::UnknownName { .. } => Verdict::Violated,
            Finding::SilentCell { .. }
            | Finding::RegionWithoutCells { .. }
            | Finding::NoCells
            | Finding::UnexplainedFiles { .. }
            | Finding::UnverifiedView { .. }
            | Finding::UnverifiedJobError { .. }
            | Finding::UnlistedRanges { .. } => Verdict::Incomplete,
            Finding::Leaving { .. }
            | Finding::OldRows { .. }
            | Finding::UnplacedRows { .. }
            | Finding::FormerMember { .. } => Verdict::Leaving,
            Finding::Export { .. } => Verdict::Exported,
            Finding::NoBorder => Verdict::Unrestricted,
        }
    }

    /// The first format whose reports have this kind of finding, if their subject calls for it.
    pub(crate) fn first_format(&self) -> u32 {
        if matches!(self, Finding::UnconfinedPolicy { .. } | Finding::NoBorder) { 3 } else { 1 }
    }

    /// Whether the finding may affect the rows of a super region. A finding that names no domicile may affect all rows.
    fn concerns(&self, own: &SuperRegion) -> bool {
        match self {
            Finding::Stray { find, .. } | Finding::Leaving { find, .. } => {
                own.domiciles.contains(&find.domicile)
            }
            Finding::UnlistedRanges { domicile } => own.domiciles.contains(domicile),
            Finding::FormerMember { super_region, region } => {
                *super_region == own.name || own.regions.contains(region)
            }
            Finding::UnconfinedPolicy { .. } => false,
            _ => true,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Summary {
    pub verdict: Verdict,
    /// The gravest first.
    pub findings: Vec<Finding>,
    pub traffic: Traffic,
    /// In the order of `Premises::super_regions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub super_regions: Vec<SuperRegionVerdict>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SuperRegionVerdict {
    pub name: String,
    pub verdict: Verdict,
}

/// By cell and domicile, the ranges that list a replica there.
type Listed = BTreeMap<(u64, u32), u64>;

/// Judges by the rules of a `format`.
pub(crate) fn summarize(subject: &Subject, attestations: &[Attestation], format: u32) -> Summary {
    let mut listed = Listed::new();
    for range in &subject.ranges {
        for copy in range.copies.iter().filter(|copy| copy.kind != CopyKind::Columns) {
            *listed.entry((copy.cell, range.domicile)).or_default() += 1;
        }
    }

    let mut findings = gaps(subject, attestations, &listed);
    for Attestation { scan, .. } in attestations {
        findings.extend(scan.finds.iter().map(|find| weigh(subject, scan, *find, &listed)));
    }
    findings.extend(listed_abroad(subject, attestations, &listed));
    for table in &subject.tables {
        if table.is_misplaced {
            findings.push(Finding::MisplacedView { table: table.name.clone() });
        }
        if table.policy.as_ref().is_some_and(|policy| !policy.is_placed) {
            findings.push(Finding::UnplacedRows { table: table.name.clone() });
        }
    }
    for own in &subject.premises.super_regions {
        let former = |region| Finding::FormerMember { super_region: own.name.clone(), region };
        findings.extend(own.leaving.iter().cloned().map(former));
    }
    for SeparatedMember { super_region, region } in &subject.premises.separated_members {
        findings.push(Finding::FormerMember { super_region: super_region.clone(), region: region.clone() });
    }
    findings.extend(subject.crossed.iter().cloned().filter_map(
        |Crossed { table, domicile, kind }| match kind {
            CrossedKind::Remains => Some(Finding::OldRows { table, domicile }),
            CrossedKind::Exported => Some(Finding::Export { table: table.unwrap_or_default(), domicile }),
            CrossedKind::Acknowledged => None,
        },
    ));
    findings.extend(subject.omissions.iter().cloned().map(|omission| match omission {
        Omission::Partition { table } => Finding::UnprotectedPartition { table },
        Omission::Name { module } => Finding::UnknownName { module },
    }));
    findings.extend(missing_borders(subject));
    findings.retain(|finding| finding.first_format() <= format);
    findings.sort_by_key(|finding| Reverse(finding.verdict()));

    let judged = |own: &SuperRegion| SuperRegionVerdict {
        name: own.name.clone(),
        verdict: findings
            .iter()
            .find(|finding| finding.concerns(own))
            .map_or(Verdict::Clean, Finding::verdict),
    };
    let super_regions = subject.premises.super_regions.iter().map(judged).collect();

    let (heard, silent) = counters(subject, attestations);
    Summary {
        verdict: findings.first().map_or(Verdict::Clean, Finding::verdict),
        findings,
        traffic: traffic::since(subject.earlier.as_ref(), &heard, silent),
        super_regions,
    }
}

/// The counters of all that have answered, and the number of the others.
pub(crate) fn counters<'a>(
    subject: &'a Subject,
    attestations: &'a [Attestation],
) -> (Vec<&'a Counters>, u64) {
    let of_cells = attestations.iter().map(|attestation| &attestation.scan.counters);
    let silent_cells = subject.premises.cells.len().saturating_sub(attestations.len()) as u64;
    (of_cells.chain(&subject.routers).collect(), subject.silent_routers.saturating_add(silent_cells))
}

fn missing_borders(subject: &Subject) -> Vec<Finding> {
    let premises = &subject.premises;
    if premises.is_restricted {
        return Vec::new();
    }

    let mut findings = Vec::from_iter(premises.super_regions.is_empty().then_some(Finding::NoBorder));
    let is_member = |region: &String| premises.super_regions.iter().any(|own| own.regions.contains(region));
    if premises.regions.len() > 1 && !premises.regions.iter().all(is_member) {
        let with_policy = subject.tables.iter().filter(|table| table.policy.is_some());
        findings.extend(with_policy.map(|table| Finding::UnconfinedPolicy { table: table.name.clone() }));
    }
    findings
}

/// What nobody has looked at.
fn gaps(subject: &Subject, attestations: &[Attestation], listed: &Listed) -> Vec<Finding> {
    let premises = &subject.premises;
    let mut silent: BTreeSet<u64> = premises.cells.iter().map(|cell| cell.id).collect();
    silent.extend(listed.keys().map(|(cell, _)| *cell));

    let mut findings = Vec::new();
    for Attestation { scan, .. } in attestations {
        silent.remove(&scan.cell);
        if scan.unexplained_files > 0 {
            findings.push(Finding::UnexplainedFiles { cell: scan.cell, count: scan.unexplained_files });
        }
    }
    findings.extend(silent.into_iter().map(|cell| Finding::SilentCell { cell }));

    // A router's key could otherwise seal a clean report that needs no attestation.
    if premises.cells.is_empty() {
        findings.push(Finding::NoCells);
    }
    // The key of one region could otherwise sign a report in which all cells stand there.
    for region in &premises.regions {
        if premises.cells.iter().all(|cell| cell.region != *region) {
            findings.push(Finding::RegionWithoutCells { region: region.clone() });
        }
    }
    findings.extend(subject.unlisted_domiciles.iter().map(|id| Finding::UnlistedRanges { domicile: *id }));
    if let Some(unverified) = &subject.unverified {
        findings.extend(unverified.views.iter().map(|view| Finding::UnverifiedView { table: view.clone() }));
        findings.extend(unverified.job_errors.iter().map(|id| Finding::UnverifiedJobError { job: *id }));
    }
    findings
}

/// Ranges split and merge between the listing and the scan, so a cell's replicas are compared by domicile and not by range.
fn weigh(subject: &Subject, scan: &Scan, find: Find, listed: &Listed) -> Finding {
    let departs = |other: &Find| other.domicile == find.domicile && other.place == Place::DepartingReplica;
    let has_known_replica = listed.contains_key(&(scan.cell, find.domicile))
        || subject.unlisted_domiciles.contains(&find.domicile)
        || scan.finds.iter().any(departs);

    let is_leaving = match find.place {
        Place::DepartingReplica | Place::Columns | Place::EngineFiles => true,
        Place::Replica | Place::Log | Place::Snapshot => has_known_replica,
        Place::Store | Place::LeftOverFiles => false,
    };
    if is_leaving {
        Finding::Leaving { cell: scan.cell, find }
    } else {
        Finding::Stray { cell: scan.cell, find }
    }
}

/// The replicas that ranges list in forbidden regions, unless their cells have told of them.
fn listed_abroad(subject: &Subject, attestations: &[Attestation], listed: &Listed) -> Vec<Finding> {
    let mut told = BTreeSet::new();
    for Attestation { scan, .. } in attestations {
        let replicas =
            scan.finds.iter().filter(|find| matches!(find.place, Place::Replica | Place::DepartingReplica));
        told.extend(replicas.map(|find| (scan.cell, find.domicile)));
    }

    let mut findings = Vec::new();
    for (&(cell, domicile), &count) in listed {
        let known = subject.premises.cell(cell).zip(subject.premises.domicile(domicile));
        if known.is_some_and(|(at, of)| !of.permits(&at.region)) && !told.contains(&(cell, domicile)) {
            findings.push(Finding::Leaving { cell, find: Find { domicile, place: Place::Replica, count } });
        }
    }
    findings
}
