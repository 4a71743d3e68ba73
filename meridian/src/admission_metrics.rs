//! The metrics of the admission controller.

use crate::watchdog::{family, labelled, real_counter, real_gauge};
use prometheus::proto::MetricType::{COUNTER, GAUGE};
use prometheus::proto::{Metric, MetricFamily};
use runtime::admission::{Admission, Class, Tally};

pub fn families() -> Vec<MetricFamily> {
    let Some(report) = Admission::installed().map(|admission| admission.report()) else { return Vec::new() };
    let by_class = |metric: fn(Tally) -> Metric| -> Vec<Metric> {
        let classes =
            Class::ALL.into_iter().zip(report.classes).filter(|(class, _)| *class != Class::Liveness);
        classes.map(|(class, tally)| labelled(metric(tally), "class", class.name())).collect()
    };

    let waiting = by_class(|tally| real_gauge(tally.waiting as f64));
    let waits = by_class(|tally| real_counter(tally.waits as f64));
    let waited = by_class(|tally| real_counter(tally.waited.as_secs_f64()));
    let refused = by_class(|tally| real_counter(tally.refused as f64));
    let [lateness, share] =
        [report.lateness.as_secs_f64(), report.background_share].map(|value| vec![real_gauge(value)]);
    vec![
        family("meridian_admission_waiting", "work that waits for admission now", GAUGE, waiting),
        family("meridian_admission_waits_total", "waits for admission that have ended", COUNTER, waits),
        family("meridian_admission_wait_seconds_total", "time of these waits", COUNTER, waited),
        family("meridian_admission_refused_total", "work that was refused at once", COUNTER, refused),
        family("meridian_admission_lateness_seconds", "how late tasks run", GAUGE, lateness),
        family("meridian_admission_background_ratio", "share of background work", GAUGE, share),
    ]
}
