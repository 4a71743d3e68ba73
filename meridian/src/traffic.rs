//! What went between regions, as `meridian_catalog.traffic` and the metrics show it.

use crate::remote;
use control::network::traffic_counts;
use futures::future::join_all;
use kv::StoreId;
use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntCounterVec, Opts};
use proto::{AdminClient, Peers, Traffic, admin::AdminError, wire};
use std::collections::BTreeMap;
use std::sync::Arc;
use virtual_catalog::TrafficRow;

async fn ask(peers: Arc<Peers>, address: String) -> Result<wire::StatusReply, AdminError> {
    AdminClient::connect(peers.dialer(), &address, remote::ASK).await?.status().await
}

/// Who counts for a router.
pub enum Counted {
    /// All cells and routers are in this process.
    Here(Traffic),
    /// This process, and all cells that answer. Other routers cannot be asked.
    Everywhere(Arc<Peers>),
}

impl Counted {
    /// The links that a router reports. `None`: the cell in its process does that.
    pub fn of_router(&self) -> Option<Traffic> {
        match self {
            Counted::Here(traffic) => Some(traffic.clone()),
            Counted::Everywhere(peers) => (peers.store().0 == 0).then(|| peers.dialer().traffic().clone()),
        }
    }

    /// Each pair of regions and class once.
    pub async fn sum(&self) -> Vec<TrafficRow> {
        let mut counted = match self {
            Counted::Here(traffic) => traffic_counts(traffic),
            Counted::Everywhere(peers) => traffic_counts(peers.dialer().traffic()),
        };
        if let Counted::Everywhere(peers) = self {
            let mut others = peers.cells();
            others.retain(|c| StoreId(c.store_id) != peers.store());
            let ask = others.iter().map(|cell| ask(peers.clone(), cell.address.clone()));
            let answers = join_all(ask).await;
            for (cell, answer) in others.iter().zip(answers) {
                match answer {
                    Ok(status) => counted.extend(status.traffic),
                    Err(error) => {
                        tracing::info!(address = cell.address, %error, "a cell does not say what it has sent");
                    }
                }
            }
        }
        let mut sums: BTreeMap<(String, String, String), (u64, u64)> = BTreeMap::new();
        for c in counted {
            let sum = sums.entry((c.from_region, c.to_region, c.class)).or_default();
            sum.0 += c.messages;
            sum.1 += c.bytes;
        }
        let row = |((from_region, to_region, class), (messages, bytes))| TrafficRow {
            from_region,
            to_region,
            class,
            messages,
            bytes,
        };
        sums.into_iter().map(row).collect()
    }
}

/// Shows the counters of this process when somebody asks.
pub struct Meter {
    traffic: Traffic,
    /// The vectors of messages and bytes. They hold one series at a time, because they identify a series by its concatenated
    /// labels, which are the same for both directions between a region and a process without one.
    vectors: [IntCounterVec; 2],
    collecting: Mutex<()>,
}

impl Meter {
    /// # Errors
    /// Names are malformed: a fault in this program.
    pub fn new(traffic: Traffic) -> anyhow::Result<Meter> {
        let counter = |name: &str, help: &str| {
            IntCounterVec::new(Opts::new(name, help), &["from_region", "to_region", "class"])
        };
        let vectors = [
            counter("meridian_traffic_messages_total", "messages from region to region, or within one")?,
            counter("meridian_traffic_bytes_total", "their bytes, without TLS and frames")?,
        ];
        Ok(Meter { traffic, vectors, collecting: Mutex::default() })
    }
}

impl Collector for Meter {
    fn desc(&self) -> Vec<&Desc> {
        self.vectors.iter().flat_map(Collector::desc).collect()
    }

    /// The registry merges the families of one name.
    fn collect(&self) -> Vec<MetricFamily> {
        let _one = self.collecting.lock();
        let mut families = Vec::new();
        for c in self.traffic.counts() {
            for (vector, value) in self.vectors.iter().zip([c.messages, c.bytes]) {
                vector.reset();
                vector.with_label_values(&[&*c.from, &*c.to, c.class.name()]).inc_by(value);
                families.extend(vector.collect());
            }
        }
        families
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus::{Registry, TextEncoder};
    use proto::TrafficClass::Statements;

    #[test]
    fn a_process_without_a_region_has_a_series_for_each_direction() {
        let (traffic, registry) = (Traffic::default(), Registry::new());
        registry.register(Box::new(Meter::new(traffic.clone()).unwrap())).unwrap();
        let link = traffic.link("", "eu");
        link.note_request(Statements, &());
        link.note_request(Statements, &());
        link.note_answer(Statements, &());

        let text = TextEncoder::new().encode_to_string(&registry.gather()).unwrap();
        for series in [r#"from_region="",to_region="eu"} 2"#, r#"from_region="eu",to_region=""} 1"#] {
            assert!(text.contains(series), "{text}");
        }
    }
}
