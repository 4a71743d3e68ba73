//! Checks that a report is what its router and its cells have signed. It needs the CA's certificate, and no connection.
//!
//! A report cannot show by itself that it lists all cells: the key of one region can sign one that knows no other region. So the caller
//! names regions that must have signed. Each cell signs the list of cells and the rules as it has read them, so one honest cell of a
//! named region vouches for both.

use crate::attestation::Attestation;
use crate::judge::{self, Verdict};
use crate::report::Report;
use crate::signing::Purpose;
use crate::words::joined;
use proto::identity::{Claims, Identity, Refusal};
use proto::signature::{Authorities, SignatureError};
use std::collections::BTreeSet;

/// A scan ends within so many milliseconds of its report's moment. A certificate that ended earlier cannot sign by naming an old time.
const SCAN_WITHIN_MS: u64 = 3_600_000;

/// Why a report is not to be believed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Forgery {
    #[error("its seal does not hold: {0}")]
    Seal(SignatureError),
    #[error("it is sealed by a certificate that is neither a router's nor a cell's")]
    Sealer,
    #[error("the attestation of s{0} does not hold: {1}")]
    Signature(u64, SignatureError),
    #[error("the attestation of s{0} is signed by a certificate that is not a cell's")]
    Role(u64),
    #[error("the attestation of s{0} is signed by a stranger: {1}")]
    Scope(u64, Refusal),
    #[error(
        "the attestation of s{0} belongs to another report, or the report was changed after the cell had signed"
    )]
    OtherReport(u64),
    #[error("s{0} has read other cells or rules than the report lists")]
    OtherPremises(u64),
    #[error("s{0} attests twice, or is not listed in the region that it names")]
    Unlisted(u64),
    #[error("the attestation of s{0} is dated more than an hour from the report")]
    Dated(u64),
    #[error("its summary does not follow from what the cells have signed")]
    Summary,
    #[error(
        "no cell has signed it with a certificate of region {wanted}; regions that have signed: {signed}"
    )]
    UnsignedRegion { wanted: String, signed: String },
}

/// What the certificates of a genuine report say, and what they leave open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The name of the cluster; `None`: the router's certificate has none.
    pub cluster: Option<String>,
    /// The regions that the certificates of the attestations name.
    pub signed_regions: BTreeSet<String>,
    /// Those that the caller has named. Unless the verdict is incomplete or violated, all have signed.
    pub required_regions: BTreeSet<String>,
    /// The cells whose certificates name no region.
    pub regionless_cells: Vec<u64>,
    /// Cells of several regions have run in one process, as those of the demo do.
    pub shares_process: bool,
}

impl Verified {
    /// The regions that have signed, for people.
    pub fn signers(&self) -> String {
        joined(self.signed_regions.iter().cloned())
    }

    fn unsigned_regions(&self) -> impl Iterator<Item = &String> {
        self.required_regions.difference(&self.signed_regions)
    }

    /// What makes this report weaker evidence than others, as sentences.
    pub fn cautions(&self) -> Vec<String> {
        let mut cautions = Vec::new();
        if self.required_regions.is_empty() {
            cautions.push(
                "No region was required to sign: whoever holds the keys of the signers can have left out all other regions. \
                 Name the cluster's regions with --region."
                    .to_owned(),
            );
        }
        if self.required_regions.len() == 1 && self.signed_regions == self.required_regions {
            cautions.push(format!(
                "Only region {} was required and has signed: whoever holds its key can have left out all other regions. \
                 If the cluster has more, name them with --region.",
                self.signers()
            ));
        }
        if !self.signed_regions.is_subset(&self.required_regions) {
            cautions.push(format!(
                "These regions have signed, but were not named with --region, so their absence would go unnoticed: {}.",
                joined(self.signed_regions.difference(&self.required_regions).cloned())
            ));
        }
        for region in self.unsigned_regions() {
            cautions.push(format!("No cell has signed with a certificate of the required region {region}."));
        }
        if self.cluster.is_none() {
            cautions.push(
                "The certificates name no cluster: any cluster of this CA may have made the report."
                    .to_owned(),
            );
        }
        if !self.regionless_cells.is_empty() {
            let count = self.regionless_cells.len();
            cautions.push(format!(
                "The certificates of {count} of the cells name no region: whoever holds one can sign for any cell."
            ));
        }
        if self.shares_process {
            cautions.push(
                "Cells of several regions run in one process, so their regions are only names.".to_owned(),
            );
        }
        cautions
    }
}

/// A genuine report may show a violation. One that claims an answer of every cell needs a signature of each of the `required` regions.
///
/// # Errors
/// The first thing that does not hold.
pub fn verify(report: &Report, authorities: &Authorities, required: &[String]) -> Result<Verified, Forgery> {
    let premises = &report.subject.premises;
    let sealer = report.seal.check(authorities, Purpose::Seal, &report.under_seal(), premises.at);
    let sealer = sealer.map_err(Forgery::Seal)?;
    if !matches!(sealer.role, Some(Identity::Router | Identity::Cell)) {
        return Err(Forgery::Sealer);
    }

    let (subject_sha256, premises_sha256) = (report.subject.digest(), premises.digest());
    let (mut seen, mut signed_regions, mut regionless_cells) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for attestation in &report.attestations {
        let (scan, id) = (&attestation.scan, attestation.scan.cell);
        if let Some(region) = signer(attestation, &sealer, authorities)?.region() {
            signed_regions.insert(region.to_owned());
        } else {
            regionless_cells.push(id);
        }

        if scan.subject_sha256 != subject_sha256 {
            return Err(Forgery::OtherReport(id));
        }
        if scan.premises_sha256 != premises_sha256 {
            return Err(Forgery::OtherPremises(id));
        }
        if !seen.insert(id) || premises.cell(id).is_none_or(|cell| cell.region != scan.region) {
            return Err(Forgery::Unlisted(id));
        }
        if scan.at.0.abs_diff(premises.at.0) > SCAN_WITHIN_MS {
            return Err(Forgery::Dated(id));
        }
    }

    if judge::summarize(&report.subject, &report.attestations, report.format) != report.summary {
        return Err(Forgery::Summary);
    }

    let verified = Verified {
        cluster: sealer.scope.map(|scope| scope.cluster),
        signed_regions,
        required_regions: required.iter().cloned().collect(),
        regionless_cells,
        shares_process: shares_process(&report.attestations),
    };
    // A region that is down cannot sign, and the report that says so is genuine.
    let claims_all_answers = report.summary.verdict < Verdict::Incomplete;
    let unsigned = verified.unsigned_regions().next().cloned();
    match unsigned {
        Some(wanted) if claims_all_answers => {
            Err(Forgery::UnsignedRegion { wanted, signed: verified.signers() })
        }
        _ => Ok(verified),
    }
}

fn signer(attestation: &Attestation, sealer: &Claims, authorities: &Authorities) -> Result<Claims, Forgery> {
    let Attestation { scan, signature } = attestation;
    let claims = signature.check(authorities, Purpose::Attestation, scan, scan.at);
    let claims = claims.map_err(|error| Forgery::Signature(scan.cell, error))?;
    check_cell(scan.cell, &scan.region, &claims, sealer)?;
    Ok(claims)
}

/// The signer must be a cell of the region that it names, with which the sealer could have had a connection.
pub(crate) fn check_cell(cell: u64, region: &str, signer: &Claims, sealer: &Claims) -> Result<(), Forgery> {
    if signer.role != Some(Identity::Cell) {
        return Err(Forgery::Role(cell));
    }

    let scoped = sealer.admit(signer).and(signer.admit(sealer)).and(signer.may_stand_in(region));
    scoped.map_err(|refusal| Forgery::Scope(cell, refusal))
}

fn shares_process(attestations: &[Attestation]) -> bool {
    let scans = || attestations.iter().map(|attestation| &attestation.scan);
    let processes: BTreeSet<_> = scans().map(|scan| &scan.counters.process).collect();
    let places: BTreeSet<_> = scans().map(|scan| (&scan.counters.process, &scan.region)).collect();
    places.len() > processes.len()
}
