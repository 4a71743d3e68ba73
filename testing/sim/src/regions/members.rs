//! Single cells leave, are refused with a disk that must not be used again, and join anew.

use super::{LOOK_EVERY, Story, text};
use crate::{
    disk::Life,
    network::Port,
    steps::Crash,
    story::Failure,
    wires::{ADMIN_TIMEOUT, FIRST_CLIENT, Host},
};
use cell::{
    seam::{StateReader, StateStore},
    server::AdminHandler,
};
use control::registry::HEARTBEAT_EVERY;
use kv::command::{Keyspace, WriteBatch};
use proto::{admin::AdminError, wire};
use rand::{RngExt, rngs::StdRng};
use std::sync::Arc;
use tokio::time::sleep;

impl Story {
    /// Decommissions a live cell of the region that is nobody's home, and crashes it on the way.
    pub(super) async fn retire_a_cell(&self, rng: &mut StdRng) -> Result<(), Failure> {
        let mut hosts = self.cluster.hosts();
        hosts.retain(|host| ![self.doomed, self.admin.region].contains(&self.cluster.region(*host)));
        let host = hosts[rng.random_range(0..hosts.len())];

        self.eventually("a cell gets no order", async || self.ask_to_decommission(host).await.map_err(text))
            .await?;
        sleep(LOOK_EVERY * rng.random_range(0..5)).await;
        self.cluster.crash(host, Crash::Process);
        // A process that starts after the end is refused. That comes below.
        sleep(HEARTBEAT_EVERY * 3).await;
        self.decommission(host).await?;
        self.cluster.tally.count("live cells decommissioned");

        self.cluster.crash(host, Crash::Process);
        self.renew_when_refused(host, "was decommissioned").await
    }

    /// Starts a cell with what its store knew of itself before its last start.
    pub(super) async fn restore_an_old_disk(&self, rng: &mut StdRng) -> Result<(), Failure> {
        let hosts = self.cluster.hosts();
        let host = hosts[rng.random_range(0..hosts.len())];
        let (state, mut copy) = (self.cluster.disk(host).state, WriteBatch::default());
        for (key, value) in state.range(Keyspace::Store, b"a", b"z", false).flatten() {
            copy.put(Keyspace::Store, &key, &value);
        }

        self.cluster.crash(host, Crash::Process);
        sleep(HEARTBEAT_EVERY * 4).await;

        self.cluster.crash(host, Crash::Process);
        state.write(&[&copy]).map_err(|error| Failure::Wrong(text(error)))?;
        self.cluster.tally.count("old disks");
        self.renew_when_refused(host, "is an old copy").await
    }

    /// Waits until the host's process has stopped for `reason`, and follows its advice to start with an empty store.
    async fn renew_when_refused(&self, host: Host, reason: &str) -> Result<(), Failure> {
        let stopped = async || self.cluster.take_failure().ok_or_else(|| format!("{host} {reason}"));
        let failure = self.eventually("a cell is not refused", stopped).await?;
        if !failure.contains(reason) {
            return Err(Failure::Wrong(failure));
        }

        let old = self.cluster.store(host);
        self.cluster.crash(host, Crash::Process);
        self.cluster.replace_disk(host);
        let joined =
            async || self.cluster.store(host).filter(|new| Some(*new) != old).ok_or_else(|| text(host));
        self.eventually("an empty cell does not join", joined).await?;
        sleep(HEARTBEAT_EVERY).await;
        Ok(())
    }

    /// Asks until the cell is empty, and then holds the answer against the ranges themselves.
    pub(super) async fn decommission(&self, host: Host) -> Result<(), Failure> {
        let emptied = async || {
            let reply = self.ask_to_decommission(host).await.map_err(text)?;
            if reply.replicas_left == 0 { Ok(()) } else { Err(reply.progress) }
        };
        self.eventually("a cell is not emptied", emptied).await?;

        let store = self.cluster.store(host).unwrap_or_default();
        let mut ranges =
            self.cluster.newest_ranges().into_values().filter(|range| range.domicile() != super::CONFINED);
        match ranges.find(|range| range.replica_on(store).is_some()) {
            Some(range) => Err(Failure::Wrong(format!("{store} is decommissioned and holds {}", range.id()))),
            None => Ok(()),
        }
    }

    pub(super) async fn ask_to_decommission(
        &self,
        host: Host,
    ) -> Result<wire::DecommissionReply, AdminError> {
        let request = wire::DecommissionRequest {
            store_id: self.cluster.store(host).unwrap_or_default().0,
            cancel: false,
        };
        let (port, near) = self.tool();
        port.admin(near, "decommission", ADMIN_TIMEOUT, move |node| async move {
            node.decommission(request).await
        })
        .await
    }

    pub(super) async fn overview(&self) -> Result<wire::OverviewReply, AdminError> {
        let (port, near) = self.tool();
        port.admin(near, "overview", ADMIN_TIMEOUT, |node| async move { node.overview().await }).await
    }

    /// The administrator's way into the network, and a cell near by.
    fn tool(&self) -> (Arc<Port>, Host) {
        (
            self.network.seen_from(FIRST_CLIENT, Life::default(), self.cluster.book.clone()),
            self.hosts_in(self.admin.region)[0],
        )
    }

    pub(super) fn hosts_in(&self, region: &str) -> Vec<Host> {
        self.cluster.hosts().into_iter().filter(|host| self.cluster.region(*host) == region).collect()
    }
}
