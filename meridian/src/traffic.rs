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
    /// One at a time: what is added is what is missing.
    collecting: Mutex<()>,
    messages: IntCounterVec,
    bytes: IntCounterVec,
}

impl Meter {
    /// # Errors
    /// Names are malformed: a fault in this program.
    pub fn new(traffic: Traffic) -> anyhow::Result<Meter> {
        let counter = |name: &str, help: &str| {
            IntCounterVec::new(Opts::new(name, help), &["from_region", "to_region", "class"])
        };
        Ok(Meter {
            traffic,
            collecting: Mutex::default(),
            messages: counter(
                "meridian_traffic_messages_total",
                "messages from region to region, or within one",
            )?,
            bytes: counter("meridian_traffic_bytes_total", "their bytes, without TLS and frames")?,
        })
    }
}

impl Collector for Meter {
    fn desc(&self) -> Vec<&Desc> {
        self.messages.desc().into_iter().chain(self.bytes.desc()).collect()
    }
    fn collect(&self) -> Vec<MetricFamily> {
        let _one = self.collecting.lock();
        for c in self.traffic.counts() {
            let labels = [&*c.from, &*c.to, c.class.name()];
            for (counter, value) in [(&self.messages, c.messages), (&self.bytes, c.bytes)] {
                let counter = counter.with_label_values(&labels);
                counter.inc_by(value.saturating_sub(counter.get()));
            }
        }
        self.messages.collect().into_iter().chain(self.bytes.collect()).collect()
    }
}
