//! What the binary gives to its routers and cells, over the simulated network.

use async_trait::async_trait;
use catalog::moves::RangeCounts;
use cell::node::CellConfig;
use control::{domiciles::Domiciles, network::Network, seam::CellPolicies};
use kv::program::{Program, ProgramRun, ProgramRunner};
use kv::update::{Computed, Update};
use kv::{BatchReply, BatchRequest, DomicileDescriptor, DomicileId, KvError, Request, StoreId};
use kv_client::Sender;
use planner::{Plan, Rel};
use proto::CallError;
use proto::wire::{RelayReply, RelayRequest, relay_request::Call};
use router::backends::{RelayCell, Relays};
use runtime::SeededEntropy;
use schema::{CellTasks, DomicileMaker, Premises};
use sim::network::Port;
use std::sync::Arc;
use std::time::Duration;
use tables::policy::TravelPolicies;
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, DbOptions, TaskHost, Transaction};
use virtual_catalog::{CellRow, ClusterInfo, JobRow, RangeDetail, RangeRow, TrafficRow};

pub struct SqlInCells;

impl CellPolicies for SqlInCells {
    fn apply(&self, config: CellConfig, db: &Db) -> CellConfig {
        let region = db.begin(Default::default()).gateway_region().to_owned();
        let edited = Arc::new(crate::replica_lag::EditedReports(db.sender().clone()));
        let counted = with_sender(db, &region, Arc::new(crate::in_cell::OfCell(edited)));
        let tasks = TaskHost::new(db.clone(), Arc::new(CellTasks::new(counted, usize::MAX)));
        CellConfig {
            travel: Some(TravelPolicies::new(db.clone())),
            task_host: Some(tasks),
            programs: Some(Arc::new(Updates)),
            row_keys: Some(catalog::row::key_mapping::row_keys),
            ..config
        }
    }
}

/// Runs updates as the binary does. The programs of scans need DataFusion, which cannot run in virtual time.
struct Updates;

impl ProgramRunner for Updates {
    fn start(&self, _: &Program, _: &[u32]) -> Option<Box<dyn ProgramRun>> {
        None
    }

    fn update(&self, update: &Update, row: &[u8]) -> Computed {
        tables::update_runner::run(update, row)
    }
}

pub struct SimRelays {
    pub port: Arc<Port>,
    /// Is applied to every answer of a router.
    pub tamper: Option<Tamper>,
    pub question_delay: Option<Duration>,
}

pub type Tamper = fn(&mut kv::Bytes);

#[async_trait]
impl Relays for SimRelays {
    fn relay_cells(&self) -> Vec<RelayCell> {
        let cells = self.port.book().cells().into_iter();
        cells.map(|cell| RelayCell { store: StoreId(cell.store_id), region: cell.region }).collect()
    }

    async fn relay(&self, store: StoreId, mut request: RelayRequest) -> Result<RelayReply, CallError> {
        if let (Some(tamper), Some(Call::Listen(listen))) = (self.tamper, &mut request.call) {
            listen.answers.iter_mut().for_each(|answer| tamper(&mut answer.payload));
        }
        if let (Some(delay), Some(Call::Ask(_))) = (self.question_delay, &request.call) {
            tokio::time::sleep(delay).await;
        }
        self.port.relay(store, request).await.map_err(|error| CallError::Lost(error.to_string()))
    }
}

struct SlowRequests {
    sender: Arc<dyn Sender>,
    is_slow: fn(&Request) -> bool,
    delay: Duration,
}

#[async_trait]
impl Sender for SlowRequests {
    async fn send(&self, batch: BatchRequest) -> Result<BatchReply, KvError> {
        if batch.iter().any(self.is_slow) {
            tokio::time::sleep(self.delay).await;
        }
        self.sender.send(batch).await
    }
}

pub fn reads_many_rows(request: &Request) -> bool {
    matches!(request, Request::Scan(_) | Request::Refresh(_))
        && !request.span().is_point()
        && kv::key::domicile_of(&request.span().start).is_ok_and(|home| home != DomicileId::SYSTEM)
}

pub fn frees_locks(request: &Request) -> bool {
    matches!(request, Request::ResolveIntent(_))
}

pub fn with_slow_requests(db: &Db, region: &str, is_slow: fn(&Request) -> bool, delay: Duration) -> Db {
    with_sender(db, region, slowed(db.sender().clone(), is_slow, delay))
}

pub fn slowed(sender: Arc<dyn Sender>, is_slow: fn(&Request) -> bool, delay: Duration) -> Arc<dyn Sender> {
    Arc::new(SlowRequests { sender, is_slow, delay })
}

pub type WrapSender = fn(Arc<dyn Sender>) -> Arc<dyn Sender>;

pub fn with_sender(db: &Db, region: &str, sender: Arc<dyn Sender>) -> Db {
    let entropy = Arc::new(SeededEntropy::new(db.entropy().below(u64::MAX)));
    Db::new(sender, db.clock().clone(), entropy, DbOptions { gateway_region: region.to_owned() })
}

pub struct Places(pub Domiciles);

fn unavailable(error: impl ToString) -> SqlError {
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, error.to_string())
}

#[async_trait]
impl DomicileMaker for Places {
    async fn make(&self, wanted: DomicileDescriptor) -> SqlResult<DomicileId> {
        self.0.make_domicile(wanted).await.map_err(unavailable)
    }

    async fn check_cells(&self, wanted: &DomicileDescriptor) -> SqlResult<()> {
        self.0.check_cells(wanted).await.map_err(|error| match error {
            control::ControlError::NoPlace(why) => {
                SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, why)
            }
            other => unavailable(other),
        })
    }

    async fn premises(&self) -> SqlResult<Premises> {
        let cells = self.0.usable_cells().await.map_err(unavailable)?;
        let voters = self.0.usual_voters().await.map_err(unavailable)?;
        Ok(Premises::of(cells, voters))
    }

    async fn missing_regions(&self, among: &[String]) -> Vec<String> {
        self.0.db.missing_regions(among).await
    }

    async fn announce_restriction(&self, domiciles: &[DomicileId]) -> bool {
        self.0.announce_restriction(domiciles).await
    }

    async fn count_settled(&self, domicile: DomicileId) -> SqlResult<RangeCounts> {
        self.0.count_settled(domicile).await.map_err(unavailable)
    }

    async fn is_catalog_growing(&self) -> SqlResult<bool> {
        control::system_goal::is_growing(&self.0, None).await.map_err(unavailable)
    }

    async fn is_at_home(&self, domicile: DomicileId) -> SqlResult<bool> {
        self.0.is_at_home(domicile).await.map_err(unavailable)
    }
}

/// DataFusion runs on threads of its own, so only the compiled road is simulated, and no system view.
pub struct Absent;

fn only_compiled<T>() -> Result<T, QueryError> {
    Err(QueryError::Internal("the simulator runs only compiled plans".to_owned()))
}

#[async_trait]
impl QueryRunner for Absent {
    async fn run(
        &self,
        _: &Arc<Plan>,
        _: &Rel,
        _: QueryContext,
        _: &Transaction,
    ) -> Result<RowStream, QueryError> {
        only_compiled()
    }
}

#[async_trait]
impl ClusterInfo for Absent {
    async fn cells(&self) -> Result<Vec<CellRow>, QueryError> {
        only_compiled()
    }

    async fn ranges(&self, _: RangeDetail) -> Result<Vec<RangeRow>, QueryError> {
        only_compiled()
    }

    async fn jobs(&self) -> Result<Vec<JobRow>, QueryError> {
        only_compiled()
    }

    async fn watched_writes(&self) -> Result<Vec<(u32, catalog::WatchedWrites)>, QueryError> {
        only_compiled()
    }

    async fn counter(&self, _: kv::Key) -> Result<Option<kv::Bytes>, QueryError> {
        only_compiled()
    }

    async fn traffic(&self) -> Vec<TrafficRow> {
        Vec::new()
    }
}
