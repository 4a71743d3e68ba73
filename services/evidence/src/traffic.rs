//! The bytes that have crossed borders between two reports.
//!
//! Each process counts the calls that it makes, in memory and from its start. A report keeps the counters of all as the baseline of the
//! next. What a process has counted since is lost when it ends.

use crate::time::Time;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Processes in a baseline. Only those that have not answered are left out for it.
const PROCESSES_MAX: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crossing {
    pub from: String,
    pub to: String,
    /// As `proto::TrafficClass` names it.
    pub class: String,
    pub bytes: u64,
}

/// What one process has counted since its start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Counters {
    /// Random for each start. The cells and routers of one process have the same.
    pub process: String,
    pub crossings: Vec<Crossing>,
}

impl Counters {
    pub fn of(process: String, traffic: &proto::Traffic) -> Counters {
        let crossing = |count: proto::traffic::TrafficCount| Crossing {
            from: count.from.to_string(),
            to: count.to.to_string(),
            class: count.class.name().to_owned(),
            bytes: count.bytes,
        };
        let crossings = traffic.counts().into_iter().filter(|count| count.from != count.to);
        Counters { process, crossings: crossings.map(crossing).collect() }
    }
}

/// What a report leaves to the next one of its database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Baseline {
    pub at: Time,
    /// The digest of that report's subject, so that a gap in a series of reports shows.
    pub report: String,
    pub processes: Vec<Counters>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Traffic {
    /// `None`: there is no earlier report, and each process counts from its start.
    pub since: Option<Time>,
    /// A process has ended since then, or has not answered.
    pub is_partial: bool,
    pub crossings: Vec<Crossing>,
}

type Way<'a> = (&'a str, &'a str, &'a str);

/// Of several readings of one process the highest counts, which is the latest.
fn by_process<'a>(all: impl IntoIterator<Item = &'a Counters>) -> BTreeMap<&'a str, BTreeMap<Way<'a>, u64>> {
    let mut processes: BTreeMap<&str, BTreeMap<Way<'_>, u64>> = BTreeMap::new();
    for counters in all {
        let ways = processes.entry(counters.process.as_str()).or_default();
        for Crossing { from, to, class, bytes } in &counters.crossings {
            let known = ways.entry((from.as_str(), to.as_str(), class.as_str())).or_default();
            *known = (*known).max(*bytes);
        }
    }
    processes
}

fn crossings(ways: BTreeMap<Way<'_>, u64>) -> Vec<Crossing> {
    let crossing = |((from, to, class), bytes): (Way<'_>, u64)| Crossing {
        from: from.to_owned(),
        to: to.to_owned(),
        class: class.to_owned(),
        bytes,
    };
    ways.into_iter().filter(|(_, bytes)| *bytes > 0).map(crossing).collect()
}

/// What the processes that were `heard` have counted since the baseline. So many others are `silent`.
pub(crate) fn since(earlier: Option<&Baseline>, heard: &[&Counters], silent: u64) -> Traffic {
    let before = by_process(earlier.into_iter().flat_map(|baseline| &baseline.processes));
    let now = by_process(heard.iter().copied());

    let mut sums: BTreeMap<Way<'_>, u64> = BTreeMap::new();
    for (process, ways) in &now {
        for (way, bytes) in ways {
            let old = before.get(process).and_then(|ways| ways.get(way)).copied().unwrap_or(0);
            let sum = sums.entry(*way).or_default();
            *sum = sum.saturating_add(bytes.saturating_sub(old));
        }
    }

    let is_partial = silent > 0 || before.keys().any(|process| !now.contains_key(process));
    Traffic { since: earlier.map(|baseline| baseline.at), is_partial, crossings: crossings(sums) }
}

/// The counters from which the next report counts. While some processes are `silent`, it keeps the old counters of all that were not
/// `heard`. One that comes back would otherwise count from its start.
pub(crate) fn next_baseline(earlier: Option<&Baseline>, heard: &[&Counters], silent: u64) -> Vec<Counters> {
    let now = by_process(heard.iter().copied());
    let old = earlier.into_iter().filter(|_| silent > 0).flat_map(|baseline| &baseline.processes);
    let unheard = old.filter(|counters| !now.contains_key(counters.process.as_str()));
    let unheard: Vec<Counters> = unheard.take(PROCESSES_MAX.saturating_sub(now.len())).cloned().collect();

    let fresh = now
        .into_iter()
        .map(|(process, ways)| Counters { process: process.to_owned(), crossings: crossings(ways) });
    fresh.chain(unheard).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(process: &str, bytes: u64) -> Counters {
        let crossing = Crossing { from: "eu".into(), to: "us".into(), class: "statements".into(), bytes };
        Counters { process: process.into(), crossings: vec![crossing] }
    }

    fn baseline(processes: Vec<Counters>) -> Baseline {
        Baseline { at: Time(1), report: String::new(), processes }
    }

    fn total(traffic: &Traffic) -> (u64, bool) {
        (traffic.crossings.iter().map(|crossing| crossing.bytes).sum(), traffic.is_partial)
    }

    #[test]
    fn a_process_counts_once_and_from_the_last_report() {
        let (first, again, other) = (counted("a", 100), counted("a", 120), counted("b", 7));
        assert_eq!(total(&since(None, &[&first, &again, &other], 0)), (127, false));

        let earlier = baseline(next_baseline(None, &[&first, &again, &other], 0));
        assert_eq!(total(&since(Some(&earlier), &[&counted("a", 150), &other], 0)), (30, false));
        assert_eq!(total(&since(Some(&earlier), &[&counted("restarted", 5), &other], 0)), (5, true));
    }

    #[test]
    fn a_process_that_was_silent_goes_on_where_it_was_last_heard() {
        let (first, other) = (baseline(vec![counted("a", 100), counted("b", 7)]), counted("b", 9));
        assert_eq!(total(&since(Some(&first), &[&other], 1)), (2, true));

        let second = baseline(next_baseline(Some(&first), &[&other], 1));
        assert_eq!(total(&since(Some(&second), &[&counted("a", 101), &other], 0)), (1, false));
        assert_eq!(next_baseline(Some(&second), &[&other], 0), [other]);
    }
}
