//! Wires a router: the catalog over KV, the executor of queries, the computed tables, backups.

use crate::backup_metrics;
use crate::clone_expiry;
use crate::cluster_info::ClusterTables;
use crate::domiciles::CatalogDomiciles;
use crate::fragment_reader::FragmentReader;
use crate::load_history::{self, OwnLinks};
use crate::purge_schedules;
use crate::queries::Queries;
use crate::scheduler::{self, Scheduler};
use crate::slot_metrics;
use crate::subscription_metrics;
use crate::token_keys;
use crate::traffic::Counted;
use catalog::job::ServiceKind;
use control::view::LocalCells;
use proto::{TlsFiles, certs};
use replication::changes::Source;
use replication::sender::Sender;
use replication::slots::Slots;
use replication::subscription;
use router::access::KeyAccess;
use router::backends::{self, Relays};
use router::{Metrics, Router, RouterOptions};
use schema::{CatalogOptions, KvCatalogStore};
use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use txn::{Db, TaskHost};
use virtual_catalog::Virtuals;

/// Folder for compiled policy modules, where a process has a directory of its own.
pub const POLICY_CACHE: &str = "policy-cache";
/// Folders in a cell's directory for the temporary files of its router's queries, and of the fragments that it runs.
pub const SPILL: &str = "spill";
pub const FRAGMENT_SPILL: &str = "fragments";

/// What a router stands on.
pub struct Parts {
    pub db: Db,
    pub domiciles: Arc<CatalogDomiciles>,
    /// Where large queries spill to.
    pub spill_directory: Option<std::path::PathBuf>,
    /// Of all queries of the process.
    pub query_memory: Arc<exec::SharedMemory>,
    /// Cells of this process, where all are.
    pub local_cells: Option<LocalCells>,
    pub traffic: Counted,
    /// The way to other routers.
    pub relays: Arc<dyn Relays>,
    pub backup_sites: backup::SiteAccess,
    pub cell_purges: Arc<dyn schema::CellPurges>,
}

/// A router, and the upkeep that must run beside it.
pub fn router(parts: Parts, options: RouterOptions) -> (Router, impl Future<Output = ()> + Send + 'static) {
    let catalog = KvCatalogStore::new(
        parts.db.clone(),
        parts.domiciles.clone(),
        CatalogOptions::new(options.router_id, options.region.clone()),
    );
    let buckets = Arc::new(connectors::Buckets::default());
    let backups = backup::Service::new(
        parts.db.clone(),
        options.region.clone(),
        catalog.service_jobs(),
        parts.domiciles,
        buckets,
        parts.backup_sites,
    );
    catalog.serve(ServiceKind::Backup, backups.clone());
    let subscriptions = subscription::Statements { db: parts.db.clone(), jobs: catalog.service_jobs() };
    let options =
        RouterOptions { backups: Some(backups), subscriptions: Some(Arc::new(subscriptions)), ..options };

    let purges = schema::purge::Purges { db: parts.db.clone(), jobs: catalog.service_jobs() };
    let options = RouterOptions { purges: Some(purges.clone()), ..options };

    let source = Source {
        db: parts.db.clone(),
        catalog: catalog.clone(),
        region: options.region.clone(),
        spill_directory: parts.spill_directory.clone(),
    };
    let slots = Slots::new(source, options.router_id);
    let sender = Sender::new(slots.clone(), &options.salt_seed);
    let options = RouterOptions { slots: Some(slots.clone()), replication: Some(sender), ..options };

    let key_access = KeyAccess { https: Some(Arc::new(token_keys::Https)), ..options.key_access.clone() };
    let options = RouterOptions { key_access, ..options };

    let mut metrics = Metrics::new();
    metrics.further = backup_metrics::gauges();
    let (read_slots, slot_readings) = tokio::sync::watch::channel(None);
    let gauges = backup_metrics::follow(parts.db.clone(), metrics.further.clone(), read_slots);
    let slot_gauges = slot_metrics::gauges();
    metrics.further.extend(slot_gauges.clone());
    let slots = Box::pin(slot_metrics::follow(slots, slot_readings, slot_gauges));
    let purge_gauges = purge_schedules::gauges();
    metrics.further.extend(purge_gauges.clone());
    let lags = subscription_metrics::gauges();
    metrics.further.extend(lags.clone());
    let lags = subscription_metrics::follow(parts.db.clone(), catalog.clone(), lags);
    let key_gauges = token_keys::gauges();
    metrics.further.extend(key_gauges.clone());
    let expiry_gauges = scheduler::metrics::gauges();
    metrics.further.extend(expiry_gauges.clone());
    let expiry_gauges =
        Box::pin(scheduler::metrics::follow(parts.db.clone(), catalog.clone(), expiry_gauges));

    let links = parts.traffic.of_router().map(|traffic| OwnLinks { traffic, region: options.region.clone() });
    let queries = Arc::new(Queries::new(parts.spill_directory, parts.query_memory));
    let cluster = ClusterTables {
        db: parts.db.clone(),
        local: parts.local_cells,
        traffic: parts.traffic,
        groups: Default::default(),
    };
    let virtuals = Arc::new(Virtuals::new(Arc::new(cluster)));
    let router = Router::new(parts.db, catalog.clone(), queries, virtuals, Arc::new(metrics), options);
    // A router without access to backup sites also lacks the files and the network routes that sources need.
    if parts.backup_sites == backup::SiteAccess::Available {
        catalog.serve(ServiceKind::Subscription, Arc::new(subscription::Workers(router.services().clone())));
    }
    let scheduler = Arc::new(Scheduler { services: router.services().clone(), jobs: catalog.service_jobs() });
    catalog.serve(ServiceKind::Scheduler, scheduler.clone());
    let purge_service = purge_schedules::service(router.services(), &purges, parts.cell_purges);
    catalog.serve(ServiceKind::Purge, Arc::new(purge_service));
    let purges = Box::pin(purge_schedules::follow(router.services().clone(), purges, purge_gauges));
    let sweep = schema::sweep_temporary(catalog.publisher(), router.services().clone());
    let listen = backends::listen(router.services().clone(), parts.relays);
    let statistics = router::statistics::upkeep(router.services().clone());
    let notifications = router::delivery::upkeep(router.services().clone());
    let clones = Box::pin(clone_expiry::drop_expired_clones(router.services().clone()));
    let keys = Box::pin(token_keys::follow(router.services().clone(), key_gauges));
    let load = load_history::record_router(router.services().clone(), links);
    let services = router.services().clone();
    let upkeep = async move {
        let distances = services.distances.keep_measuring(&services.db, &services.options.region);
        tokio::join!(
            catalog.run(),
            sweep,
            listen,
            statistics,
            notifications,
            clones,
            purges,
            gauges,
            slots,
            lags,
            expiry_gauges,
            keys,
            Box::pin(scheduler.keep_running()),
            distances,
            load
        );
    };
    (router, runtime::watch::watched("router upkeep", upkeep))
}

/// Runs in a cell what routers leave to it. `db` is a client in the cell's region, and `store` its directory.
pub fn task_host(
    db: Db,
    store: &Path,
    memory: Arc<exec::SharedMemory>,
    tasks: Arc<schema::CellTasks>,
) -> Arc<TaskHost> {
    let queries = Queries::new(Some(store.join(FRAGMENT_SPILL)), memory);
    let fragments = Arc::new(FragmentReader::new(queries, tables::policy::TravelPolicies::new(db.clone())));
    TaskHost::with_reader(db, tasks, Some(fragments))
}

/// TLS for a SQL listener with a certificate of its own: as `sslmode=require` wants it, encrypted and not verified.
///
/// # Errors
/// The certificate could not be made.
pub fn self_signed_tls() -> anyhow::Result<Arc<TlsFiles>> {
    let own = certs::self_signed(&["localhost".to_owned()])?;
    Ok(TlsFiles::from_pem(&own.cert, &own)?)
}

#[cfg(test)]
mod tests {
    mod jobs;
    mod leases;
    mod permits;
    mod loading;
    mod placement;
    mod removal;
    mod standstill;
    mod upgrade;

    use super::*;
    use crate::{demo, local, local_relays::LocalRelays};
    use catalog::{Descriptor, DescriptorKind, TableDescriptor, reserved};
    use kv::{DomicileId, Span, key};
    use tables::{SqlError, SqlState};
    use txn::{ScanOptions, ScanPage, TxnError, TxnOptions, Values};

    /// The address of a new router, and its upkeep, which runs.
    async fn serve(
        cluster: &Arc<local::LocalCluster>,
        region: &str,
        router_id: u64,
    ) -> (std::net::SocketAddr, tokio::task::JoinHandle<()>) {
        let (_, address, upkeep) = serve_router(cluster, region, router_id).await;
        (address, upkeep)
    }

    async fn serve_router(
        cluster: &Arc<local::LocalCluster>,
        region: &str,
        router_id: u64,
    ) -> (Router, std::net::SocketAddr, tokio::task::JoinHandle<()>) {
        let certs = tempfile::tempdir().unwrap();
        let reports = crate::residency::DemoReports::open(cluster, certs.path()).unwrap();
        let parts = Parts {
            cell_purges: reports.purger(cluster, region).unwrap(),
            db: cluster.db(region),
            domiciles: Arc::new(CatalogDomiciles { domiciles: cluster.domiciles(), driven_cells: None }),
            spill_directory: None,
            backup_sites: backup::SiteAccess::Available,
            query_memory: crate::queries::shared_memory(0),
            local_cells: Some(cluster.local_cells()),
            traffic: Counted::Here(cluster.peers.traffic().clone()),
            relays: LocalRelays::new(cluster.local_cells()(), cluster.peers.traffic().clone())
                .seen_from(region),
        };
        let tls = Some(self_signed_tls().unwrap());
        let options = RouterOptions { router_id, region: region.to_owned(), tls, ..Default::default() };
        let (router, upkeep) = router(parts, options);
        let upkeep = tokio::spawn(upkeep);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = router.clone();
        tokio::spawn(async move { serving.serve(listener).await });
        (router, address, upkeep)
    }

    async fn find_table(db: &Db, name: &str) -> (u32, TableDescriptor) {
        let page = db.scan(reserved::descriptor_span(), ScanOptions::default()).await.unwrap();
        let mut all = page.rows.iter().map(|row| Descriptor::decode_checked(0, &row.value).unwrap());
        let found = all.find_map(|d| match d.kind {
            Some(DescriptorKind::Table(table)) if table.name == name => Some((d.id, table)),
            _ => None,
        });
        found.expect("the table is in the catalog")
    }

    /// Reads as a gateway does for a client, and asks no policy before.
    async fn read(db: &Db, span: &Span, role: &str, catalog_version: u64) -> Result<ScanPage, TxnError> {
        let options = TxnOptions { principal: role.to_owned(), catalog_version, ..Default::default() };
        db.begin(options).scan(span.clone(), ScanOptions::default()).await
    }
    async fn catalog_version(db: &Db) -> u64 {
        let counter = db.get(reserved::catalog_version_key()).await.unwrap().unwrap();
        u64::from_be_bytes(counter[..].try_into().unwrap())
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_leaseholder_keeps_rows_from_a_gateway_that_has_not_asked() {
        let dir = tempfile::tempdir().unwrap();
        let places = local::tests::places();
        let cluster = Arc::new(local::LocalCluster::start(dir.path(), &places, None).await.unwrap());
        demo::make_database(&cluster, "secret", Default::default()).await.unwrap();
        let (address, _) = serve(&cluster, "eu-west", 1).await;
        // Jobs read the rows of a restricted region through a router there.
        serve(&cluster, "us-east", 2).await;
        let url = |database| format!("postgresql://root:secret@{address}/{database}?sslmode=require");
        let root = workload::postgres::connect(&url("app")).await.unwrap();
        let regions =
            r#"create database shop primary region "eu-west" regions "us-east" placement restricted"#;
        root.batch_execute(regions).await.unwrap();
        let client = workload::postgres::connect(&url("shop")).await.unwrap();
        let module = "from builtin 'by-country' with ('eu-west' = 'DE', 'us-east' = 'US'";
        for sql in [
            &format!("create policy module by_country {module}, stay = 'iban')"),
            "create table people (id int, land text, iban text, primary key (id, land),
                unique (land, id), unique (land, iban)) residency by_country(land)",
            "insert into people values (1, 'DE', 'i1'), (2, 'US', 'i2')",
        ] {
            client.batch_execute(sql).await.unwrap();
        }
        let (here, there) = (cluster.db("eu-west"), cluster.db("us-east"));
        let (table, people) = find_table(&here, "people").await;
        let home = people.primary.partitions.iter().find(|p| p.region == "eu-west").unwrap();
        let entries = |index: u32| key::index_span(DomicileId(home.domicile_id), table, index);
        let (rows, by_land) = (entries(people.primary.id), entries(people.indexes[0].id));

        assert_eq!(read(&here, &rows, "ann", 0).await.unwrap().rows.len(), 1, "what is near asks nobody");
        let refused = read(&there, &rows, "ann", 0).await.unwrap_err();
        let refused = SqlError::from(refused);
        assert_eq!(refused.code(), SqlState::INSUFFICIENT_PRIVILEGE, "{refused}");
        assert!(refused.0.message.contains("column iban does not leave eu-west"), "{refused}");
        assert_eq!(read(&there, &by_land, "ann", 0).await.unwrap().rows.len(), 1, "no iban is in this index");

        // Work of the system moves rows where policies want them. A role of that name does not make a statement such work.
        assert_eq!(read(&there, &rows, "", 0).await.unwrap().rows.len(), 1);
        let before = catalog_version(&here).await;
        assert!(matches!(read(&there, &rows, "system", before).await, Err(TxnError::TravelRefused(_))));
        // Who only wants to know what is there is told so.
        let keys_only = ScanOptions { values: Values::None, ..Default::default() };
        let client_of = |role: &str| TxnOptions { principal: role.to_owned(), ..Default::default() };
        let page = there.begin(client_of("ann")).scan(rows.clone(), keys_only.clone()).await.unwrap();
        assert!(page.rows.len() == 1 && page.rows[0].value.is_empty());
        let ibans = there.begin(client_of("ann")).scan(entries(people.indexes[1].id), keys_only).await;
        assert!(matches!(ibans, Err(TxnError::TravelRefused(_))), "keys tell as much as values: {ibans:?}");

        // Whoever goes by a newer catalog is answered by that one.
        client.batch_execute(&format!("alter policy module by_country replace {module})")).await.unwrap();
        let after = catalog_version(&here).await;
        assert!(matches!(read(&there, &rows, "ann", before).await, Err(TxnError::TravelRefused(_))));
        assert_eq!(read(&there, &rows, "ann", after).await.unwrap().rows.len(), 1);
        cluster.shutdown().await;
    }
}
