//! From a fresh connection to a session: TLS, start-up parameters, authentication, role and database.

use crate::access::{self, Client, Login, Policies, Refusal, Request, can_become_superuser};
use crate::admission::{Limit, Limits, Slot};
use crate::server::{Endpoints, Proxied, Registration, Services};
use crate::session::LogIn;
use crate::session::config::identity;
use crate::session::config::ineffective::{self, Scope};
use crate::session::config::settings::{BackendType, Settings};
use crate::session::config::stored_settings::StoredSettings;
use crate::wire::startup::{self, Opening, Startup};
use crate::wire::{Socket, Wire, backend, scram};
use catalog::access::hba::Method;
use catalog::descriptor::privilege;
use catalog::rights::{Need, Object};
use catalog::{DatabaseDescriptor, RoleDescriptor};
use datum::datetime::civil::UNIX_EPOCH_MICROS;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use tables::error::{Severity, SqlError, SqlResult, SqlState};
use tables::snapshot::CatalogSnapshot;

pub use crate::wire::scram::make_verifier;

/// Brings a connection to a session; `None` when it has ended (a cancel request, a refusal, a client that went).
pub async fn open(
    services: &Arc<Services>,
    stream: Socket,
    proxied: Option<Proxied>,
) -> Option<(Wire, Registration, LogIn, Slot)> {
    let options = &services.options;
    let endpoints = proxied.map(|client| client.endpoints).or_else(|| stream.tcp().and_then(Endpoints::of));
    let tls = options.tls.as_ref().map(|tls| tls.sql_server());
    let config = tls.as_ref().map(|tls| {
        move || if wants_certificates(services) { tls.asking.clone() } else { tls.anonymous.clone() }
    });

    let (mut wire, mut startup) = match startup::open(stream, config.as_ref().map(|config| config as _)).await
    {
        Ok((mut wire, Opening::Cancel { pid, secret })) => {
            services.cancel(pid, &secret).await;
            // In order: a client over TLS takes a bare end for a failed cancel.
            wire.shutdown().await;
            return None;
        }
        Ok((wire, Opening::Session(startup))) => (wire, startup),
        Ok((wire, Opening::Malformed(error))) => {
            startup::refuse(wire, &SqlError::protocol(error.to_string()).with_severity(Severity::Fatal))
                .await;
            return None;
        }
        Err(e) => {
            tracing::debug!(error = %e, "connection ended before its start-up packet");
            return None;
        }
    };

    let offer = scram::Offer::new(tls.as_ref().map(|tls| &*tls.certificate).filter(|_| startup.tls));
    // Only now, because a proxied client cannot bind its proof to a certificate.
    startup.tls |= proxied.is_some_and(|client| client.is_encrypted);
    let client = endpoints.map(|ends| ends.client.to_string());
    let (role, database) = (startup.parameters.get("user"), startup.parameters.get("database"));
    // A client within this process has no address.
    let address = endpoints.map_or(Ipv4Addr::LOCALHOST.into(), |ends| ends.client.ip().to_canonical());
    match log_in(services, &mut wire, &startup, address, &offer).await {
        Ok((log_in, login, slot)) => {
            if options.log_connections {
                let (method, identity) = (login.method.name(), login.identity());
                tracing::info!(
                    client,
                    role,
                    database,
                    tls = startup.tls,
                    method,
                    identity,
                    "a client has logged in"
                );
            }
            wire.keep_alive(log_in.settings.derived().keepalive);

            let registration = services.register(log_in.user_id, startup.minor, endpoints, Some(login));
            for (name, value) in log_in.settings.reported() {
                backend::parameter_status(&mut wire.out, name, &value);
            }
            let handle = &registration.handle;
            startup::backend_key(&mut wire.out, handle.pid, handle.secret());
            Some((wire, registration, log_in, slot))
        }
        Err(Refusal::Sql(error)) => {
            tracing::warn!(
                client,
                role,
                database,
                why = error.0.message,
                hint = error.0.hint,
                "a log-in was refused"
            );
            if error.code() == SqlState::TOO_MANY_CONNECTIONS {
                services.metrics.connections_refused.inc();
            }
            services.metrics.errors.with_label_values(&[error.code().label()]).inc();
            startup::refuse(wire, &error.with_severity(Severity::Fatal)).await;
            None
        }
        Err(Refusal::Gone) => None,
    }
}

/// Whether a client's certificate could matter. Without a lease the router does not know the newest rules yet, and asks to be safe.
fn wants_certificates(services: &Services) -> bool {
    services.options.superuser_certificate_required
        || services.catalog.current().is_none_or(|snapshot| Policies::has_rules(&snapshot))
}

async fn log_in(
    services: &Arc<Services>,
    wire: &mut Wire,
    startup: &Startup,
    address: IpAddr,
    offer: &scram::Offer,
) -> Result<(LogIn, Login, Slot), Refusal> {
    let options = &services.options;
    if options.tls_required && !startup.tls {
        let error = SqlError::new(
            SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
            "no encryption: this server requires TLS",
        );
        return Err(error.with_hint("Connect with sslmode=require.").into());
    }

    let parameter = |name: &str| startup.parameters.get(name).filter(|v| !v.is_empty());
    let user = parameter("user").ok_or_else(|| {
        SqlError::new(
            SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
            "no PostgreSQL user name specified in startup packet",
        )
    })?;
    let database = parameter("database").unwrap_or(user);
    let chain = wire.client_chain();
    let admin_certificate =
        chain.as_ref().zip(options.tls.as_ref()).and_then(|(chain, tls)| chain.verify_admin(tls));
    let client = Client {
        role: user.clone(),
        database: database.clone(),
        address,
        is_encrypted: startup.tls,
        chain,
        admin_certificate,
    };

    let known = services.catalog.for_login(user).await?;
    let secret = password_secret(services, user, known.role(user).map(|(_, role)| role.as_ref()));
    let login =
        Box::pin(access::authenticate(wire, &services.policies, &known, client, (offer, secret))).await?;

    let mut snapshot = services.catalog.for_login(user).await?;
    if snapshot.database(database).is_none_or(|(_, own)| own.restoring_job_id != 0) {
        // It may have been made or opened a moment ago, elsewhere.
        snapshot = services.catalog.refresh_or_last().await?;
    }
    let (user_id, role) = confirm(services, &login, &known, &snapshot)?;
    let backend_type = backend_type(services, startup)?;
    if options.superuser_certificate_required
        && login.client.admin_certificate.is_none()
        && can_become_superuser(&snapshot, user_id)
    {
        return Err(lacks_admin_certificate(user).into());
    }

    let (database_id, descriptor) = snapshot.database(database).ok_or_else(|| {
        SqlError::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{database}\" does not exist"))
    })?;
    if descriptor.restoring_job_id != 0 {
        return Err(schema::being_restored(descriptor).into());
    }
    // An admin certificate is the way back in if every database refuses connections.
    if login.client.admin_certificate.is_none() {
        check_allows_connections(descriptor)?;
    }
    let within = snapshot.within(database_id);
    if within.may(user_id, Need::All(Object::database(descriptor), privilege::CONNECT)).is_err() {
        return Err(SqlError::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied for database \"{database}\""),
        )
        .with_detail("User does not have CONNECT privilege.")
        .into());
    }
    let slot = services.admission.admit(&Limits {
        role: Limit { id: user_id, name: user, sessions_max: role.connection_limit },
        database: Limit {
            id: database_id,
            name: database,
            sessions_max: descriptor.connection_limit.unwrap_or(-1),
        },
        is_superuser: snapshot.may(user_id, Need::Superuser).is_ok(),
    })?;

    let mut settings = settings(startup, user)?;
    if backend_type == BackendType::Sender && snapshot.may(user_id, Need::Replication).is_err() {
        let text = "must be superuser or replication role to start walsender";
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text).into());
    }
    settings.backend_type = backend_type;
    if let Some(locale) = &descriptor.locale {
        settings.set_initial("lc_collate", locale.lc_collate.clone().unwrap_or_default());
        settings.set_initial("lc_ctype", locale.ctype().unwrap_or_default().to_owned());
    }
    settings.set_initial("max_connections", options.connections_max.to_string());
    let stored = StoredSettings::new(&within, &role, database_id, descriptor);
    stored.choose_role(&mut settings, &within, user_id);
    identity::log_in(&mut settings, &within, user_id)?;
    stored.apply(&mut settings);
    settings.begin_isolation(&role, descriptor);
    settings.follow_version(descriptor.postgres_version());
    // Only now: `log_in` takes what it finds for the client's wish.
    if let (Some(ms), None) = (options.slow_statement_ms, settings.initial("log_min_duration_statement")) {
        settings.set_startup("log_min_duration_statement", &ms.to_string())?;
    }
    settings.take_changed();
    if let Some(cache) = services.catalog.cache() {
        snapshot = cache.provide(&[tables::snapshot::Lack::Outline(database_id)]).await?;
    }
    let (user, database) = (Arc::from(user.as_str()), Arc::from(database.as_str()));
    Ok((LogIn { user_id, user, database_id, database, settings, snapshot }, login, slot))
}

/// # Errors
/// 55000: the database has ALLOW_CONNECTIONS false.
pub(crate) fn check_allows_connections(database: &DatabaseDescriptor) -> SqlResult<()> {
    if !database.refuses_connections {
        return Ok(());
    }
    let text = format!("database \"{}\" is not currently accepting connections", database.name);
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_hint("Its owner can run ALTER DATABASE ... ALLOW_CONNECTIONS true from another database."))
}

/// Returns the role of a client that has given its proofs under the catalog `known`. A client can hold its proofs back for a minute, and
/// has no session yet that an administrator could end, so the decision must still stand under `newest`.
fn confirm(
    services: &Services,
    login: &Login,
    known: &CatalogSnapshot,
    newest: &CatalogSnapshot,
) -> SqlResult<(u32, Arc<RoleDescriptor>)> {
    let name = &login.client.role;
    let refusal = |why: &str| {
        SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, format!("role \"{name}\" {why}"))
    };
    let (id, role) = newest.role(name).ok_or_else(|| refusal("does not exist"))?;
    if !role.login {
        return Err(refusal("is not permitted to log in"));
    }

    let has_same_password = |(old_id, old): (u32, &Arc<RoleDescriptor>)| {
        (old_id, &old.scram_verifier, old.valid_until_micros)
            == (id, &role.scram_verifier, role.valid_until_micros)
    };
    if login.method == Method::Scram && !known.role(name).is_some_and(has_same_password) {
        return Err(access::wrong_password(name));
    }
    if known.version != newest.version && login.client.admin_certificate.is_none() {
        let policy = services.policies.of(newest)?;
        Request { policy: &policy, snapshot: newest, client: &login.client }.check_repeatable(login)?;
    }
    Ok((id, role.clone()))
}

/// The secret against which a password is checked. An expired password counts as none, so the answer does not tell that it was right.
fn password_secret(services: &Services, name: &str, role: Option<&RoleDescriptor>) -> scram::Secret {
    let now_micros = (services.db.clock().now().wall_ns / 1_000) as i64 + UNIX_EPOCH_MICROS;
    let role = role.filter(|role| role.valid_until_micros.is_none_or(|until| now_micros <= until));
    let verifier = role.map(|role| role.scram_verifier.as_str()).filter(|verifier| !verifier.is_empty());
    scram::Secret::of(name, verifier, &services.options.salt_seed)
}

/// Reads the start-up parameter `replication`.
fn backend_type(services: &Services, startup: &Startup) -> SqlResult<BackendType> {
    match startup.parameters.get("replication").map(String::as_str) {
        Some("database") if services.options.replication.is_some() => Ok(BackendType::Sender),
        Some(value) if crate::session::config::parameter::parse_bool(value) != Some(false) => {
            Err(SqlError::unsupported(format!("connections with replication={value} are not supported"))
                .with_hint("Use replication=database for logical replication, and BACKUP for backups."))
        }
        _ => Ok(BackendType::Client),
    }
}

fn lacks_admin_certificate(user: &str) -> SqlError {
    let message =
        format!("role \"{user}\" can act as a superuser and must show an admin certificate of this cluster");
    SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message)
        .with_hint("Connect with sslcert=DIR/node.crt and sslkey=DIR/node.key.")
}

/// The session's settings from the start-up packet: parameters by name, and `options` as psql's PGOPTIONS.
fn settings(startup: &Startup, user: &str) -> SqlResult<Settings> {
    let mut settings = Settings::new();
    settings.set_initial("session_authorization", user.to_owned());
    let mut set = |name: &str, value: &str| {
        ineffective::refuse(name, value, Scope::Other)?;
        settings.set_startup(name, value)
    };

    for (name, value) in &startup.parameters {
        match name.as_str() {
            "user" | "database" | "replication" => {}
            "options" => {
                for (name, value) in options(value)? {
                    set(&name, &value)?;
                }
            }
            _ => set(name, value)?,
        }
    }
    Ok(settings)
}

/// `-c name=value`, `--name=value`; a backslash keeps a space in the value.
fn options(text: &str) -> SqlResult<Vec<(String, String)>> {
    let mut words: Vec<String> = Vec::new();
    let mut word = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => word.extend(chars.next()),
            c if c.is_whitespace() => {
                if !word.is_empty() {
                    words.push(std::mem::take(&mut word));
                }
            }
            c => word.push(c),
        }
    }
    if !word.is_empty() {
        words.push(word);
    }
    let bad = |w: &str| {
        SqlError::new(
            SqlState::SYNTAX_ERROR,
            format!("invalid command-line argument for server process: {w}"),
        )
    };
    let mut out = Vec::new();
    let mut words = words.into_iter();
    while let Some(w) = words.next() {
        let setting = match w.strip_prefix("--") {
            Some(rest) => rest.to_owned(),
            None => match w.strip_prefix("-c") {
                Some("") => words.next().ok_or_else(|| bad(&w))?,
                Some(rest) => rest.to_owned(),
                None => return Err(bad(&w)),
            },
        };
        let (name, value) = setting.split_once('=').ok_or_else(|| bad(&setting))?;
        out.push((name.replace('-', "_"), value.to_owned()));
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_as_a_command_line() {
        let o = options("-c statement_timeout=5s --search-path=a\\ b -cjit=on").unwrap();
        let o: Vec<_> = o.iter().map(|(n, v)| (n.as_str(), v.as_str())).collect();
        assert_eq!(o, [("statement_timeout", "5s"), ("search_path", "a b"), ("jit", "on")]);
        assert!(options("-x").is_err());
    }
}
