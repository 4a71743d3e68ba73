//! A change of where rows lie, and the plan of what it would move. A plan names tables, domiciles, regions and cells, and never a key.

use crate::descriptor::VoterWish;
use datum::functions::session::size_pretty;
use datum::json::quoted;
use kv::{DomicileDescriptor, DomicileId, RangeId, Span, StoreId};
use std::collections::{BTreeMap, BTreeSet};

/// Fewer bytes than this into a region are no part of a digest.
const DIGESTED_BYTES_MIN: u64 = 64 << 20;

/// What a statement or a command would change.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Proposal {
    /// Their rows as they would be. One that does not exist yet has an id that no other has.
    pub domiciles: Vec<DomicileDescriptor>,
    /// Cells that would be decommissioned.
    pub leaving: BTreeSet<StoreId>,
    pub copyings: Vec<Copying>,
    pub wishes: Vec<SpanWish>,
    /// What is known without a look at the ranges.
    pub risks: BTreeSet<Risk>,
    pub refusals: Vec<String>,
}

/// The progress of a move. A range is settled when its replicas meet the border and the survival goal of its domicile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RangeCounts {
    pub settled: u64,
    pub total: u64,
}

/// Rows that a job would write anew, with the entries of their indexes.
#[derive(Clone, Debug, PartialEq)]
pub struct Copying {
    pub table_id: u32,
    pub table: String,
    pub from: DomicileId,
    pub to: DomicileId,
    pub rows: u64,
    pub bytes: u64,
}

/// Keys whose ranges would get another wish.
#[derive(Clone, Debug, PartialEq)]
pub struct SpanWish {
    /// Of whole indexes.
    pub span: Span,
    pub wish: VoterWish,
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RiskKind {
    WeakerMeanwhile,
    WeakerAfterwards,
    CopiesAbroad,
    NoPlace,
    NoMajority,
    DoubleWrites,
}

impl RiskKind {
    pub fn name(self) -> &'static str {
        match self {
            RiskKind::WeakerMeanwhile => "weaker_meanwhile",
            RiskKind::WeakerAfterwards => "weaker_afterwards",
            RiskKind::CopiesAbroad => "copies_abroad",
            RiskKind::NoPlace => "no_place",
            RiskKind::NoMajority => "no_majority",
            RiskKind::DoubleWrites => "double_writes",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Risk {
    pub kind: RiskKind,
    pub text: String,
}

/// A replica that would be copied.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaMove {
    pub range: RangeId,
    /// As far as it is known here.
    pub span: Span,
    /// The store whose replica it replaces, or else the one that sends it.
    pub from: StoreId,
    pub to: StoreId,
    pub bytes: u64,
    pub is_under_way: bool,
}

/// A `Copying` with the names of its domiciles.
#[derive(Clone, Debug, PartialEq)]
pub struct CopiedRows {
    pub table: String,
    pub from: String,
    pub to: String,
    pub rows: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct MovePlan {
    /// How many ranges would change their replicas, by the names of domiciles.
    pub ranges: BTreeMap<String, u64>,
    pub rows: Vec<CopiedRows>,
    /// Bytes between cells, by the regions of sender and receiver.
    pub flows: BTreeMap<(String, String), u64>,
    pub seconds: u64,
    pub risks: BTreeSet<Risk>,
    /// With any of these, nothing would move.
    pub refusals: Vec<String>,
    /// What makes the plan less exact at this moment.
    pub notes: Vec<String>,
}

impl MovePlan {
    pub fn moves_data(&self) -> bool {
        !self.ranges.is_empty() || !self.rows.is_empty()
    }

    /// What matters of it, in words that outlast splits, merges, the moves of leases and the growth of an ordinary day. Bytes count by the
    /// region that gets them, rounded up to a power of two.
    pub fn digest(&self) -> String {
        let mut received: BTreeMap<&str, u64> = BTreeMap::new();
        for ((_, to), bytes) in &self.flows {
            *received.entry(to).or_default() += bytes;
        }
        received.retain(|_, bytes| *bytes >= DIGESTED_BYTES_MIN);
        let kinds: BTreeSet<RiskKind> = self.risks.iter().map(|risk| risk.kind).collect();

        let mut parts = vec![if self.moves_data() { "moves data" } else { "moves nothing" }.to_owned()];
        let bound = |bytes: u64| size(bytes.checked_next_power_of_two().unwrap_or(bytes));
        parts.extend(
            received.into_iter().map(|(to, bytes)| format!("up to {} into {}", bound(bytes), region(to))),
        );
        parts.extend(kinds.into_iter().map(|kind| kind.name().to_owned()));
        parts.extend((!self.refusals.is_empty()).then(|| "refused".to_owned()));
        parts.join("; ")
    }

    /// For people.
    pub fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.refusals.iter().map(|why| format!("Refused: {why}")).collect();
        for (domicile, count) in &self.ranges {
            lines.push(format!("Moves {} of {domicile}", counted(*count, "range")));
        }
        for CopiedRows { table, from, to, rows, bytes } in &self.rows {
            let way = if from == to { format!("within {to}") } else { format!("from {from} to {to}") };
            lines.push(format!("Copies {} of \"{table}\" ({}) {way}", counted(*rows, "row"), size(*bytes)));
        }
        for ((from, to), bytes) in &self.flows {
            let way = if from == to {
                format!("within {}", region(to))
            } else {
                format!("from {} to {}", region(from), region(to))
            };
            lines.push(format!("Sends {} {way}", size(*bytes)));
        }

        if self.moves_data() {
            lines.push(format!("Takes about {}", time(self.seconds)));
        } else if lines.is_empty() {
            lines.push("Moves nothing".to_owned());
        }
        lines.extend(self.risks.iter().map(|risk| format!("At risk: {}", risk.text)));
        lines.extend(self.notes.iter().map(|note| format!("Note: {note}")));
        lines
    }

    /// For programs: one object, whose keys are spelled like those of EXPLAIN.
    pub fn json(&self) -> String {
        let ranges = self
            .ranges
            .iter()
            .map(|(name, count)| object([("Domicile", quoted(name)), ("Ranges", count.to_string())]));
        let rows = self.rows.iter().map(|own| {
            object([
                ("Table", quoted(&own.table)),
                ("From", quoted(&own.from)),
                ("To", quoted(&own.to)),
                ("Rows", own.rows.to_string()),
                ("Bytes", own.bytes.to_string()),
            ])
        });
        let flows = self.flows.iter().map(|((from, to), bytes)| {
            object([("From", quoted(from)), ("To", quoted(to)), ("Bytes", bytes.to_string())])
        });
        let risks = self
            .risks
            .iter()
            .map(|risk| object([("Kind", quoted(risk.kind.name())), ("Text", quoted(&risk.text))]));

        let crossing = self.flows.iter().filter(|((from, to), _)| from != to).map(|(_, bytes)| bytes);
        let totals = object([
            ("Ranges", self.ranges.values().sum::<u64>().to_string()),
            ("Rows", self.rows.iter().map(|own| own.rows).sum::<u64>().to_string()),
            ("Bytes", self.flows.values().sum::<u64>().to_string()),
            ("Bytes Across Borders", crossing.sum::<u64>().to_string()),
            ("Seconds", self.seconds.to_string()),
        ]);
        object([
            ("Moves Data", self.moves_data().to_string()),
            ("Digest", quoted(&self.digest())),
            ("Totals", totals),
            ("Ranges", array(ranges)),
            ("Rows", array(rows)),
            ("Flows", array(flows)),
            ("Risks", array(risks)),
            ("Refusals", array(self.refusals.iter().map(|why| quoted(why)))),
            ("Notes", array(self.notes.iter().map(|note| quoted(note)))),
        ])
    }
}

/// Of values that are JSON already.
pub fn object<const N: usize>(members: [(&str, String); N]) -> String {
    format!("{{{}}}", members.map(|(name, value)| format!("{}: {value}", quoted(name))).join(", "))
}

/// Likewise.
pub fn array(elements: impl Iterator<Item = String>) -> String {
    format!("[{}]", elements.collect::<Vec<_>>().join(", "))
}

pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn size(bytes: u64) -> String {
    size_pretty(bytes.into())
}

fn region(name: &str) -> &str {
    if name.is_empty() { "the cluster" } else { name }
}

fn time(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{} s", seconds.max(1)),
        120..7_200 => format!("{} min", seconds.div_ceil(60)),
        _ => format!("{} h", seconds.div_ceil(3_600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(ranges: u64, flows: &[(&str, u64)]) -> MovePlan {
        let flow = |(from, megabytes): &(&str, u64)| (((*from).to_owned(), "us".to_owned()), megabytes << 20);
        MovePlan {
            ranges: BTreeMap::from([("shop/\"a\"".to_owned(), ranges)]),
            flows: flows.iter().map(flow).collect(),
            seconds: 200,
            ..Default::default()
        }
    }

    #[test]
    fn a_digest_outlasts_splits_growth_and_other_senders() {
        let digest = plan(4, &[("eu", 300)]).digest();
        assert_eq!(digest, "moves data; up to 512 MB into us");
        assert_eq!(plan(9, &[("eu", 150), ("us", 300)]).digest(), digest);
        assert_ne!(plan(4, &[("eu", 600)]).digest(), digest);
        assert_eq!(plan(1, &[("eu", 1)]).digest(), plan(2, &[("eu", 50)]).digest());

        let refused = MovePlan { refusals: vec!["no".to_owned()], ..plan(4, &[("eu", 300)]) };
        assert_eq!(refused.digest(), format!("{digest}; refused"));
    }

    #[test]
    fn a_plan_reads_as_lines_and_as_json() {
        let plan = plan(1, &[("eu", 100), ("us", 20)]);
        let lines = [
            "Moves 1 range of shop/\"a\"",
            "Sends 100 MB from eu to us",
            "Sends 20 MB within us",
            "Takes about 4 min",
        ];
        assert_eq!(plan.lines(), lines);
        assert!(datum::json::parse(&plan.json()).is_ok());
        assert!(plan.json().contains(r#""Bytes": 125829120, "Bytes Across Borders": 104857600"#));
        assert_eq!(MovePlan::default().lines(), ["Moves nothing"]);
    }
}
