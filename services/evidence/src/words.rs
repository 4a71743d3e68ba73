//! Verdicts, findings and limits in sentences, for the page, the command line and the operator. None of this is signed.

use crate::attestation::{Find, Place};
use crate::judge::{Finding, Verdict};
use crate::report::Report;
use crate::subject::{CrossedKind, Premises};
use std::collections::BTreeSet;

pub(crate) const NOTHING: &str = "none";

/// What no report proves.
pub const LIMITS: [&str; 13] = [
    "That a region's name is true. A cell stands in the region that it was started with, and on Kubernetes in the one that its node's \
     label names. Nothing here shows where a machine or a bucket is.",
    "That the cells are honest. Whoever holds the key of a cell can sign anything for the cells of its region, and whoever holds the key \
     of the CA can sign for all. Revoked certificates are not recognized.",
    "That it lists every region and cell, unless an honest cell has signed it. The key of one region can sign a report that knows no \
     other. So learn the cluster's regions from another source, and require their signatures.",
    "That the rules are the intended ones. The cells read the rules and the list of cells from the database, where an administrator or \
     the key of any cell or router can change them: read them below. Tables, policies, ranges and backups are listed by one router, and \
     the cells sign that listing unseen.",
    "Anything about other moments. A copy may have come and gone between two reports, and an old report stays genuine: look at its date.",
    "Anything outside the cells' own directories: other disks and their snapshots, memory and swap, the disks of routers and of retired \
     cells.",
    "That deleted rows cannot be recovered from free blocks of a disk, or from the unused end of a reused log file.",
    "What files without keys hold. The temporary files of running queries are counted, and the stores' own bookkeeping is known by its \
     names. Neither is read.",
    "What backups hold. The report says where they go now. It opens no bucket, and backups from before a change of placement stay where \
     they were written.",
    "That no pseudonym has crossed a border. To repeat an erasure, a restore or a clone of the past sends keyed hashes of the erased \
     rows' keys to all regions. No other part of these rows crosses a border for it, and the new values of an update stay in their region.",
    "What clients have done. A client may read rows and store them in any table with a second statement, and a policy may choose \
     the wrong region. The report gives the digest of a policy, and does not ask it about any row.",
    "What the database itself has copied. Cells search for keys, and not for values. Materialized views and the errors of jobs are \
     checked when they are stored, and their deleted versions remain until garbage collection.",
    "What the traffic carried. It is counted for the whole cluster, and not for this database alone. What a process has counted since \
     the last report is lost when it ends.",
];

pub fn meaning(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Clean => {
            "Every cell has answered, and none has found anything that its region may not hold."
        }
        Verdict::Unrestricted => "The database has no border, so its rows may be stored in every region.",
        Verdict::Leaving => {
            "Every cell has answered. Some rows are still outside their regions, in copies that are being removed, or that were deleted \
             and are not overwritten yet."
        }
        Verdict::Exported => {
            "Every cell has answered. Declared exports have stored values outside their regions."
        }
        Verdict::Incomplete => {
            "Not everything could be looked at, so this report does not show that the rules hold."
        }
        Verdict::Violated => {
            "Rows lie in a region that may not hold them, and nothing will remove them by itself."
        }
    }
}

/// One sentence, without control characters.
pub fn describe(report: &Report, finding: &Finding) -> String {
    let premises = &report.subject.premises;
    let cell = |id: &u64| match premises.cell(*id) {
        Some(known) => format!("Cell s{id} in {}", known.region),
        None => format!("Cell s{id}"),
    };

    let sentence = match finding {
        Finding::Stray { cell: id, find } => {
            format!("{} holds {}, which it may not.", cell(id), held(premises, find))
        }
        Finding::Leaving { cell: id, find } => format!("{} still holds {}.", cell(id), held(premises, find)),
        Finding::MisplacedView { table } => {
            format!("The materialized view {table} holds rows that must stay in another region.")
        }
        Finding::UnconfinedPolicy { table } => format!(
            "The table {table} has a residency policy, but rows of regions without a border are stored in every region. \
             Use PLACEMENT RESTRICTED, or put each region into a super region. Then run PURGE DATABASE."
        ),
        Finding::UnprotectedPartition { table } => format!(
            "The partition {table} has no residency policy, although another one of its table has. \
             Run ALTER TABLE ... SET RESIDENCY on the partitioned table, or give the partition a LOCALITY with a region."
        ),
        Finding::UnknownName { module } => format!(
            "The policy module {module} names a column or a region that does not exist, so that rule protects nothing. \
             Find the name in meridian_catalog.policy_warnings, and correct it with ALTER POLICY MODULE ... REPLACE."
        ),
        Finding::OldRows { table, domicile } => format!(
            "{} keeps old rows of {}, whose values belong in other regions. Run PURGE DATABASE.",
            domicile_name(premises, *domicile),
            table.as_deref().unwrap_or("a dropped table")
        ),
        Finding::Export { table, domicile } => format!(
            "The table {table} has got values of other regions in {}. Drop it, or accept that with \
             ALTER TABLE ... SET (exports_acknowledged).",
            domicile_name(premises, *domicile)
        ),
        Finding::NoBorder => {
            "Use PLACEMENT RESTRICTED or a super region to keep rows in their regions.".to_owned()
        }
        Finding::UnverifiedView { table } => format!(
            "The materialized view {table} was filled through functions before the upgrade to 0.10, and may hold rows of another region. Refresh it."
        ),
        Finding::UnverifiedJobError { job } => format!(
            "The error of job {job} was stored in all regions before the upgrade to 0.10, and may quote a row. Review it in SHOW JOBS."
        ),
        Finding::UnplacedRows { table } => {
            format!("Not all rows of {table} are known to lie where its policy wants them.")
        }
        Finding::FormerMember { super_region, region } => format!(
            "The region {region} has left the super region {super_region}. Disks on both sides may still hold bytes of removed replicas."
        ),
        Finding::SilentCell { cell: id } => {
            let silence = report.silences.iter().find(|silence| silence.cell == *id);
            let why = silence.map_or("it is no member of the cluster", |silence| silence.why.as_str());
            format!("{} has not answered: {why}.", cell(id))
        }
        Finding::RegionWithoutCells { region } => {
            format!("The region {region} has no cell that could answer.")
        }
        Finding::NoCells => "The report lists no cell, so none has signed it.".to_owned(),
        Finding::UnexplainedFiles { cell: id, count } => {
            format!("{} has {} that it neither uses nor can read.", cell(id), counted(*count, "file"))
        }
        Finding::UnlistedRanges { domicile } => {
            format!("The ranges of {} could not be listed.", domicile_name(premises, *domicile))
        }
    };
    printable(&sentence)
}

/// One line for each super region, with its members and its verdict.
pub fn super_region_verdicts(report: &Report) -> Vec<String> {
    let all = report.subject.premises.super_regions.iter().zip(&report.summary.super_regions);
    all.map(|(own, judged)| {
        printable(&format!("super region {} ({}): {}", own.name, own.regions.join(", "), judged.verdict))
    })
    .collect()
}

/// A sentence that names the tables whose exports do not affect the verdict.
pub fn acknowledged_exports(report: &Report) -> Option<String> {
    let acknowledged = report.subject.crossed.iter().filter(|own| own.kind == CrossedKind::Acknowledged);
    let tables: BTreeSet<String> = acknowledged.filter_map(|own| own.table.clone()).collect();
    (!tables.is_empty()).then(|| {
        printable(&format!(
            "These tables hold exported values, which their owners accept: {}.",
            joined(tables)
        ))
    })
}

fn held(premises: &Premises, find: &Find) -> String {
    let (of, some) = (domicile_name(premises, find.domicile), |noun: &str| counted(find.count, noun));
    match find.place {
        Place::Replica => format!("{} of {of}", some("replica")),
        Place::DepartingReplica => format!("{} of {of}", some("departing replica")),
        Place::Store => format!("at least {} of {of} outside any replica", some("key")),
        Place::Log => format!("{} of {of} without a replica", some("log")),
        Place::Snapshot => format!("{} of {of}", some("snapshot")),
        Place::Columns => format!("{} of {of}", some("columnar file")),
        Place::EngineFiles => {
            format!("rows of {of}, perhaps deleted ones, in {} of its store and log", some("file"))
        }
        Place::LeftOverFiles => format!("rows of {of} in {}", some("left-over file")),
    }
}

pub(crate) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub(crate) fn joined(items: impl IntoIterator<Item = String>) -> String {
    let items: Vec<String> = items.into_iter().collect();
    if items.is_empty() { NOTHING.to_owned() } else { items.join(", ") }
}

pub(crate) fn domicile_name(premises: &Premises, id: u32) -> String {
    premises.domicile(id).map_or_else(|| format!("d{id}"), |domicile| domicile.name.clone())
}

/// Names are their users' text. They must neither steer a terminal nor turn the words around them about.
pub fn printable(text: &str) -> String {
    let steers = |c: char| c.is_control() || matches!(c, '\u{202A}'..='\u{202E}' | '\u{2066}'..='\u{2069}');
    text.chars().map(|c| if steers(c) { char::REPLACEMENT_CHARACTER } else { c }).collect()
}
