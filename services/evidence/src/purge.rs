//! The attestation of a purge: each cell's signed statement that its files no longer hold what a database deleted before some time.
//!
//! It is a document of its own, with its own format number, so residency reports keep theirs. It names no person, key or value.

use crate::report::Silence;
use crate::signing::{Purpose, Signature, to_json};
use crate::subject::Cell;
use crate::time::Time;
use crate::verify::{Forgery, Verified, check_cell};
use crate::words::{joined, printable};
use proto::TlsFiles;
use proto::identity::Identity;
use proto::signature::{Authorities, SignatureError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub const PURGE_FORMAT: u32 = 1;

/// The things that no attestation proves.
pub const PURGE_LIMITS: [&str; 5] = [
    "Bytes may remain in free blocks of a disk, in swap, in snapshots of volumes, and on the disks of retired cells.",
    "Caches in memory, temporary files of running queries, backups, dumps and change streams are not covered.",
    "Copies that the application has made are not covered, nor are literals in definitions.",
    "One router lists the cells and the database's domiciles. Require the signatures of all regions that you know of.",
    "A signature does not show that a cell is honest, or that any law is met.",
];

/// The database and the times that a purge covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scope {
    pub database: String,
    pub database_id: u32,
    pub domiciles: Vec<u32>,
    /// The start of the purge. It removes what was deleted or overwritten before.
    pub deleted_before: Time,
    /// The ranges have collected their old versions up to this time, which is not earlier.
    pub horizon: Time,
}

/// A cell states that its replicas have applied the collection up to the horizon, and that it has replaced its files after that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Statement {
    pub cell: u64,
    pub region: String,
    pub scope: Scope,
    /// When it began and finished replacing its files.
    pub rewritten_since: Time,
    pub rewritten_at: Time,
    /// The steps that a test has left out. With any, the statement proves nothing.
    pub skipped_steps: Vec<String>,
    pub signed_at: Time,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignedStatement {
    pub statement: Statement,
    pub signature: Signature,
}

impl SignedStatement {
    /// # Errors
    /// The key cannot sign.
    pub fn sign(statement: Statement, tls: &TlsFiles) -> Result<SignedStatement, SignatureError> {
        Ok(SignedStatement { signature: Signature::of(tls, Purpose::PurgeStatement, &statement)?, statement })
    }

    pub fn to_json(&self) -> Vec<u8> {
        to_json(self)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PurgeVerdict {
    Complete,
    Incomplete,
}

/// All that the router has collected about one purge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Purge {
    pub scope: Scope,
    /// When the router has listed the cells.
    pub at: Time,
    pub cells: Vec<Cell>,
    /// Nobody has cleaned their disks.
    pub retired_cells: Vec<Cell>,
    /// Values that only a person can remove, by name.
    pub exceptions: Vec<String>,
    pub statements: Vec<SignedStatement>,
    /// Why the other cells have not signed.
    pub silences: Vec<Silence>,
}

impl Purge {
    /// The reasons why the purge is incomplete, without control characters.
    pub fn gaps(&self) -> Vec<String> {
        let mut gaps = self.exceptions.clone();
        if self.cells.is_empty() || self.scope.domiciles.is_empty() {
            gaps.push("the attestation lists no cell or no domicile".to_owned());
        }

        for Cell { id, region, .. } in &self.cells {
            match self.statements.iter().map(|signed| &signed.statement).find(|own| own.cell == *id) {
                Some(own) if own.skipped_steps.is_empty() => {}
                Some(own) => {
                    gaps.push(format!(
                        "cell s{id} in {region} has skipped {}",
                        joined(own.skipped_steps.clone())
                    ));
                }
                None => {
                    let silence = self.silences.iter().find(|silence| silence.cell == *id);
                    let why = silence.map_or("no reason is given", |silence| silence.why.as_str());
                    gaps.push(format!("cell s{id} in {region} has not signed: {why}"));
                }
            }
        }
        gaps.iter().map(|gap| printable(gap)).collect()
    }

    fn verdict(&self) -> PurgeVerdict {
        if self.gaps().is_empty() { PurgeVerdict::Complete } else { PurgeVerdict::Incomplete }
    }
}

/// The whole document, as its file has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PurgeAttestation {
    pub purge_format: u32,
    pub verdict: PurgeVerdict,
    pub purge: Purge,
    pub seal: Signature,
}

impl PurgeAttestation {
    /// Judges the purge, and seals it with the router's certificate.
    ///
    /// # Errors
    /// The key cannot sign.
    pub fn new(purge: Purge, tls: &TlsFiles) -> Result<PurgeAttestation, SignatureError> {
        let verdict = purge.verdict();
        let seal = Signature::of(tls, Purpose::PurgeSeal, &(PURGE_FORMAT, verdict, &purge))?;
        Ok(PurgeAttestation { purge_format: PURGE_FORMAT, verdict, purge, seal })
    }

    /// Checks nothing but the form. `None`: the text does not claim to be the attestation of a purge.
    ///
    /// # Errors
    /// It is malformed, or of a later format.
    pub fn from_json(text: &str) -> Result<Option<PurgeAttestation>, String> {
        #[derive(Deserialize)]
        struct Head {
            purge_format: u32,
        }

        match serde_json::from_str::<Head>(text).map(|head| head.purge_format) {
            Ok(PURGE_FORMAT) => serde_json::from_str(text).map(Some).map_err(|error| {
                format!("it is no attestation of a purge: {}", error.to_string().escape_debug())
            }),
            Ok(other) => Err(format!(
                "the attestation has format {other}, and this release reads {PURGE_FORMAT}: use a later one"
            )),
            Err(_) => Ok(None),
        }
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("an attestation has no maps and no floats")
    }

    /// A genuine attestation may be incomplete. A complete one needs a signature of each of the `required` regions.
    ///
    /// # Errors
    /// The first thing that does not hold.
    pub fn verify(&self, authorities: &Authorities, required: &[String]) -> Result<Verified, Forgery> {
        let PurgeAttestation { purge_format, verdict, purge, seal } = self;
        let sealer = seal.check(authorities, Purpose::PurgeSeal, &(purge_format, verdict, purge), purge.at);
        let sealer = sealer.map_err(Forgery::Seal)?;
        if !matches!(sealer.role, Some(Identity::Router | Identity::Cell)) {
            return Err(Forgery::Sealer);
        }

        let (mut seen, mut signed_regions, mut regionless_cells) =
            (BTreeSet::new(), BTreeSet::new(), Vec::new());
        for SignedStatement { statement, signature } in &purge.statements {
            let (id, region) = (statement.cell, statement.region.as_str());
            let claims =
                signature.check(authorities, Purpose::PurgeStatement, statement, statement.signed_at);
            let claims = claims.map_err(|error| Forgery::Signature(id, error))?;
            check_cell(id, region, &claims, &sealer)?;
            signed_regions.extend(claims.region().map(str::to_owned));
            regionless_cells.extend(claims.region().is_none().then_some(id));

            // A certificate that had ended before the purge cannot sign by naming an old time.
            if statement.scope != purge.scope || statement.signed_at < purge.scope.horizon {
                return Err(Forgery::OtherReport(id));
            }
            if !seen.insert(id) || !purge.cells.iter().any(|cell| cell.id == id && cell.region == region) {
                return Err(Forgery::Unlisted(id));
            }
        }
        if purge.verdict() != *verdict {
            return Err(Forgery::Summary);
        }

        let verified = Verified {
            cluster: sealer.scope.map(|scope| scope.cluster),
            signed_regions,
            required_regions: required.iter().cloned().collect(),
            regionless_cells,
            shares_process: false,
        };
        match required.iter().find(|region| !verified.signed_regions.contains(*region)) {
            Some(wanted) if *verdict == PurgeVerdict::Complete => {
                Err(Forgery::UnsignedRegion { wanted: wanted.clone(), signed: verified.signers() })
            }
            _ => Ok(verified),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::certs::{self, Pair};
    use proto::identity::{self, Claims};
    use std::sync::Arc;
    use std::time::{SystemTime, UNIX_EPOCH};

    fn key(ca: &Pair, role: Identity, region: &str) -> Arc<TlsFiles> {
        let scope =
            identity::Scope { cluster: "shop".into(), region: Some(region.into()), transitional: false };
        let own = certs::node(ca, &Claims { role: Some(role), scope: Some(scope) }, &[], None).unwrap();
        TlsFiles::from_pem(&ca.cert, &own).unwrap()
    }

    /// A purge that s1 in `eu` and s2 in `us` have signed.
    fn purge(ca: &Pair) -> Purge {
        let at = Time(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 + 1_000);
        let scope = Scope {
            database: "shop".into(),
            database_id: 7,
            domiciles: vec![16],
            deleted_before: at,
            horizon: at,
        };
        let cells = Vec::from([(1, "eu"), (2, "us")].map(|(id, region)| Cell {
            id,
            region: region.into(),
            zone: "a".into(),
        }));
        let sign = |cell: &Cell| {
            let statement = Statement {
                cell: cell.id,
                region: cell.region.clone(),
                scope: scope.clone(),
                rewritten_since: at,
                rewritten_at: at,
                skipped_steps: Vec::new(),
                signed_at: at,
            };
            SignedStatement::sign(statement, &key(ca, Identity::Cell, &cell.region)).unwrap()
        };
        let statements = cells.iter().map(sign).collect();
        Purge {
            scope,
            at,
            cells,
            retired_cells: Vec::new(),
            exceptions: Vec::new(),
            statements,
            silences: Vec::new(),
        }
    }

    /// Seals a purge with a router's key, and verifies its JSON.
    fn judged(ca: &Pair, purge: Purge) -> Result<PurgeVerdict, Forgery> {
        let json = PurgeAttestation::new(purge, &key(ca, Identity::Router, "eu")).unwrap().to_json();
        let read = PurgeAttestation::from_json(&json).unwrap().unwrap();
        read.verify(&Authorities::from_pem(&ca.cert).unwrap(), &["eu".into(), "us".into()])
            .map(|_| read.verdict)
    }

    #[test]
    fn a_purge_is_complete_only_if_every_cell_has_signed_for_all_steps() {
        let ca = certs::ca(None).unwrap();
        assert_eq!(judged(&ca, purge(&ca)), Ok(PurgeVerdict::Complete));

        let mut silent = purge(&ca);
        silent.statements.pop();
        silent.silences.push(Silence { cell: 2, why: "it is down".into() });
        assert_eq!(silent.gaps(), ["cell s2 in us has not signed: it is down"]);

        let mut skipping = purge(&ca);
        let mut statement = skipping.statements.remove(1).statement;
        statement.skipped_steps.push("tables".into());
        skipping.statements.push(SignedStatement::sign(statement, &key(&ca, Identity::Cell, "us")).unwrap());

        let excepted = Purge { exceptions: vec!["a split point".into()], ..purge(&ca) };
        for incomplete in [silent, skipping, excepted] {
            assert_eq!(judged(&ca, incomplete), Ok(PurgeVerdict::Incomplete));
        }
    }

    #[test]
    fn a_routers_key_cannot_widen_a_purge_or_sign_for_a_cell() {
        let ca = certs::ca(None).unwrap();
        let mut later = purge(&ca);
        later.scope.deleted_before.0 += 1;
        assert_eq!(judged(&ca, later), Err(Forgery::OtherReport(1)));

        let mut impostor = purge(&ca);
        let statement = impostor.statements.remove(1).statement;
        impostor
            .statements
            .push(SignedStatement::sign(statement, &key(&ca, Identity::Router, "us")).unwrap());
        assert_eq!(judged(&ca, impostor), Err(Forgery::Role(2)));

        let mut partial = purge(&ca);
        partial.cells.pop();
        partial.statements.pop();
        assert!(matches!(judged(&ca, partial), Err(Forgery::UnsignedRegion { .. })));
    }

    #[test]
    fn a_changed_verdict_breaks_the_seal_and_other_documents_are_told_apart() {
        let ca = certs::ca(None).unwrap();
        let excepted = Purge { exceptions: vec!["a split point".into()], ..purge(&ca) };
        let sealed = PurgeAttestation::new(excepted, &key(&ca, Identity::Router, "eu")).unwrap();
        let changed = PurgeAttestation { verdict: PurgeVerdict::Complete, ..sealed };
        let verified = changed.verify(&Authorities::from_pem(&ca.cert).unwrap(), &[]);
        assert!(matches!(verified, Err(Forgery::Seal(_))));

        assert_eq!(PurgeAttestation::from_json(r#"{"format": 2}"#), Ok(None));
        assert!(PurgeAttestation::from_json(r#"{"purge_format": 2}"#).unwrap_err().contains("later"));
    }
}
