//! One router with a fixed catalog: a database `app`, a superuser `root`, a plain user `pat`, a few tables and an enum type.

use crate::server::Server;
use async_trait::async_trait;
use catalog::descriptor::{Descriptor, DescriptorKind, EnumMember, Grant, UsedEnum, privilege};
use catalog::{
    ColumnDescriptor, ConstraintDescriptor, DatabaseDescriptor, EnumDescriptor, IndexColumn, IndexDescriptor,
    RoleDescriptor, SchemaDescriptor, SequenceDescriptor, TableDescriptor,
};
use datum::{Datum, DatumError, TypeId};
use futures::future::BoxFuture;
use kv_client::{Distributor, RouteOptions};
use parking_lot::Mutex;
use planner::plan::{Plan, Rel};
use planner::view::VirtualTable;
use router::{Metrics, Router, RouterOptions};
use runtime::{Clock, SeededEntropy, SystemClock};
use schema::{CatalogStore, DdlOutcome, DdlSession};
use std::sync::Arc;
use tables::query::{QueryContext, QueryError, QueryRunner, RowStream};
use tables::snapshot::CatalogSnapshot;
use tables::{SessionCatalog, VirtualCatalog};
use tables::{SqlError, SqlResult};
use tokio::net::TcpListener;
use tokio_postgres::{Client, NoTls};
use txn::{Db, DbOptions, Transaction};

pub const DOMICILE: u32 = 16;
pub const PASSWORD: &str = "secret";

pub struct Cluster {
    pub router: Router,
    pub catalog: Arc<Fixed>,
    pub address: std::net::SocketAddr,
    pub serving: tokio::task::JoinHandle<std::io::Result<()>>,
}

impl Cluster {
    pub async fn start() -> Cluster {
        Cluster::with(RouterOptions::default()).await
    }
    pub async fn with(options: RouterOptions) -> Cluster {
        let clock = Clock::new(Arc::new(SystemClock), 0);
        let server = Server::new(clock.clone(), &[1, DOMICILE]);
        let distributor = |seed| {
            Distributor::new(
                server.clone(),
                clock.clone(),
                Arc::new(SeededEntropy::new(seed)),
                RouteOptions::default(),
            )
        };
        server.set_sender(distributor(99));
        let db =
            Db::new(distributor(1), clock.clone(), Arc::new(SeededEntropy::new(2)), DbOptions::default());
        let metrics = Arc::new(Metrics::new());
        let catalog = Arc::new(Fixed { snapshot: Mutex::new(Arc::new(snapshot())), newer: Mutex::new(None) });
        let router =
            Router::new(db, catalog.clone(), Arc::new(NoRunner), Arc::new(NoVirtuals), metrics, options);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = tokio::spawn({
            let router = router.clone();
            async move { router.serve(listener).await }
        });
        Cluster { router, catalog, address, serving }
    }
    pub async fn client(&self) -> Client {
        self.client_as("root", PASSWORD).await.unwrap()
    }
    pub async fn client_as(&self, user: &str, password: &str) -> Result<Client, tokio_postgres::Error> {
        let mut config = tokio_postgres::Config::new();
        config.host("127.0.0.1").port(self.address.port()).user(user).password(password).dbname("app");
        let (client, connection) = config.connect(NoTls).await?;
        tokio::spawn(connection);
        Ok(client)
    }
}

fn column(id: u32, name: &str, ty: TypeId, not_null: bool) -> ColumnDescriptor {
    ColumnDescriptor { id, name: name.into(), type_oid: ty.0, typmod: -1, not_null, ..Default::default() }
}
fn index(id: u32, name: &str, unique: bool, columns: &[u32]) -> IndexDescriptor {
    let columns = columns.iter().map(|&column_id| IndexColumn { column_id, ..Default::default() }).collect();
    IndexDescriptor {
        id,
        oid: 900 + id,
        name: name.into(),
        unique,
        columns,
        domicile_id: DOMICILE,
        ..Default::default()
    }
}
fn table(name: &str, columns: Vec<ColumnDescriptor>, primary: IndexDescriptor) -> TableDescriptor {
    TableDescriptor {
        name: name.into(),
        database_id: 100,
        schema_id: 101,
        owner: 10,
        next_column_id: columns.len() as u32 + 1,
        columns,
        primary,
        domicile_id: DOMICILE,
        ..Default::default()
    }
}

fn to_public(privileges: u32) -> Vec<Grant> {
    vec![Grant { grantee: 0, grantor: 10, privileges, ..Grant::default() }]
}

fn snapshot() -> CatalogSnapshot {
    let role = |name: &str, superuser| {
        DescriptorKind::Role(RoleDescriptor {
            name: name.into(),
            login: true,
            superuser,
            scram_verifier: router::make_verifier(PASSWORD),
            connection_limit: -1,
            ..Default::default()
        })
    };
    let mut account = table(
        "account",
        vec![
            column(1, "id", TypeId::INT4, true),
            column(2, "owner", TypeId::TEXT, false),
            column(3, "balance", TypeId::INT8, true),
        ],
        index(1, "account_pkey", true, &[1]),
    );
    account.indexes =
        vec![index(2, "account_owner_key", true, &[2]), index(3, "account_balance_idx", false, &[3])];
    account.checks = vec![ConstraintDescriptor {
        oid: 990,
        name: "account_balance_check".into(),
        check_sql: "balance >= 0".into(),
        ..Default::default()
    }];
    let mut note = table(
        "note",
        vec![
            ColumnDescriptor {
                default_sql: Some("nextval('note_id_seq'::regclass)".into()),
                owned_sequence: 104,
                ..column(1, "id", TypeId::INT4, true)
            },
            column(2, "text", TypeId::TEXT, false),
        ],
        index(1, "note_pkey", true, &[1]),
    );
    note.next_index_id = 2;
    let hidden = table(
        "heap",
        vec![
            ColumnDescriptor { hidden: true, ..column(1, "rowid", TypeId::INT8, true) },
            column(2, "a", TypeId::INT4, false),
            column(3, "b", TypeId::TEXT, false),
        ],
        index(1, "", true, &[1]),
    );
    CatalogSnapshot::new(
        1,
        [
            catalog::ClusterVersion::CURRENT.descriptor(),
            Descriptor::new(10, role("root", true)),
            Descriptor::new(11, role("pat", false)),
            Descriptor::new(
                100,
                DescriptorKind::Database(DatabaseDescriptor {
                    name: "app".into(),
                    grants: to_public(privilege::CONNECT),
                    owner: 10,
                    domicile_id: DOMICILE,
                    ..Default::default()
                }),
            ),
            Descriptor::new(
                101,
                DescriptorKind::Schema(SchemaDescriptor {
                    name: "public".into(),
                    grants: to_public(privilege::USAGE),
                    database_id: 100,
                    owner: 10,
                    temporary: None,
                    comment: None,
                }),
            ),
            Descriptor::new(102, DescriptorKind::Table(account)),
            Descriptor::new(103, DescriptorKind::Table(note)),
            Descriptor::new(
                104,
                DescriptorKind::Sequence(SequenceDescriptor {
                    name: "note_id_seq".into(),
                    database_id: 100,
                    schema_id: 101,
                    owner: 10,
                    start: 1,
                    increment: 1,
                    min: 1,
                    max: i64::MAX,
                    cache: 1,
                    domicile_id: DOMICILE,
                    ..Default::default()
                }),
            ),
            Descriptor::new(105, DescriptorKind::Table(hidden)),
        ],
    )
}

/// The enum type `mood` and the table `diary` that uses it, with these labels.
pub fn with_moods(labels: &[(&str, &str)]) -> [Descriptor; 2] {
    const MOOD: u32 = 16_400;
    let member =
        |(place, label): &(&str, &str)| EnumMember { place: (*place).into(), label: (*label).into() };
    let members: Vec<EnumMember> = labels.iter().map(member).collect();
    let columns = vec![column(1, "id", TypeId::INT4, true), column(2, "mood", TypeId(MOOD), false)];
    let mut diary = table("diary", columns, index(1, "diary_pkey", true, &[1]));
    diary.enums = vec![UsedEnum { type_id: MOOD, members: members.clone(), definition: None }];
    let mood = EnumDescriptor {
        name: "mood".into(),
        database_id: 100,
        schema_id: 101,
        owner: 10,
        members,
        ..Default::default()
    };
    [Descriptor::new(106, DescriptorKind::Table(diary)), Descriptor::new(MOOD, DescriptorKind::Enum(mood))]
}

pub struct Fixed {
    snapshot: Mutex<Arc<CatalogSnapshot>>,
    /// What the next refresh finds.
    newer: Mutex<Option<Arc<CatalogSnapshot>>>,
}

impl Fixed {
    /// Goes by a catalog that has these descriptors, too; gives the one before.
    pub fn change(&self, descriptors: impl IntoIterator<Item = Descriptor>) -> Arc<CatalogSnapshot> {
        let mut current = self.snapshot.lock();
        let mut next = (**current).clone();
        next.version += 1;
        descriptors.into_iter().for_each(|d| next.put(d));
        std::mem::replace(&mut *current, Arc::new(next))
    }
    /// Goes by an older catalog until it is refreshed.
    pub fn fall_behind(&self, older: Arc<CatalogSnapshot>) {
        let newer = std::mem::replace(&mut *self.snapshot.lock(), older);
        *self.newer.lock() = Some(newer);
    }
}

impl CatalogStore for Fixed {
    fn lease(&self) -> Option<&Arc<schema::Lease>> {
        None
    }
    fn current(&self) -> Option<Arc<CatalogSnapshot>> {
        Some(self.snapshot.lock().clone())
    }
    fn refresh(&self) -> BoxFuture<'_, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(async move {
            if let Some(newer) = self.newer.lock().take() {
                *self.snapshot.lock() = newer;
            }
            Ok(self.snapshot.lock().clone())
        })
    }
    fn at<'a>(
        &'a self,
        _: kv::Timestamp,
        _: &'a [tables::snapshot::Lack],
    ) -> BoxFuture<'a, SqlResult<Arc<CatalogSnapshot>>> {
        Box::pin(self.refresh())
    }
    fn execute_ddl<'a>(
        &'a self,
        _: &'a Transaction,
        _: &'a mut schema::SchemaTransaction,
        _: &'a DdlSession,
        _: &'a planner::parse::ddl::Ddl,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>> {
        Box::pin(async move { Err(SqlError::unsupported("this catalog is fixed")) })
    }
    fn hold_tables<'a>(
        &'a self,
        _: &'a Transaction,
        _: &'a mut schema::SchemaTransaction,
        _: &'a DdlSession,
        _: &'a [u32],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move { unreachable!("no table is altered") })
    }
    fn committed<'a>(
        &'a self,
        _: &'a schema::SchemaTransaction,
        _: &'a schema::Waiter,
    ) -> BoxFuture<'a, SqlResult<Option<SqlError>>> {
        Box::pin(async move { Ok(None) })
    }
    fn session_command<'a>(
        &'a self,
        _: &'a DdlSession,
        _: &'a planner::parse::ddl::Session,
    ) -> BoxFuture<'a, SqlResult<DdlOutcome>> {
        Box::pin(async move { Err(SqlError::unsupported("this catalog is fixed")) })
    }
}

/// Everything in these tests is for the compiled road.
struct NoRunner;

#[async_trait]
impl QueryRunner for NoRunner {
    async fn run(
        &self,
        _: &Arc<Plan>,
        _: &Rel,
        _: QueryContext,
        _: &Transaction,
    ) -> Result<RowStream, QueryError> {
        Err(QueryError::Unsupported("DataFusion".to_owned()))
    }
}

struct NoVirtuals;

#[async_trait]
impl VirtualCatalog for NoVirtuals {
    fn find(&self, _: datum::PostgresVersion, _: &str, _: &str) -> Option<VirtualTable> {
        None
    }
    async fn scan(
        &self,
        _: &str,
        _: &str,
        _: &planner::plan::Pinned,
        _: &Arc<SessionCatalog>,
    ) -> Result<Vec<Vec<Datum>>, QueryError> {
        Ok(Vec::new())
    }
    fn reg_in(&self, catalog: &SessionCatalog, _: u32, text: &str) -> Result<Option<u32>, DatumError> {
        Ok(catalog.snapshot.relation(catalog.database_id, 101, text).map(|e| e.id))
    }
    fn reg_out(&self, _: &SessionCatalog, _: u32, _: u32) -> Option<String> {
        None
    }
    fn function(&self, _: &SessionCatalog, name: &str, _: &[Datum]) -> Result<Datum, DatumError> {
        Err(DatumError::FeatureNotSupported(name.to_owned()))
    }
}
