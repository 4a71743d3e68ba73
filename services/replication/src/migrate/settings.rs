//! Moves the settings with which a session of the source begins: the server's configuration, and those of the database and the roles.
//!
//! The cluster has other databases, so all are stored for the target database alone. The set is open, and the target decides which it
//! takes. Values may be secrets, and are not printed.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::server::{Migration, Server, Side};
use crate::client::{Connection, Row, identifier, literal};
use planner::parse::calls::split_idents;
use std::collections::BTreeMap;
use std::fmt;

/// Meridian's defaults of these differ from PostgreSQL's, so they are moved even if nobody has set them.
const OTHER_DEFAULTS: [&str; 3] = ["default_transaction_isolation", "timezone", "default_text_search_config"];
/// The categories of `pg_settings` that decide answers. The others tune or observe the server.
const DECISIVE_CATEGORIES: [&str; 3] =
    ["Client Connection Defaults", "Version and Platform Compatibility", "Customized Options"];
/// The beginnings of the names in those categories that decide none.
const TUNING_PREFIXES: [&str; 10] = [
    "auto_explain.",
    "default_tablespace",
    "default_toast_compression",
    "dynamic_library_path",
    "extension_control_path",
    "meridian.",
    "pg_prewarm.",
    "pg_stat_statements.",
    "temp_tablespaces",
    "vacuum_",
];
/// The preloaded libraries that Meridian has built in, or that change no answer.
const KNOWN_LIBRARIES: [&str; 8] = [
    "auto_explain",
    "pg_cron",
    "pg_prewarm",
    "pg_stat_statements",
    "pg_trgm",
    "pgaudit",
    "plpgsql",
    "vector",
];
/// The only setting of pg_cron that Meridian has. `cron` deals with the time zone, and the others concern the launcher.
const CRON_SWITCH: &str = "cron.launch_active_jobs";

/// Role, name and value of the stored settings, and whether they are this database's. Later rows take precedence.
const STORED: &str =
    "SELECT pg_get_userbyid(nullif(setrole, 0)), lower(split_part(s, '=', 1)), substr(s, strpos(s, '=') + 1),
        setdatabase <> 0
    FROM pg_db_role_setting, unnest(setconfig) s
    WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database())) ORDER BY 4";

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    role: Option<String>,
    /// In lower case.
    name: String,
}

impl Key {
    fn of(row: &Row) -> Result<Key> {
        Ok(Key { role: row.get(0).map(str::to_owned), name: row.text(1)?.to_owned() })
    }

    /// Whether another step of the migration owns the setting.
    fn is_reserved(&self) -> bool {
        let is_fence = self.role.is_none() && self.name == "default_transaction_read_only";
        is_fence || (self.name.starts_with("cron.") && self.name != CRON_SWITCH)
    }

    fn statement(&self, database: &str, value: &str) -> String {
        let mut values = if self.name == "search_path" { split_idents(value) } else { Vec::new() };
        if values.is_empty() {
            values.push(value.to_owned());
        }
        let values: Vec<String> = values.iter().map(|value| literal(value)).collect();
        let role =
            self.role.as_ref().map(|role| format!("ROLE {} IN ", identifier(role))).unwrap_or_default();
        let parts: Vec<String> = self.name.split('.').map(identifier).collect();
        format!(
            "ALTER {role}DATABASE {} SET {} = {}",
            identifier(database),
            parts.join("."),
            values.join(", ")
        )
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.role {
            Some(role) => write!(f, "{} of {role}", self.name),
            None => write!(f, "{}", self.name),
        }
    }
}

/// The settings of the source.
pub(super) struct Settings {
    values: BTreeMap<Key, String>,
    /// The category of each parameter that the source or one of its libraries defines.
    categories: BTreeMap<String, String>,
}

impl Settings {
    pub async fn read(
        migration: &Migration,
        source: &mut Server,
        findings: &mut Findings,
    ) -> Result<Settings> {
        let mut in_files = read_files(source, findings).await?;
        let mut settings = Settings { values: BTreeMap::new(), categories: BTreeMap::new() };
        for row in read_defaults(migration).await? {
            let name = row.text(0)?.to_lowercase();
            let in_file = in_files.remove(&name);
            settings.categories.insert(name.clone(), row.text(1)?.to_owned());
            if name == "shared_preload_libraries" {
                check_libraries(row.text(4)?, findings);
            }
            if !name.contains('.') && !matches!(row.text(2)?, "user" | "superuser") {
                continue;
            }

            let value = match row.text(3)? {
                "configuration file" | "command line" | "environment variable" => {
                    row.get(4).map(str::to_owned)
                }
                "default" | "override" => None,
                // A setting of this session's role or client hides the server's.
                _ => in_file,
            };
            let default = row.get(5).filter(|_| OTHER_DEFAULTS.contains(&name.as_str()));
            if let Some(value) = value.or_else(|| default.map(str::to_owned)) {
                settings.values.insert(Key { role: None, name }, value);
            }
        }

        // `pg_settings` omits the application's own settings.
        let custom = in_files.into_iter().filter(|(name, _)| name.contains('.'));
        settings.values.extend(custom.map(|(name, value)| (Key { role: None, name }, value)));
        settings.values.extend(read_stored(source).await?);
        settings.values.retain(|key, _| !key.is_reserved());
        Ok(settings)
    }

    fn is_decisive(&self, name: &str) -> bool {
        let is_decisive =
            |category: &String| DECISIVE_CATEGORIES.iter().any(|start| category.starts_with(start));
        self.categories.get(name).is_none_or(is_decisive)
            && !TUNING_PREFIXES.iter().any(|start| name.starts_with(start))
    }

    /// Stores the settings that the target takes, and names the others. The target must be in a transaction block, and have the roles.
    pub async fn store(&self, target: &mut Server, findings: &mut Findings) -> Result<()> {
        let known = target.texts("SELECT lower(name) FROM pg_settings").await?;
        for (key, value) in &self.values {
            // Meridian would take any name with a dot, without an effect, and show the value to all roles.
            let is_foreign = self.categories.contains_key(&key.name)
                && key.name.contains('.')
                && key.name != CRON_SWITCH
                && !known.contains(&key.name);
            if !is_foreign && target.run_or_reject(&key.statement(&target.database, value)).await?.is_none() {
                continue;
            }
            let remedy = "Check that the application does not rely on them.";
            if self.is_decisive(&key.name) {
                let problem = "Meridian does not have these settings, or refuses their values";
                findings.add_difference("settings", problem, &key.to_string(), value, remedy);
            } else {
                let problem = "settings that only tune or observe PostgreSQL are not moved";
                findings.add(Severity::Warning, problem, vec![key.to_string()], remedy);
            }
        }
        Ok(())
    }
}

/// Names the settings that differ between the two databases, such as one that has changed since `start`.
pub(super) async fn compare(
    migration: &Migration,
    source: &mut Server,
    target: &mut Server,
    findings: &mut Findings,
) -> Result<()> {
    let settings = Settings::read(migration, source, findings).await?;
    let present = read_stored(target).await?;
    let own = target.run(STORED).await?;

    // The servers spell one value differently, such as 30000 and 30s. So the target spells the source's too.
    target.run("BEGIN").await?;
    settings.store(target, findings).await?;
    let wanted = read_stored(target).await?;
    target.run("ROLLBACK").await?;

    let mut differing: Vec<Key> =
        wanted.keys().filter(|key| wanted.get(*key) != present.get(*key)).cloned().collect();
    for row in own.iter().filter(|row| row.is_true(3)) {
        differing.extend(Some(Key::of(row)?).filter(|key| !settings.values.contains_key(key)));
    }
    differing.retain(|key| !key.is_reserved() && settings.is_decisive(&key.name));
    for key in &differing {
        report_changed(key, [settings.values.get(key), present.get(key)], findings);
    }
    Ok(())
}

/// An acceptance lasts while the setting keeps these values at the source and the target.
fn report_changed(key: &Key, values: [Option<&String>; 2], findings: &mut Findings) {
    findings.add_difference(
        "changed-settings",
        "these settings differ between the two databases",
        &key.to_string(),
        &format!("{values:?}"),
        "Make them equal with ALTER DATABASE or ALTER ROLE ... IN DATABASE, after SET default_transaction_read_only = off.",
    );
}

/// The settings that a database of `out` gives its sessions, without Meridian's own and those of roles other than `roles`.
async fn read_portable(server: &mut Server, roles: &[String]) -> Result<BTreeMap<Key, String>> {
    let mut values = BTreeMap::new();
    for row in server.run("SELECT NULL, lower(name), reset_val FROM pg_settings").await? {
        let key = Key::of(&row)?;
        if OTHER_DEFAULTS.contains(&key.name.as_str()) {
            values.insert(key, row.text(2)?.to_owned());
        }
    }
    values.extend(read_stored(server).await?);
    values.retain(|key, _| {
        !key.is_reserved()
            && !["meridian.", "cron."].iter().any(|start| key.name.starts_with(start))
            && key.role.as_ref().is_none_or(|role| roles.contains(role))
    });
    Ok(values)
}

/// Stores the target's settings at the source, which must be in a transaction block.
pub(super) async fn copy_out(
    target: &mut Server,
    source: &mut Server,
    findings: &mut Findings,
) -> Result<()> {
    let roles = source.texts("SELECT rolname FROM pg_roles").await?;
    let present = read_portable(source, &roles).await?;
    for (key, value) in read_portable(target, &roles).await? {
        let sql = key.statement(&source.database, &value);
        if source.run_or_reject(&sql).await?.is_some() {
            let (problem, remedy) =
                ("PostgreSQL refuses these settings", "Check that the application does not rely on them.");
            let state = format!("{:?}", [present.get(&key), Some(&value)]);
            findings.add_difference("changed-settings", problem, &key.to_string(), &state, remedy);
        }
    }
    Ok(())
}

/// Like `compare`, for a source that `out` has filled. Its server's configuration was never the application's.
pub(super) async fn compare_out(
    source: &mut Server,
    target: &mut Server,
    findings: &mut Findings,
) -> Result<()> {
    let at_target = target.texts("SELECT rolname FROM pg_roles").await?;
    let mut roles = source.texts("SELECT rolname FROM pg_roles").await?;
    roles.retain(|role| at_target.contains(role));
    let (one, other) = (read_portable(source, &roles).await?, read_portable(target, &roles).await?);

    for key in one.keys().chain(other.keys()).filter(|key| one.get(*key) != other.get(*key)) {
        report_changed(key, [one.get(key), other.get(key)], findings);
    }
    Ok(())
}

async fn read_stored(server: &mut Server) -> Result<BTreeMap<Key, String>> {
    server.run(STORED).await?.iter().map(|row| Ok((Key::of(row)?, row.text(2)?.to_owned()))).collect()
}

/// Reads `pg_settings` in a session that has set nothing. The query has no operator that the search path could replace.
async fn read_defaults(migration: &Migration) -> Result<Vec<Row>> {
    let sql = "SELECT name, category, context, source, setting, boot_val FROM pg_catalog.pg_settings";
    let failed = |error| Side::Source.failed(error);
    let mut connection = Connection::connect(&migration.source).await.map_err(failed)?;
    let rows = connection.simple(sql).await.map_err(failed)?;
    connection.close().await;
    Ok(rows)
}

/// Returns the values in the server's configuration files, by their names in lower case.
async fn read_files(source: &mut Server, findings: &mut Findings) -> Result<BTreeMap<String, String>> {
    let sql = "SELECT lower(name), setting FROM pg_file_settings WHERE error IS NULL ORDER BY seqno";
    let (rows, sees_files) = match source.run(sql).await {
        Err(error) if error.has_code(&["42501"]) => (Vec::new(), false),
        result => (result?, true),
    };
    if !sees_files || !source.is_true("SELECT pg_has_role('pg_read_all_settings', 'USAGE')").await? {
        findings.add(
            Severity::Acceptable("unread-settings"),
            "the role of --from cannot read all of the server's configuration, so settings and cron jobs may stay behind",
            vec!["pg_file_settings".to_owned()],
            "Connect as a superuser, or store the application's own settings with ALTER DATABASE.",
        );
    }
    rows.iter().map(|row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned()))).collect()
}

/// A preloaded library can restrict sessions without any extension or setting, as `passwordcheck` does.
fn check_libraries(list: &str, findings: &mut Findings) {
    let names = list.split(',').filter_map(|path| path.trim().trim_matches('"').rsplit('/').next());
    let unknown = names
        .map(|name| name.trim_end_matches(".so"))
        .filter(|name| !name.is_empty() && !KNOWN_LIBRARIES.contains(name));
    findings.add(
        Severity::Acceptable("libraries"),
        "Meridian does not have these libraries of shared_preload_libraries",
        unknown.map(str::to_owned).collect(),
        "Check that neither the application nor its security relies on them.",
    );
}
