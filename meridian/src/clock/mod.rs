//! The machine's clock with its error, which a task fetches from a source once a second.
//!
//! ```text
//! clockbound   the segment that AWS's ClockBound daemon writes
//! chrony       the tracking report of a chronyd, over UDP
//! kernel       the maximum error that chronyd or ntpd leaves with the kernel
//! metrics      what is exported of the clock
//! ```
//! Between two answers the error grows as fast as a clock can drift, and by every step of the wall clock. So a source that goes away
//! makes the error grow until the maximum offset takes over. One that answers, and no longer vouches for the clock, takes its last
//! figure back at once.

mod clockbound;
mod chrony;
mod kernel;
pub mod metrics;

use cell::injected::{InjectedFaults, SkewedClock};
use clap::Args;
use parking_lot::Mutex;
use runtime::{Clock, ClockError, PhysicalClock, SystemClock};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

const ASK_EVERY: Duration = Duration::from_secs(1);
/// The error grows by one nanosecond in so many: 500 parts in a million, the tolerance that NTP and the kernel assume.
const DRIFT_DIVISOR: u64 = 2_000;
const NS_PER_MS: u64 = 1_000_000;

/// The operator sets this by the environment, which an older image ignores.
#[derive(Args)]
pub struct ClockOptions {
    /// Who tells the clock's error, separated by commas; the first that answers counts: clockbound[=FILE], chrony=IP[:PORT], kernel,
    /// fixed=MS (your own word for it), or none
    #[arg(
        long,
        value_name = "SOURCES",
        env = "MERIDIAN_CLOCK_SOURCE",
        value_delimiter = ',',
        default_value = "clockbound,kernel"
    )]
    clock_source: Vec<Source>,
    /// For tests only: the clock runs ahead by the seconds in this file, which is read once a second; give all processes the same
    #[arg(long, value_name = "FILE", env = "MERIDIAN_CLOCK_AHEAD_FILE", hide = true)]
    clock_ahead_file: Option<PathBuf>,
}

impl ClockOptions {
    /// The clock of a process in a cluster. Call it within the runtime, on which its sources are then asked for as long as it lives.
    pub fn start(&self, max_offset_ms: u64, faults: Option<Arc<InjectedFaults>>) -> Arc<Clock> {
        let (physical, max_offset_ns) = (Arc::new(MeasuredClock::default()), max_offset_ms * NS_PER_MS);
        let asking = keep_asking(Arc::downgrade(&physical), self.clock_source.clone(), max_offset_ns);
        runtime::watch::spawn("clock source", asking);
        if let Some(file) = &self.clock_ahead_file {
            physical.run_ahead(file);
            runtime::watch::spawn("clock ahead", keep_ahead(Arc::downgrade(&physical), file.clone()));
        }
        match faults {
            Some(faults) => Clock::guarded(Arc::new(SkewedClock { clock: physical, faults }), max_offset_ns),
            None => Clock::guarded(physical, max_offset_ns),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
enum Source {
    ClockBound(PathBuf),
    Chrony(SocketAddr),
    Kernel,
    Fixed { error_ns: u64 },
    None,
}

impl FromStr for Source {
    type Err = String;

    fn from_str(text: &str) -> Result<Source, String> {
        let source = match text.split_once('=') {
            None if text == "clockbound" => Some(Source::ClockBound(clockbound::USUAL_PATH.into())),
            None if text == "kernel" => Some(Source::Kernel),
            None if text == "none" => Some(Source::None),
            Some(("clockbound", path)) if !path.is_empty() => Some(Source::ClockBound(path.into())),
            Some(("chrony", address)) => {
                let at_usual_port =
                    address.parse::<IpAddr>().ok().map(|ip| SocketAddr::new(ip, chrony::USUAL_PORT));
                at_usual_port.or_else(|| address.parse().ok()).map(Source::Chrony)
            }
            Some(("fixed", ms)) => {
                let ms = ms.parse::<u32>().ok().filter(|ms| *ms > 0);
                ms.map(|ms| Source::Fixed { error_ns: u64::from(ms) * NS_PER_MS })
            }
            _ => None,
        };
        source.ok_or_else(|| {
            "a source is clockbound[=FILE], chrony=IP[:PORT], kernel, fixed=MS with 1 or more, or none"
                .to_owned()
        })
    }
}

impl Source {
    fn name(&self) -> &'static str {
        match self {
            Source::ClockBound(_) => "clockbound",
            Source::Chrony(_) => "chrony",
            Source::Kernel => "kernel",
            Source::Fixed { .. } => "fixed",
            Source::None => "none",
        }
    }

    /// The error at some moment during the call; `u64::MAX` if the source answers that it knows no bound.
    async fn error_ns(&self) -> io::Result<u64> {
        match self {
            Source::ClockBound(path) => clockbound::error_ns(path),
            Source::Chrony(address) => chrony::error_ns(*address).await,
            Source::Kernel => kernel::error_ns(),
            Source::Fixed { error_ns } => Ok(*error_ns),
            Source::None => Err(io::Error::other("no source is wanted")),
        }
    }
}

/// Both clocks of the machine at one moment.
#[derive(Clone, Copy)]
struct Moment {
    wall_ns: u64,
    steady_ns: u64,
}

impl Moment {
    fn now() -> Moment {
        Moment { wall_ns: SystemClock.wall_ns(), steady_ns: SystemClock.steady_ns() }
    }
}

/// An answer of a source.
#[derive(Clone, Copy)]
struct Sample {
    asked: Moment,
    error: ClockError,
}

impl Sample {
    /// A suspension of the machine shows as a step, because the steady clock stands still meanwhile.
    fn error_at(&self, now: Moment) -> ClockError {
        let passed_ns = now.steady_ns.saturating_sub(self.asked.steady_ns);
        let stepped_ns = now.wall_ns.abs_diff(self.asked.wall_ns.saturating_add(passed_ns));
        let bound_ns =
            self.error.bound_ns.saturating_add(passed_ns / DRIFT_DIVISOR).saturating_add(stepped_ns);
        ClockError { bound_ns, ..self.error }
    }
}

/// Why no source has given a sample.
#[derive(Default)]
struct NoSample {
    reasons: Vec<String>,
    /// The sources that have answered with no bound below the maximum offset.
    doubting: Vec<&'static str>,
}

#[derive(Default)]
struct MeasuredClock {
    last: Mutex<Option<Sample>>,
    /// Zero outside tests, which skip waits such as `--collect-after` with it.
    ahead_ns: AtomicU64,
}

impl MeasuredClock {
    /// A file that is missing or half written changes nothing, so the clock never steps back.
    fn run_ahead(&self, file: &Path) {
        let seconds = std::fs::read_to_string(file).ok().and_then(|text| text.trim().parse::<u32>().ok());
        self.ahead_ns.fetch_max(u64::from(seconds.unwrap_or(0)) * 1_000 * NS_PER_MS, Relaxed);
    }

    fn learn(&self, asked: &Result<Sample, NoSample>) {
        let mut last = self.last.lock();
        match asked {
            Ok(sample) => *last = Some(*sample),
            Err(none) => *last = last.filter(|sample| !none.doubting.contains(&sample.error.source)),
        }
    }
}

impl PhysicalClock for MeasuredClock {
    fn wall_ns(&self) -> u64 {
        SystemClock.wall_ns() + self.ahead_ns.load(Relaxed)
    }

    fn steady_ns(&self) -> u64 {
        SystemClock.steady_ns()
    }

    fn error(&self) -> Option<ClockError> {
        let last = *self.last.lock();
        last.map(|sample| sample.error_at(Moment::now()))
    }
}

async fn keep_ahead(clock: Weak<MeasuredClock>, file: PathBuf) {
    loop {
        runtime::beat::tick(ASK_EVERY).await;
        let Some(clock) = clock.upgrade() else { return };
        clock.run_ahead(&file);
    }
}

async fn keep_asking(clock: Weak<MeasuredClock>, sources: Vec<Source>, max_offset_ns: u64) {
    // The source that was last logged; `Some(None)`: that none answers.
    let mut logged = None;
    loop {
        let asked = ask(&sources, max_offset_ns).await;
        let Some(clock) = clock.upgrade() else { return };

        let source = asked.as_ref().ok().map(|sample| sample.error.source);
        let is_news = logged.replace(source) != Some(source);
        clock.learn(&asked);
        match asked {
            Ok(sample) if is_news => {
                tracing::info!(
                    source,
                    error_us = sample.error.bound_ns / 1_000,
                    "the clock's error is known"
                );
            }
            Err(none) if is_news => {
                tracing::info!(
                    why = none.reasons.join("; ").as_str(),
                    "no source tells the clock's error, which grows to the maximum offset"
                );
            }
            _ => {}
        }

        drop(clock);
        runtime::beat::tick(ASK_EVERY).await;
    }
}

/// The first answer that is better than the maximum offset, or why each source has none.
async fn ask(sources: &[Source], max_offset_ns: u64) -> Result<Sample, NoSample> {
    let mut none = NoSample::default();
    for source in sources {
        let (asked, name) = (Moment::now(), source.name());
        let answer = source.error_ns().await;
        none.doubting.extend(answer.is_ok().then_some(name));
        none.reasons.push(match answer {
            Ok(bound_ns) if bound_ns < max_offset_ns => {
                return Ok(Sample { asked, error: ClockError { bound_ns, source: name } });
            }
            Ok(u64::MAX) if *source == Source::Kernel => {
                format!("{name}: not synchronised, or only by systemd-timesyncd, which measures no error (install chrony)")
            }
            Ok(u64::MAX) => format!("{name}: not synchronised"),
            Ok(bound_ns) => format!("{name}: an error of {} ms", bound_ns / NS_PER_MS),
            Err(error) => format!("{name}: {error}"),
        });
    }
    Err(none)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000 * NS_PER_MS;

    #[test]
    fn the_error_grows_with_time_and_by_every_step() {
        let at = |wall_ns: u64, steady_ns: u64| Moment { wall_ns: 1_000 * SECOND + wall_ns, steady_ns };
        let sample = Sample { asked: at(0, 0), error: ClockError { bound_ns: NS_PER_MS, source: "test" } };
        let error_ms = |now| sample.error_at(now).bound_ns / NS_PER_MS;

        assert_eq!(error_ms(at(0, 0)), 1);
        assert_eq!(error_ms(at(10 * SECOND, 10 * SECOND)), 6);
        assert_eq!(error_ms(at(10 * SECOND + 30 * NS_PER_MS, 10 * SECOND)), 36);
        assert_eq!(error_ms(at(10 * SECOND - 30 * NS_PER_MS, 10 * SECOND)), 36);
    }

    #[test]
    fn sources_are_named_with_their_places() {
        let chrony = |address: &str| Ok(Source::Chrony(address.parse().unwrap()));
        assert_eq!("chrony=127.0.0.1".parse::<Source>(), chrony("127.0.0.1:323"));
        assert_eq!("chrony=::1".parse::<Source>(), chrony("[::1]:323"));
        assert_eq!("chrony=127.0.0.1:9".parse::<Source>(), chrony("127.0.0.1:9"));
        for wrong in ["", "chrony", "chrony=", "clockbound=", "fixed=0", "fixed=-1", "kernel=1", "ntp"] {
            assert!(wrong.parse::<Source>().is_err(), "{wrong}");
        }
    }

    #[tokio::test]
    async fn the_first_source_counts_that_is_better_than_the_maximum_offset() {
        let fixed = |ms: u64| Source::Fixed { error_ns: ms * NS_PER_MS };
        let sources = [Source::None, fixed(300), fixed(7), fixed(1)];

        let sample = ask(&sources, 250 * NS_PER_MS).await.ok().unwrap();
        assert_eq!(sample.error.bound_ns, 7 * NS_PER_MS);
        let none = ask(&sources[..2], 250 * NS_PER_MS).await.err().unwrap();
        assert_eq!(none.reasons, ["none: no source is wanted", "fixed: an error of 300 ms"]);
    }

    #[tokio::test]
    async fn a_source_that_doubts_the_clock_takes_its_figure_back_and_a_silent_one_does_not() {
        let (clock, fixed) = (MeasuredClock::default(), |ms: u64| Source::Fixed { error_ns: ms * NS_PER_MS });
        for (source, is_known) in [(fixed(1), true), (Source::None, true), (fixed(300), false)] {
            clock.learn(&ask(&[source], 250 * NS_PER_MS).await);
            assert_eq!(clock.error().is_some(), is_known);
        }
    }
}
