//! What routers tell each other of the statements that they have run, for `pg_stat_statements`.
//!
//! Nothing here holds a value of a row, a constant or a parameter, so it may travel to any region.

use super::latencies::Latencies;
use prost::Message;
use std::collections::BTreeMap;

/// The key in `PastStatement::periods` of all executions that the router has counted.
pub const ALL_TIME: u32 = 0;

/// Whose statement it is, and which.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Message)]
pub struct StatementKey {
    #[prost(uint32, tag = 1)]
    pub user_id: u32,
    #[prost(uint32, tag = 2)]
    pub database_id: u32,
    #[prost(fixed64, tag = 3)]
    pub fingerprint: u64,
}

/// The executions of a statement that have succeeded.
#[derive(Clone, Copy, PartialEq, Message)]
pub struct Tally {
    #[prost(uint64, tag = 1)]
    pub calls: u64,
    #[prost(uint64, tag = 2)]
    pub rows: u64,
    #[prost(double, tag = 3)]
    pub total_ms: f64,
    #[prost(double, tag = 4)]
    pub min_ms: f64,
    #[prost(double, tag = 5)]
    pub max_ms: f64,
    /// The sum of the squared distances from the mean.
    #[prost(double, tag = 6)]
    pub squares: f64,
    /// When the last one began, since 2000-01-01.
    #[prost(int64, tag = 7)]
    pub last_micros: i64,
    /// Attempts that the router has repeated.
    #[prost(uint64, tag = 600)]
    pub retries: u64,
}

impl Tally {
    pub fn one(began_micros: i64, ms: f64, rows: u64) -> Tally {
        Tally {
            calls: 1,
            rows,
            total_ms: ms,
            min_ms: ms,
            max_ms: ms,
            squares: 0.0,
            last_micros: began_micros,
            retries: 0,
        }
    }

    /// Source: Chan, Golub and LeVeque, the pairwise update of a variance.
    pub fn add(&mut self, other: &Tally) {
        if self.calls == 0 {
            *self = *other;
            return;
        }

        let (own, others) = (self.calls as f64, other.calls as f64);
        let distance = other.mean_ms() - self.mean_ms();
        self.squares += other.squares + distance * distance * own * others / (own + others);
        self.calls += other.calls;
        self.rows += other.rows;
        self.retries += other.retries;
        self.total_ms += other.total_ms;
        self.min_ms = self.min_ms.min(other.min_ms);
        self.max_ms = self.max_ms.max(other.max_ms);
        self.last_micros = self.last_micros.max(other.last_micros);
    }

    pub fn mean_ms(&self) -> f64 {
        self.total_ms / self.calls.max(1) as f64
    }

    /// Of the population, as in PostgreSQL.
    pub fn deviation_ms(&self) -> f64 {
        (self.squares / self.calls.max(1) as f64).sqrt()
    }
}

#[derive(Clone, PartialEq, Message)]
pub struct PastStatement {
    #[prost(message, required, tag = 1)]
    pub key: StatementKey,
    #[prost(message, required, tag = 2)]
    pub tally: Tally,
    /// In normal form. Empty where the report had no room for it.
    #[prost(string, tag = 3)]
    pub text: String,
    /// The outline of the last execution's plan. Empty where there is none, or no room for it.
    #[prost(string, tag = 4)]
    pub plan: String,
    /// The executions of recent periods, by their length in minutes. Routers before 0.10 send none.
    #[prost(btree_map = "uint32, message", tag = 5)]
    pub periods: BTreeMap<u32, Latencies>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub struct IndexScans {
    #[prost(uint64, tag = 1)]
    pub scans: u64,
    /// Since 2000-01-01.
    #[prost(int64, tag = 2)]
    pub last_micros: i64,
}

/// The secondary indexes that statements have scanned.
#[derive(Clone, PartialEq, Message)]
pub struct IndexUsage {
    #[prost(btree_map = "uint32, message", tag = 1)]
    pub by_oid: BTreeMap<u32, IndexScans>,
    /// All routers of the report have counted since this time. `None`: one is of a release before 0.10, which counts nothing.
    #[prost(int64, optional, tag = 2)]
    pub since_micros: Option<i64>,
}

impl IndexUsage {
    fn add(&mut self, other: IndexUsage) {
        self.since_micros = self.since_micros.zip(other.since_micros).map(|(own, other)| own.max(other));
        for (oid, IndexScans { scans, last_micros }) in other.by_oid {
            let sum = self.by_oid.entry(oid).or_default();
            (sum.scans, sum.last_micros) = (sum.scans + scans, sum.last_micros.max(last_micros));
        }
    }
}

/// The past statements of one router, or of several.
#[derive(Clone, PartialEq, Message)]
pub struct Report {
    #[prost(message, repeated, tag = 1)]
    pub statements: Vec<PastStatement>,
    /// How often entries were dropped to make room.
    #[prost(uint64, tag = 2)]
    pub evictions: u64,
    /// The start of the router or the last reset of all entries, since 2000-01-01. Of several routers the earliest.
    #[prost(int64, tag = 3)]
    pub since_micros: i64,
    #[prost(message, required, tag = 4)]
    pub indexes: IndexUsage,
}

impl Report {
    pub fn sum(reports: impl IntoIterator<Item = Report>) -> Report {
        let mut by_key: BTreeMap<StatementKey, PastStatement> = BTreeMap::new();
        let (mut evictions, mut since_micros) = (0, i64::MAX);
        let mut indexes = IndexUsage { since_micros: Some(i64::MIN), ..Default::default() };
        for report in reports {
            indexes.add(report.indexes);
            evictions += report.evictions;
            since_micros = since_micros.min(report.since_micros);

            for PastStatement { key, tally, text, plan, periods } in report.statements {
                let sum = by_key.entry(key).or_insert_with(|| PastStatement { key, ..Default::default() });
                if !text.is_empty() && (sum.text.is_empty() || tally.last_micros > sum.tally.last_micros) {
                    (sum.text, sum.plan) = (text, plan);
                }
                sum.tally.add(&tally);
                for (minutes, period) in periods {
                    sum.periods.entry(minutes).or_default().add(&period);
                }
            }
        }
        Report { statements: by_key.into_values().collect(), evictions, since_micros, indexes }
    }

    /// Leaves texts and plans to the statements that have taken the most time, as far as `bytes_max` reach.
    pub fn shorten(&mut self, bytes_max: usize) {
        self.statements.sort_by(|one, other| other.tally.total_ms.total_cmp(&one.tally.total_ms));
        let mut bytes = 0;
        for statement in &mut self.statements {
            bytes += statement.text.len() + statement.plan.len();
            if bytes > bytes_max {
                (statement.text, statement.plan) = Default::default();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(statements: &[(u64, &str, &[f64])], last_micros: i64) -> Report {
        let statement = |&(fingerprint, text, times): &(u64, &str, &[f64])| {
            let mut tally = Tally::default();
            times.iter().for_each(|ms| tally.add(&Tally::one(last_micros, *ms, 2)));
            let key = StatementKey { fingerprint, ..Default::default() };
            PastStatement {
                key,
                tally,
                text: text.to_owned(),
                plan: format!("plan {last_micros}"),
                ..Default::default()
            }
        };
        Report {
            statements: statements.iter().map(statement).collect(),
            evictions: 1,
            since_micros: last_micros,
            ..Default::default()
        }
    }

    #[test]
    fn a_sum_has_the_figures_of_all_executions_and_the_last_plan() {
        let parts = [(&[4.0, 4.0, 9.0][..], 10), (&[2.0, 5.0], 30), (&[4.0, 5.0, 7.0], 20)];
        let sum = Report::sum(parts.map(|(times, at)| report(&[(1, "a", times)], at)));

        let [PastStatement { tally, plan, .. }] = &sum.statements[..] else { panic!("{sum:?}") };
        assert_eq!(
            (tally.calls, tally.rows, tally.min_ms, tally.mean_ms(), tally.max_ms),
            (8, 16, 2.0, 5.0, 9.0)
        );
        assert!((tally.deviation_ms() - 2.0).abs() < 1e-9);
        assert_eq!((plan.as_str(), sum.evictions, sum.since_micros), ("plan 30", 3, 10));
    }

    #[test]
    fn index_scans_are_complete_only_since_every_router_counts() {
        let counting = |since: i64| {
            let by_oid = [(7, IndexScans { scans: 2, last_micros: since + 1 })].into();
            Report { indexes: IndexUsage { by_oid, since_micros: Some(since) }, ..Default::default() }
        };
        let sum = Report::sum([counting(30), counting(10)]).indexes;
        assert_eq!((sum.by_oid[&7], sum.since_micros), (IndexScans { scans: 4, last_micros: 31 }, Some(30)));

        let of_older_release = Report::decode(&[][..]).unwrap();
        assert_eq!(Report::sum([counting(30), of_older_release]).indexes.since_micros, None);
    }

    #[test]
    fn a_shortened_report_keeps_all_figures_and_takes_no_text_from_another() {
        let mut short = report(&[(1, "quick", &[1.0]), (2, "slow", &[9.0])], 20);
        short.shorten(15);
        let texts = |report: &Report| report.statements.iter().map(|s| s.text.clone()).collect::<Vec<_>>();
        assert_eq!(texts(&short), ["slow", ""]);

        let sum = Report::sum([report(&[(1, "quick", &[1.0])], 10), short]);
        assert_eq!(texts(&sum), ["quick", "slow"]);
        assert_eq!(sum.statements[0].tally.calls, 2);
    }
}
