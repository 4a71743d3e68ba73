//! What an administrator does first: runs `init` until it is complete, while cells crash, and then makes domiciles.

use crate::{
    cluster::{Cluster, OPEN, Process},
    wires::{Host, Wires},
};
use control::domiciles::{Domiciles, RemoteSeeder};
use kv::{DomicileDescriptor, DomicileId, key};
use proto::{admin::AdminError, wire};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// Before what failed is tried again.
const RETRY: Duration = Duration::from_millis(100);

impl Cluster {
    /// Founds the cluster with the hosts that are not lost, waits until all have joined, and makes domiciles with the ids from
    /// [`OPEN`] on.
    ///
    /// # Errors
    /// The complete and healthy cluster has refused a domicile.
    pub async fn boot(
        &self,
        wires: &dyn Wires,
        admin: &Process,
        wanted: Vec<DomicileDescriptor>,
    ) -> Result<(), String> {
        let hosts: Vec<Host> = self.hosts().into_iter().filter(|host| !self.is_lost(*host)).collect();
        while let Err(error) = self.init(wires, admin, &hosts).await {
            self.trace.event(format_args!("init is repeated: {error}"));
            sleep(RETRY).await;
        }

        // Workloads know the ids of their domiciles, so no crash may use one up.
        self.hosts().into_iter().for_each(|host| self.disk(host).traps.clear());
        let domiciles = Domiciles {
            db: admin.db.clone(),
            transport: admin.network.clone().kv_transport(),
            seeder: Arc::new(RemoteSeeder(admin.network.clone())),
        };
        while !self.all_serve()
            || !domiciles.usable_cells().await.is_ok_and(|cells| cells.len() == hosts.len())
        {
            sleep(RETRY).await;
        }
        make_all(&domiciles, wanted).await.map_err(|error| format!("a domicile is not made: {error}"))
    }

    /// Like `meridian init`, it turns to a cell that is a member already, if there is one.
    async fn init(&self, wires: &dyn Wires, admin: &Process, hosts: &[Host]) -> Result<(), AdminError> {
        let mut founder = hosts[0];
        for host in hosts {
            let status = admin.network.status(&host.to_string()).await?;
            if !status.cluster_version.is_empty() {
                return Ok(());
            }
            if status.initialized {
                self.tally.count("resumed foundings");
                founder = *host;
                break;
            }
        }

        let addresses = hosts.iter().map(Host::to_string).collect();
        let request = wire::InitRequest { addresses, database: "app".to_owned(), ..Default::default() };
        wires.init(founder, request).await.map(drop)
    }
}

async fn make_all(domiciles: &Domiciles, wanted: Vec<DomicileDescriptor>) -> control::ControlResult<()> {
    let used = domiciles.db.increment(key::domicile_id_counter(), 0).await?;
    let reserved = i64::from(OPEN.0 - DomicileId::FIRST_USER.0);
    domiciles.db.increment(key::domicile_id_counter(), reserved - used).await?;

    for domicile in wanted {
        let expected = domicile.id();
        assert_eq!(domiciles.make_domicile(domicile).await?, expected, "ids are given in order");
    }
    Ok(())
}
