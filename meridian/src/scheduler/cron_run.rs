//! One run of a job of `pg_cron`: its command in a session of the job's role, and its row in `cron.job_run_details`.

use super::session::{Hooks, Session};
use catalog::TableDescriptor;
use catalog::descriptor::privilege::CONNECT;
use catalog::pg_cron::{JOB, JOB_RUN_DETAILS, SCHEMA};
use catalog::rights::{Need, Object};
use futures::TryStreamExt;
use router::driver::Purpose;
use router::server::Services;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::residency::may_confine;
use tables::snapshot::{CatalogSnapshot, Lack};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage};

const BEGIN_RUN: &str = "INSERT INTO cron.job_run_details (jobid, database, username, command, status, start_time) \
    VALUES ($1, $2, $3, $4, 'running', now()) RETURNING runid";
const NOTE_PID: &str = "UPDATE cron.job_run_details SET job_pid = $2 WHERE runid = $1";
const END_RUN: &str =
    "UPDATE cron.job_run_details SET status = $2, return_message = $3, end_time = now() WHERE runid = $1";

/// An active row of `cron.job`.
#[derive(Clone)]
pub struct CronJob {
    pub id: u64,
    pub schedule: String,
    pub command: String,
    pub database: String,
    pub username: String,
}

/// The extension's tables in one database.
pub struct CronTables {
    database_id: u32,
    /// The owner of `cron.job` can write any row of it, so no job runs as a role that this one cannot become.
    pub owner: u32,
    details: Arc<TableDescriptor>,
}

impl CronTables {
    pub async fn find(services: &Services, database_id: u32) -> SqlResult<CronTables> {
        let missing = || SqlError::new(SqlState::UNDEFINED_TABLE, "a table of pg_cron has been dropped");
        let outline = provide(services, &[Lack::Outline(database_id)]).await?;
        let (schema, _) = outline.schema(database_id, SCHEMA).ok_or_else(missing)?;

        let lacks = [JOB, JOB_RUN_DETAILS].map(|name| Lack::Relation {
            database: database_id,
            schema,
            name: name.into(),
        });
        let catalog = provide(services, &lacks).await?;
        let table = |name: &str| {
            let found = catalog.relation(database_id, schema, name).and_then(|entry| catalog.table(entry.id));
            found.map(|table| table.descriptor).ok_or_else(missing)
        };
        let (owner, details) = (table(JOB)?.owner, table(JOB_RUN_DETAILS)?);

        // The defaults and checks of one owner would run with the privileges of the other.
        if details.owner != owner {
            let text = "cron.job and cron.job_run_details have different owners";
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text));
        }
        Ok(CronTables { database_id, owner, details })
    }

    /// Opens a session of their owner.
    pub async fn open(&self, services: &Arc<Services>) -> SqlResult<Session> {
        let hooks = Hooks::new(Purpose::CronLauncher, None);
        let stream = hooks.connect(services, self.owner, self.database_id);
        // Any role with the privilege TRIGGER can add a trigger, but only the owner can enable it for replicas.
        let settings = [("search_path", "pg_catalog, pg_temp"), ("session_replication_role", "replica")];
        Session::open(hooks, stream, &settings).await
    }
}

async fn provide(services: &Services, parts: &[Lack]) -> SqlResult<Arc<CatalogSnapshot>> {
    let cache =
        services.catalog.cache().ok_or_else(|| SqlError::internal("this router has no stored catalog"))?;
    cache.provide(parts).await
}

/// Where and as whom a command runs.
struct Target {
    role_id: u32,
    database_id: u32,
    /// Whether `cron.job_run_details` may store a message that quotes the target's rows.
    keeps_messages: bool,
}

impl Target {
    async fn of(services: &Services, tables: &CronTables, job: &CronJob) -> SqlResult<Target> {
        let (name, username) = (&job.database, &job.username);
        let refuse = |text: String| SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text);
        let no_database = || refuse(format!("database \"{name}\" does not exist"));
        let database_id = services.catalog.refresh().await?.database(name).ok_or_else(no_database)?.0;
        let catalog = provide(services, &[Lack::Outline(database_id)]).await?;

        let database = catalog
            .database_by_id(database_id)
            .filter(|own| own.restoring_job_id == 0)
            .ok_or_else(no_database)?;
        let (role_id, role) =
            catalog.role(username).ok_or_else(|| refuse(format!("role \"{username}\" does not exist")))?;
        if !role.login {
            return Err(refuse(format!("role \"{username}\" is not permitted to log in")));
        }
        if catalog.within(database_id).may(role_id, Need::All(Object::database(database), CONNECT)).is_err() {
            return Err(refuse(format!("permission denied for database \"{name}\"")));
        }
        if catalog.may(tables.owner, Need::Become(role_id)).is_err() {
            return Err(refuse(format!("the owner of cron.job cannot act as role \"{username}\"")));
        }

        let stays_here = database_id == tables.database_id
            && tables.details.primary.domiciles().into_iter().all(|domicile| {
                let reach = database.reach(domicile);
                reach.is_confined() && reach.allows(&services.options.region)
            });
        let keeps_messages = stays_here || !may_confine(&catalog, database_id);
        Ok(Target { role_id, database_id, keeps_messages })
    }
}

/// # Errors
/// The run could not be recorded. A failure of the command is recorded, and is no error.
pub async fn run(services: &Arc<Services>, database_id: u32, job: &CronJob) -> SqlResult<()> {
    let tables = CronTables::find(services, database_id).await?;
    let mut records = tables.open(services).await?;
    let job_id = job.id.to_string();
    let begun = records.query(BEGIN_RUN, &[&job_id, &job.database, &job.username, &job.command]).await?;
    let run_id = begun.rows.first().and_then(|row| row.get(0)).unwrap_or_default();

    let outcome = match Target::of(services, &tables, job).await {
        Ok(target) => execute(services, &target, &job.command, (&mut records, run_id)).await,
        Err(error) => Err(error.0.message.clone()),
    };
    let (status, message) = match outcome {
        Ok(1) => ("succeeded", "1 row".to_owned()),
        Ok(rows) => ("succeeded", format!("{rows} rows")),
        Err(message) => ("failed", format!("ERROR:  {message}")),
    };
    records.query(END_RUN, &[run_id, status, &message]).await.map(drop)
}

/// Returns the number of rows of the last statement, or the message to record.
async fn execute(
    services: &Arc<Services>,
    target: &Target,
    command: &str,
    (records, run_id): (&mut Session, &str),
) -> Result<u64, String> {
    let hooks = Hooks::new(Purpose::CronJob, None);
    let explain = |error: tokio_postgres::Error| match error.as_db_error() {
        Some(error) if target.keeps_messages => error.message().to_owned(),
        _ => hooks
            .take_error()
            .map_or_else(|| "the job's session has ended".to_owned(), |error| error.0.message.clone()),
    };

    let mut config = Config::new();
    config.user("owner").application_name("pg_cron");
    let stream = hooks.connect(services, target.role_id, target.database_id);
    let (client, connection) = config.connect_raw(stream, NoTls).await.map_err(explain)?;

    // The connection is not a task of its own, so that it closes when the run is dropped. It ends when the client is dropped.
    let work = async move {
        let pid: i32 = client.query_one("SELECT pg_catalog.pg_backend_pid()", &[]).await?.get(0);
        records.query(NOTE_PID, &[run_id, &pid.to_string()]).await.ok();
        count_rows(&client, command).await
    };
    tokio::join!(work, connection).0.map_err(explain)
}

/// Discards the result rows as they arrive.
async fn count_rows(client: &Client, command: &str) -> Result<u64, tokio_postgres::Error> {
    let stream = client.simple_query_raw(command).await?;
    let mut messages = std::pin::pin!(stream);
    let mut rows = 0;
    while let Some(message) = messages.try_next().await? {
        if let SimpleQueryMessage::CommandComplete(count) = message {
            rows = count;
        }
    }
    Ok(rows)
}
