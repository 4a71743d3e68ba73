//! Lets a router fetch the keys of token providers, reloads them in the background, and exports their state.

use futures::future::BoxFuture;
use prometheus::{GaugeVec, Opts};
use router::access::KeyFetcher;
use router::server::Services;
use std::sync::Arc;
use std::time::Duration;

const CHECK_EVERY: Duration = Duration::from_secs(2);

const GAUGES: [(&str, &str); 2] = [
    ("meridian_token_keys_failing", "1 while this router cannot load the keys of a token provider"),
    ("meridian_token_keys_age_seconds", "time since this router last loaded the keys of a token provider"),
];

pub struct Https;

impl KeyFetcher for Https {
    fn get<'a>(
        &'a self,
        url: &'a str,
        ca: Option<&'a str>,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(connectors::fetch_document(url, ca.map(proto::certs::normalized_pem), bytes_max))
    }
}

pub fn gauges() -> [GaugeVec; 2] {
    GAUGES.map(|(name, help)| {
        GaugeVec::new(Opts::new(name, help), &["provider"]).expect("the names are constants")
    })
}

/// Never ends. It sends no request while there is no provider.
pub async fn follow(services: Arc<Services>, gauges: [GaugeVec; 2]) {
    let ([failing, age], mut shown) = (&gauges, Vec::<String>::new());
    loop {
        runtime::beat::pause(CHECK_EVERY).await;
        let Some(snapshot) = services.catalog.cache().and_then(|cache| cache.current()) else { continue };
        let statuses = services.policies.reload_keys(&snapshot).await;

        for gone in shown.iter().filter(|name| statuses.iter().all(|status| status.provider != **name)) {
            gauges.iter().for_each(|gauge| drop(gauge.remove_label_values(&[gone])));
        }
        for status in &statuses {
            failing.with_label_values(&[&status.provider]).set(f64::from(status.is_failing));
            if let Some(since) = status.age {
                age.with_label_values(&[&status.provider]).set(since.as_secs_f64());
            }
        }
        shown = statuses.into_iter().map(|status| status.provider).collect();
    }
}
