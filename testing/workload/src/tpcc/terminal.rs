//! Terminals, each of which belongs to a district and runs one transaction after the other (clause 5.2), and what they measure.

use super::random::Random;
use super::schema::{DISTRICTS, Database};
use super::session::{Error, Isolation, Session, Values};
use super::transactions::{District, End, Input, Kind};
use futures::future::BoxFuture;
use futures::future::try_join_all;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A terminal that waits looks so often whether the run is over.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Times are rounded down to so many binary digits, which bounds their number.
const TIME_BITS: u32 = 7;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    FlatOut,
    /// With the times of a person who types and thinks. Ten terminals then enter up to 12.86 orders a minute.
    Specified,
}

#[derive(Clone, Copy, Debug)]
pub struct Run {
    /// They are dealt to the warehouses in turn.
    pub terminals: i32,
    pub isolation: Isolation,
    pub values: Values,
    pub pace: Pace,
}

/// Of the transactions of one kind.
#[derive(Clone, Debug, Default)]
pub struct Times {
    /// Attempts that have met a conflict. The time of a transaction includes them.
    pub retries: u64,
    counts_by_micros: BTreeMap<u64, u64>,
}

impl Times {
    fn note(&mut self, took: Duration) {
        let micros = took.as_micros() as u64;
        let dropped_bits = (u64::BITS - micros.leading_zeros()).saturating_sub(TIME_BITS);
        *self.counts_by_micros.entry(micros >> dropped_bits << dropped_bits).or_default() += 1;
    }

    fn add(&mut self, other: Times) {
        self.retries += other.retries;
        for (micros, count) in other.counts_by_micros {
            *self.counts_by_micros.entry(micros).or_default() += count;
        }
    }

    /// Orders that were rolled back for a wrong item count too.
    pub fn completed(&self) -> u64 {
        self.counts_by_micros.values().sum()
    }

    /// The time within which so many percent have completed.
    pub fn percentile(&self, percent: u64) -> Duration {
        let (wanted, mut seen) = ((self.completed() * percent).div_ceil(100), 0);
        let found = self.counts_by_micros.iter().find(|(_, count)| {
            seen += **count;
            seen >= wanted
        });
        Duration::from_micros(found.map_or(0, |(micros, _)| *micros))
    }
}

#[derive(Clone, Debug, Default)]
pub struct Report {
    pub took: Duration,
    pub kinds: BTreeMap<Kind, Times>,
}

/// Runs terminals over a loaded database for `duration`, or until `is_stopped`. The time begins when all have connected.
///
/// # Errors
/// The first of any terminal that is no conflict. It ends the run.
pub fn run<'a>(
    database: &'a Database,
    run: Run,
    duration: Duration,
    is_stopped: &'a (dyn Fn() -> bool + Sync),
) -> BoxFuture<'a, Result<Report, Error>> {
    Box::pin(async move {
        let terminals =
            try_join_all((0..run.terminals).map(|number| Terminal::open(database, run, number))).await?;
        let started = Instant::now();
        let is_over = || started.elapsed() >= duration || is_stopped();
        let measured = try_join_all(terminals.into_iter().map(|terminal| terminal.work(&is_over))).await?;

        let mut report = Report { took: started.elapsed(), kinds: BTreeMap::new() };
        for (kind, times) in measured.into_iter().flatten() {
            report.kinds.entry(kind).or_default().add(times);
        }
        Ok(report)
    })
}

/// How long a person types a transaction's input, and on average thinks about its output, in seconds (clause 5.2.5.7).
fn human_times_s(kind: Kind) -> (f64, f64) {
    match kind {
        Kind::NewOrder => (18.0, 12.0),
        Kind::Payment => (3.0, 12.0),
        Kind::OrderStatus => (2.0, 10.0),
        Kind::Delivery | Kind::StockLevel => (2.0, 5.0),
    }
}

struct Terminal<'d> {
    database: &'d Database,
    run: Run,
    district: District,
    session: Session,
    random: Random,
}

impl Terminal<'_> {
    async fn open(database: &Database, run: Run, number: i32) -> Result<Terminal<'_>, Error> {
        let warehouse = number % database.warehouses + 1;
        let district = District { warehouse, number: number / database.warehouses % DISTRICTS + 1 };
        let session = Session::open(database.url_of(warehouse), run.values).await?;
        Ok(Terminal { database, run, district, session, random: Random::from_seed(rand::random()) })
    }

    async fn work(mut self, is_over: &(impl Fn() -> bool + Sync)) -> Result<BTreeMap<Kind, Times>, Error> {
        let mut measured: BTreeMap<Kind, Times> = BTreeMap::new();
        while !is_over() {
            let kind = Kind::draw(&mut self.random);
            let input = Input::draw(kind, &mut self.random, self.database, self.district);
            let (keying_s, thinking_s) = human_times_s(kind);
            self.wait(keying_s, is_over).await;

            let (times, started) = (measured.entry(kind).or_default(), Instant::now());
            while !is_over() {
                match self.attempt(&input).await {
                    Ok(()) => {
                        times.note(started.elapsed());
                        break;
                    }
                    Err(error) if error.is_conflict() => times.retries += 1,
                    Err(error) => return Err(error),
                }
            }

            let thinking_s = self.random.think_time_s(thinking_s);
            self.wait(thinking_s, is_over).await;
        }
        Ok(measured)
    }

    async fn attempt(&mut self, input: &Input) -> Result<(), Error> {
        self.session.run(self.run.isolation.begin()).await?;
        let outcome = input.run(&mut self.session).await;
        let end = if matches!(outcome, Ok(End::Commit)) { "commit" } else { "rollback" };
        let ended = self.session.run(end).await;
        outcome.and(ended)
    }

    async fn wait(&self, seconds: f64, is_over: &(impl Fn() -> bool + Sync)) {
        let end = Instant::now() + Duration::from_secs_f64(seconds);
        while self.run.pace == Pace::Specified
            && !is_over()
            && let Some(left) = end.checked_duration_since(Instant::now())
        {
            tokio::time::sleep(left.min(LOOK_EVERY)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_right_to_two_percent() {
        let mut times = Times::default();
        (1..=1_000).for_each(|ms| times.note(Duration::from_millis(ms)));
        assert_eq!(times.completed(), 1_000);
        for percent in [50, 90, 99] {
            let share = times.percentile(percent).as_secs_f64() * 100.0 / percent as f64;
            assert!((0.98..=1.0).contains(&share), "{percent}: {share}");
        }
    }
}
