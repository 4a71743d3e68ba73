//! The whole report, as its file has it.

use crate::attestation::Attestation;
use crate::judge::{self, Finding, Summary};
use crate::signing::{Purpose, Signature};
use crate::subject::Subject;
use crate::traffic::{self, Baseline};
use proto::TlsFiles;
use proto::signature::SignatureError;
use serde::{Deserialize, Serialize};

/// The newest format. A report has the oldest one that can express it, so that earlier releases can verify it.
///
/// Format 2 adds `Subject::unverified`, slots, super regions and storage classes. Format 3 adds `Subject::crossed`,
/// `Subject::omissions`, and the findings about missing borders.
pub const FORMAT: u32 = 3;

/// Why the router has no attestation of a cell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Silence {
    pub cell: u64,
    pub why: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Report {
    pub format: u32,
    pub summary: Summary,
    pub subject: Subject,
    pub attestations: Vec<Attestation>,
    pub silences: Vec<Silence>,
    pub seal: Signature,
}

impl Report {
    /// Judges what the cells have answered, and seals it with the router's certificate.
    ///
    /// # Errors
    /// The key cannot sign.
    pub fn new(
        subject: Subject,
        attestations: Vec<Attestation>,
        silences: Vec<Silence>,
        tls: &TlsFiles,
    ) -> Result<Report, SignatureError> {
        let summary = judge::summarize(&subject, &attestations, FORMAT);
        let seal = Signature { certificates: Vec::new(), value: String::new() };
        let has_classes = attestations.iter().any(|signed| signed.scan.storage_class.is_some());
        let of_fields = match subject.crossed.is_empty() && subject.omissions.is_empty() {
            true => 1 + u32::from(has_classes || subject.needs_format_2()),
            false => 3,
        };
        let format = summary.findings.iter().map(Finding::first_format).fold(of_fields, u32::max);
        Report { format, summary, subject, attestations, silences, seal }.sealed_by(tls)
    }

    /// The summary by this release's rules. The signed one lacks the findings that its format does not have.
    pub fn current_summary(&self) -> Summary {
        judge::summarize(&self.subject, &self.attestations, FORMAT)
    }

    pub(crate) fn sealed_by(self, tls: &TlsFiles) -> Result<Report, SignatureError> {
        let seal = Signature::of(tls, Purpose::Seal, &self.under_seal())?;
        Ok(Report { seal, ..self })
    }

    /// All but the seal.
    pub(crate) fn under_seal(&self) -> (u32, &Summary, &Subject, &[Attestation], &[Silence]) {
        let Report { format, summary, subject, attestations, silences, seal: _ } = self;
        (*format, summary, subject, attestations.as_slice(), silences.as_slice())
    }

    /// Checks nothing but the form.
    ///
    /// # Errors
    /// It is no report of this format; the text says where.
    pub fn from_json(text: &str) -> Result<Report, String> {
        #[derive(Deserialize)]
        struct Head {
            format: u32,
        }

        let malformed = |error: serde_json::Error| {
            format!("it is no residency report: {}", error.to_string().escape_debug())
        };
        match serde_json::from_str::<Head>(text).map_err(malformed)?.format {
            1..=FORMAT => serde_json::from_str(text).map_err(malformed),
            other => Err(format!(
                "the report has format {other}, and this release reads 1 to {FORMAT}: use a later one"
            )),
        }
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a report has no maps and no floats")
    }

    /// What the next report of the database counts its traffic from.
    pub fn baseline(&self) -> Baseline {
        let (heard, silent) = judge::counters(&self.subject, &self.attestations);
        Baseline {
            at: self.subject.premises.at,
            report: self.subject.digest(),
            processes: traffic::next_baseline(self.subject.earlier.as_ref(), &heard, silent),
        }
    }
}
