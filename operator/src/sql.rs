//! Roles, databases and scripts of the spec, by SQL through a router. Everything is asked first and changed only if it differs.

use crate::error::{OperatorError, Problem};
use crate::names::Names;
use crate::script::transaction_statement;
use crate::secrets::{Login, ROLE};
use crds::{DatabaseSpec, LogicalDatabase, Script};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use sha2::{Digest, Sha256};
use std::net::IpAddr;
use std::time::Duration;
use tokio_postgres::{Client, Config, config::SslMode, error::SqlState};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The database that every cluster has.
pub const MAINTENANCE: &str = "postgres";
pub const SCRIPTS_DONE: &str = "select database, name, sha256 from meridian_catalog.scripts";
/// These outrank a database's defaults, which its owner can set. The owner's search path would let the operator, a superuser, call the
/// owner's functions and operators. A database is read-only by default while it is migrated in, and the operator still has to manage it.
const OPERATOR_SETTINGS: &str = "-c search_path=pg_catalog -c role=none -c default_transaction_read_only=off";
const CONNECT: Duration = Duration::from_secs(5);
/// The Service knows a router for some seconds after its node was lost: another try finds another one.
const CONNECT_TRIES: usize = 3;
/// A router that was lost while it worked for us is given up after about this time.
const SILENCE: Duration = Duration::from_secs(20);
/// For one script; a long one is better run by a Job.
const SCRIPT: Duration = Duration::from_secs(600);

/// Why SQL did not do what the spec says.
#[derive(Debug, thiserror::Error)]
pub enum SqlProblem {
    /// No router answers yet.
    #[error("{0}")]
    NotServing(String),
    /// The operator's Secret was made anew, and the database knows the password of before.
    #[error("the operator's own password is refused")]
    PasswordRefused,
    /// Something that passes by itself: another change goes on, or a connection has ended.
    #[error("{0}")]
    Busy(String),
    /// Somebody must do something.
    #[error("{message}")]
    Refused { reason: &'static str, message: String },
    #[error(transparent)]
    Operator(#[from] OperatorError),
}

/// A text to run once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Text {
    pub database: String,
    pub owner: String,
    /// ConfigMap and key.
    pub name: String,
    pub sql: String,
}

impl Text {
    fn sha256(&self) -> String {
        hex::encode(Sha256::digest(&self.sql))
    }

    /// `done`: the answer to [`SCRIPTS_DONE`].
    pub fn has_run(&self, done: &[tokio_postgres::Row]) -> bool {
        let hash = self.sha256();
        done.iter().any(|row| {
            row.get::<_, &str>(0) == self.database
                && row.get::<_, &str>(1) == self.name
                && row.get::<_, &str>(2) == hash
        })
    }
}

/// Reads the texts of all scripts, in the order in which they run.
///
/// # Errors
/// `Missing`: a ConfigMap or a key is not there.
pub async fn texts(
    client: &kube::Client,
    names: &Names,
    spec: &DatabaseSpec,
) -> Result<Vec<Text>, OperatorError> {
    let mut out = Vec::new();
    for script in spec.schema.iter().flatten() {
        let found = Api::<ConfigMap>::namespaced(client.clone(), &names.namespace)
            .get_opt(&script.config_map_name)
            .await?;
        out.extend(texts_of(spec, script, found)?);
    }
    Ok(out)
}

fn texts_of(
    spec: &DatabaseSpec,
    script: &Script,
    found: Option<ConfigMap>,
) -> Result<Vec<Text>, OperatorError> {
    let map = &script.config_map_name;
    let missing = |what: String| OperatorError::Missing { reason: "ScriptMissing", message: what };
    let found = found.ok_or_else(|| missing(format!("spec.schema: ConfigMap {map} does not exist")))?;
    let data = found.data.unwrap_or_default();
    let database = spec
        .databases
        .iter()
        .find(|d| script.database.as_ref().is_none_or(|name| d.name == *name))
        .ok_or_else(|| {
            missing(format!("spec.schema: {map} is for a database that the spec does not have"))
        })?;
    let text = |(key, sql): (&String, &String)| Text {
        database: database.name.clone(),
        owner: database.owner.clone(),
        name: format!("{map}/{key}"),
        sql: sql.clone(),
    };
    match &script.key {
        Some(key) => {
            let found = data.get_key_value(key);
            let found =
                found.ok_or_else(|| missing(format!("spec.schema: ConfigMap {map} has no key {key}")))?;
            Ok(vec![text(found)])
        }
        None => Ok(data.iter().map(text).collect()),
    }
}

/// An identifier.
pub fn quoted(identifier: &str) -> String {
    format!("\"{}\"", identifier.replace('"', "\"\""))
}
/// A text.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Whether the same statement may well work a moment later. Source: PostgreSQL 15, appendix A, classes of SQLSTATE.
pub fn passes(error: &tokio_postgres::Error) -> bool {
    error.code().is_none_or(is_fleeting)
}

/// As `passes`, for an error of which only the code is known.
pub fn is_fleeting(code: &SqlState) -> bool {
    const CLASSES: [&str; 5] = ["08", "40", "53", "55", "57"];
    // Who cancels a job does not want it again at once.
    *code != SqlState::QUERY_CANCELED && CLASSES.iter().any(|class| code.code().starts_with(class))
}

/// Whether a statement has met a conflict or lost its connection, which says nothing about the statement.
pub fn is_interruption(error: &tokio_postgres::Error) -> bool {
    error.code().is_none_or(|code| ["08", "40", "57"].contains(&&code.code()[..2]))
}

/// Whether a log-in was refused although its password is right: NOLOGIN, no CONNECT privilege, or a limit of connections.
fn is_shut_out(error: &tokio_postgres::Error) -> bool {
    let codes = [
        SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
        SqlState::INSUFFICIENT_PRIVILEGE,
        SqlState::TOO_MANY_CONNECTIONS,
    ];
    error.code().is_some_and(|code| codes.contains(code))
}

/// What went wrong, as a person should read it.
pub fn explain(error: &tokio_postgres::Error) -> String {
    match error.as_db_error() {
        Some(e) => {
            let hint = e.hint().or(e.detail()).map(|h| format!(" ({h})")).unwrap_or_default();
            format!("{} {}{hint}", e.code().code(), e.message())
        }
        None => {
            let mut text = error.to_string();
            let mut cause = std::error::Error::source(error);
            while let Some(c) = cause {
                text = format!("{text}: {c}");
                cause = c.source();
            }
            text
        }
    }
}

/// The routers that a connection may use.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    /// The routers behind the shared Service. A script needs them, because it may insert rows.
    Shared,
    /// The routers of other regions too, if the shared Service does not answer.
    AnyRegion,
}

/// The routers of a database.
pub struct Server<'a> {
    names: &'a Names,
    tls: MakeRustlsConnect,
    /// Of the operator's own role.
    password: &'a str,
}

impl<'a> Server<'a> {
    pub fn new(names: &'a Names, tls: &proto::TlsFiles, password: &'a str) -> Server<'a> {
        Server { names, tls: MakeRustlsConnect::new(tls.sql_client()), password }
    }

    /// As the operator, to the database that every cluster has.
    ///
    /// # Errors
    /// `NotServing`, `PasswordRefused`.
    pub async fn admin(&self) -> Result<Client, SqlProblem> {
        self.connect_as_operator(MAINTENANCE).await.map_err(|e| match e.code() {
            Some(code) if *code == SqlState::INVALID_PASSWORD => SqlProblem::PasswordRefused,
            _ => SqlProblem::NotServing(explain(&e)),
        })
    }
    pub async fn connect_as_operator(&self, database: &str) -> Result<Client, tokio_postgres::Error> {
        self.connect(ROLE, self.password, database, Route::AnyRegion).await
    }

    /// Tests a password by logging in. No access rule interferes, because the operator shows the admin certificate.
    ///
    /// # Errors
    /// `NotServing`.
    pub async fn has_password(&self, role: &str, password: &str) -> Result<bool, SqlProblem> {
        match self.connect(role, password, MAINTENANCE, Route::AnyRegion).await {
            Ok(_) => Ok(true),
            Err(e) if is_shut_out(&e) => Ok(true),
            Err(e) if e.code() == Some(&SqlState::INVALID_PASSWORD) => Ok(false),
            Err(e) => Err(SqlProblem::NotServing(explain(&e))),
        }
    }

    /// The address of the operator's own Service, which exists once the shared one selects a single region.
    async fn any_router(&self) -> Option<IpAddr> {
        let host = self.names.host_of(&self.names.operator_service());
        Some(tokio::net::lookup_host((host, crate::ports::CLIENT)).await.ok()?.next()?.ip())
    }

    async fn connect(
        &self,
        role: &str,
        password: &str,
        database: &str,
        route: Route,
    ) -> Result<Client, tokio_postgres::Error> {
        let mut config = Config::new();
        config
            .host(self.names.host())
            .port(crate::ports::CLIENT)
            .user(role)
            .password(password)
            .dbname(database)
            .application_name("meridian-operator")
            .ssl_mode(SslMode::Require)
            .connect_timeout(CONNECT)
            .tcp_user_timeout(SILENCE)
            .keepalives_idle(SILENCE / 2)
            .keepalives_interval(SILENCE / 4)
            .keepalives_retries(2);
        if role == ROLE {
            config.options(OPERATOR_SETTINGS);
        }

        let mut tries = 1;
        let (client, connection) = loop {
            let mut config = config.clone();
            // The certificate is still verified against the shared Service's name, the only one that a ready-made one must have.
            if tries > 1
                && route == Route::AnyRegion
                && let Some(address) = self.any_router().await
            {
                config.hostaddr(address);
            }
            match config.connect(self.tls.clone()).await {
                Err(e) if e.code().is_none() && tries < CONNECT_TRIES => tries += 1,
                other => break other?,
            }
        };
        tokio::spawn(async move {
            // The client sees the same error at its next call.
            drop(connection.await);
        });
        Ok(client)
    }
}

/// Makes roles with their passwords, and databases with their owners.
///
/// # Errors
/// `NotServing` while no router answers; `Refused`: what the database said.
pub async fn make_databases(
    server: &Server<'_>,
    admin: &Client,
    spec: &DatabaseSpec,
    logins: &[Login],
) -> Result<(), SqlProblem> {
    let refused = |what: String| {
        move |e: tokio_postgres::Error| {
            let message = format!("{what}: {}", explain(&e));
            match is_interruption(&e) {
                true => SqlProblem::Busy(message),
                false => SqlProblem::Refused { reason: "SqlRefused", message },
            }
        }
    };
    for login in logins {
        if !server.has_password(&login.role, &login.password).await? {
            let what = || format!("role {}", login.role);
            let found = admin.query_opt("select 1 from pg_roles where rolname = $1", &[&login.role]).await;
            // An administrator who has said NOLOGIN means it.
            let (verb, attribute) =
                if found.map_err(refused(what()))?.is_some() { ("alter", "") } else { ("create", "login") };
            // Other sessions can see the statement, so it holds only the verifier.
            let verifier = postgres_protocol::password::scram_sha_256(login.password.as_bytes());
            let sql =
                format!("{verb} role {} {attribute} password {}", quoted(&login.role), literal(&verifier));
            admin.batch_execute(&sql).await.map_err(refused(what()))?;
            tracing::info!(role = login.role, verb, "role");
        }
    }
    let sql = "select d.datname, r.rolname from pg_database d join pg_roles r on r.oid = d.datdba";
    let there = admin.query(sql, &[]).await.map_err(refused("databases".to_owned()))?;
    for database in &spec.databases {
        let (name, owner) = (quoted(&database.name), quoted(&database.owner));
        let found = there.iter().find(|row| row.get::<_, &str>(0) == database.name);
        let sql = match found.map(|row| row.get::<_, &str>(1) == database.owner) {
            Some(true) => continue,
            Some(false) => format!("alter database {name} owner to {owner}"),
            None => format!("create database {name} owner {owner}{}", creation_options(database)),
        };
        admin.batch_execute(&sql).await.map_err(refused(format!("database {}", database.name)))?;
        tracing::info!(sql, "database");
    }

    // The statement changes nothing if the database has the version already.
    for database in &spec.databases {
        let Some(version) = database.postgres_version else { continue };
        let sql = format!("alter database {} postgres_version {version}", quoted(&database.name));
        admin.batch_execute(&sql).await.map_err(refused(format!("database {}", database.name)))?;
    }
    Ok(())
}

/// The version and the collation of a new database. A migration needs those of its source.
fn creation_options(database: &LogicalDatabase) -> String {
    let mut options = String::new();
    options.extend(database.postgres_version.map(|version| format!(" postgres_version {version}")));
    if let Some(source) = &database.migrate_from {
        options.extend(source.locale.as_ref().map(|name| format!(" locale {}", literal(name))));
        options.extend(
            source
                .icu_locale
                .as_ref()
                .map(|name| format!(" locale_provider icu icu_locale {}", literal(name))),
        );
    }
    options
}

/// Runs each text that has not run yet, as the owner, in one transaction with the record that it did. They build on one another: the
/// first that fails is the last, and the answer says why.
///
/// # Errors
/// `NotServing`, `Busy`: to be tried again soon.
pub async fn run_scripts(
    server: &Server<'_>,
    admin: &Client,
    logins: &[Login],
    texts: &[Text],
) -> Result<Option<Problem>, SqlProblem> {
    if texts.is_empty() {
        return Ok(None);
    }

    let done = admin.query(SCRIPTS_DONE, &[]).await.map_err(|e| SqlProblem::NotServing(explain(&e)))?;
    for text in texts {
        if text.has_run(&done) {
            continue;
        }
        let hash = text.sha256();
        let failed = |e: String| {
            let message = format!("script {}: {e}; nothing of it was kept", text.name);
            Ok(Some(Problem { reason: "ScriptFailed", message }))
        };
        if let Some(statement) = transaction_statement(&text.sql) {
            return failed(format!("it has `{statement}`, and each script is one transaction: remove that"));
        }

        let Some(login) = logins.iter().find(|l| l.role == text.owner) else { continue };
        let owner = match server.connect(&login.role, &login.password, &text.database, Route::Shared).await {
            Err(e) if is_shut_out(&e) => return failed(explain(&e)),
            other => other.map_err(|e| SqlProblem::NotServing(explain(&e)))?,
        };

        let (database, name) = (quoted(&text.database), literal(&text.name));
        let record = format!("alter database {database} record script {name} hash '{hash}'");
        let whole = format!("begin;\n{}\n;{record};\ncommit", text.sql);
        match tokio::time::timeout(SCRIPT, owner.batch_execute(&whole)).await {
            Ok(Ok(())) => tracing::info!(name = text.name, hash, "script"),
            Ok(Err(e))
                if [SqlState::T_R_SERIALIZATION_FAILURE, SqlState::T_R_DEADLOCK_DETECTED]
                    .iter()
                    .any(|code| e.code() == Some(code)) =>
            {
                return Err(SqlProblem::Busy(explain(&e)));
            }
            Ok(Err(e)) => return failed(explain(&e)),
            Err(_) => return failed(format!("it took more than {} s", SCRIPT.as_secs())),
        }
    }
    Ok(None)
}
