//! `meridian migrate assess`: finds out what stands in the way, and changes nothing at the source.
//!
//! A list of supported features would go stale, so it tries the schema and the recorded queries in a scratch database, which has the
//! target's version and collation. One missing type can fail hundreds of statements. The report names that first cause, and only counts
//! the failures whose messages name its objects.

use super::checks::{self, TableOptions};
use super::dump::{Object, SchemaSource};
use super::error::{Error, Result};
use super::findings::{Findings, Severity};
use super::properties::Properties;
use super::roles::NewRoles;
use super::server::{MAINTENANCE_DATABASE, Migration, Server, Side, rejection};
use super::state::State;
use super::way_back;
use crate::client::{ServerError, literal};

/// The most frequent statements of `pg_stat_statements` that are tried.
const QUERIES_MAX: usize = 1_000;
const QUERY_CHARS_SHOWN_MAX: usize = 100;
/// The codes for an undefined schema, table, column, function and other object.
const UNDEFINED: [&str; 5] = ["3F000", "42P01", "42703", "42883", "42704"];
const REMEDY: &str =
    "Replace it at the source, or edit the output of `pg_dump --schema-only` and pass it with --schema.";

/// Prints blockers and warnings, and fails if there is a blocker.
pub async fn assess(migration: &Migration, schema: &SchemaSource, tables: &TableOptions) -> Result<()> {
    let mut source = migration.connect(Side::Source).await?;
    source.run("SET default_transaction_read_only = on").await?;
    let mut findings = checks::check_source(migration, &mut source, tables).await?;
    let has_way_back =
        way_back::check(&mut source, &tables.skipped, Severity::Warning, &mut findings).await?;
    let mut properties = Properties::read(&mut source).await?;
    properties.check(&mut findings);

    let mut cluster = match migration.lock_target_if_any().await? {
        Some(target) => target,
        None => migration.connect_to(Side::Target, MAINTENANCE_DATABASE).await?,
    };
    let (mut accepted, mut has_started) = (tables.accepted.clone(), false);
    let exists = cluster.database == migration.target.database();
    if exists {
        accepted = accepted.with_remembered(&mut cluster).await?;
        has_started = State::read(&mut cluster).await?.is_some();
        properties = properties.compare(&mut cluster, &accepted, &mut findings).await?;
    }
    if exists && !has_started {
        checks::check_empty(&mut cluster, &mut findings).await?;
    }
    if !has_started {
        checks::check_regions(migration, &mut cluster, &properties, tables, &mut findings).await?;
    }
    // The roles that `start` has created would count as strangers.
    let mut ignored = Findings::default();
    let roles =
        NewRoles::read(&mut source, &mut cluster, if has_started { &mut ignored } else { &mut findings })
            .await?;
    migration.output.progress("reading the schema", None);
    let objects = schema.read(&migration.source).await?;
    checks::check_schema(&objects, &mut findings);

    // The name is the same each time, so a run removes the database that an interrupted one has left.
    let name =
        format!("SELECT 'meridian_assess_' || left(md5({}), 16)", literal(migration.target.database()));
    let name = cluster.text(&name).await?;
    let drop_scratch = format!("DROP DATABASE IF EXISTS {name} WITH (FORCE)");
    cluster.run(&drop_scratch).await?;
    if !properties.create(&mut cluster, &name, &mut findings).await? {
        cluster.run(&properties.without_locale().statement(&name)).await?;
    }
    let tried = Box::pin(async {
        let mut scratch = migration.connect_to(Side::Target, &name).await?;
        checks::try_settings_and_jobs(migration, &mut source, &mut scratch, &roles, &mut findings).await?;
        scratch.take_warnings();
        let mut trial = Trial { source, scratch, new_roles: roles.names, causes: Vec::new(), findings };
        trial.try_schema(&objects).await?;
        trial.try_queries().await?;
        Ok::<_, Error>(trial.findings)
    })
    .await;
    let dropped = cluster.run(&drop_scratch).await;

    let verdict = tried?.report(&accepted, &*migration.output);
    migration.output.line(match has_way_back {
        true => "The way back will work for this schema.",
        false => "The way back will not work until you resolve the warnings about it.",
    });
    verdict?;
    if !exists {
        migration
            .output
            .line(&format!("`start` will run {}.", properties.statement(migration.target.database())));
    }
    migration.output.line(
        "Nothing blocks the move. Schema changes are not replicated, so avoid them from `start` on.\n\
         Meridian's default isolation level is SERIALIZABLE; `start` gives this database the source's.",
    );
    dropped.map(drop)
}

/// A failure that no earlier one explains.
struct Cause {
    object: String,
    error: ServerError,
    /// The names that are undefined because of it.
    missing: Vec<String>,
    dependents: usize,
}

impl Cause {
    fn explains(&self, error: &ServerError) -> bool {
        UNDEFINED.contains(&error.code.as_str())
            && self.missing.iter().any(|name| mentions(&error.message, name))
    }
}

struct Trial {
    source: Server,
    scratch: Server,
    /// `start` will create these roles. The trial does not, since they would outlast the scratch database.
    new_roles: Vec<String>,
    causes: Vec<Cause>,
    findings: Findings,
}

impl Trial {
    async fn try_schema(&mut self, objects: &[Object]) -> Result<()> {
        for (done, object) in objects.iter().enumerate() {
            self.scratch.output.progress("trying the schema", Some((done as u64, objects.len() as u64)));
            if let Some(error) = self.try_object(object).await? {
                self.record(object, error).await?;
            }
            checks::note_warnings(&mut self.scratch, object, &mut self.findings);
        }

        for Cause { object, error, dependents, .. } in &self.causes {
            let subject = match dependents {
                0 => object.clone(),
                _ => format!("{object} (dependent objects: {dependents})"),
            };
            // The dump's casts are right, so the usual hint for a missing function would mislead.
            let hint = error.hint.as_ref().filter(|_| error.code != "42883");
            let remedy = hint.map_or_else(|| REMEDY.to_owned(), |hint| format!("{hint} {REMEDY}"));
            self.findings.add(Severity::Blocker, &error.message, vec![subject], &remedy);
        }
        self.scratch.say(&format!("tried {} objects of the schema", objects.len()));
        Ok(())
    }

    async fn try_object(&mut self, object: &Object) -> Result<Option<ServerError>> {
        for sql in &object.statements {
            let Some(error) = rejection(self.scratch.run(sql).await)? else { continue };
            if !self.new_roles.iter().any(|role| error.message == format!("role \"{role}\" does not exist")) {
                return Ok(Some(error));
            }
        }
        Ok(None)
    }

    async fn record(&mut self, object: &Object, error: ServerError) -> Result<()> {
        let mut missing = vec![object.bare_name().to_owned()];
        if object.kind == "EXTENSION" {
            let members = format!(
                "SELECT regexp_replace(a.object_names[cardinality(a.object_names)], '.*[.]', '')
                FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid, pg_identify_object_as_address(classid, objid, objsubid) a
                WHERE deptype = 'e' AND a.type <> 'cast' AND extname = {}",
                literal(&object.name)
            );
            missing.extend(self.source.texts(&members).await?);
        }

        match self.causes.iter_mut().find(|cause| cause.explains(&error)) {
            Some(cause) => {
                cause.dependents += usize::from(!matches!(object.kind.as_str(), "ACL" | "COMMENT"));
                cause.missing.extend(missing);
            }
            None => self.causes.push(Cause { object: object.label(), error, missing, dependents: 0 }),
        }
        Ok(())
    }

    async fn try_queries(&mut self) -> Result<()> {
        let queries = self.recorded_queries().await?;
        let path = self.source.text("RESET search_path; SET lock_timeout = '1s'; SHOW search_path").await?;
        self.scratch.run(&format!("SELECT set_config('search_path', {}, false)", literal(&path))).await?;

        for (done, query) in queries.iter().enumerate() {
            self.scratch.output.progress("trying queries", Some((done as u64, queries.len() as u64)));
            let Some(error) = rejection(self.scratch.prepare(query).await)? else { continue };
            // Replacing constants with parameters makes some texts invalid for PostgreSQL too.
            if self.causes.iter().any(|cause| cause.explains(&error))
                || rejection(self.source.prepare(query).await)?.is_some()
            {
                continue;
            }
            let line = query.split_whitespace().collect::<Vec<_>>().join(" ");
            let shown = line.chars().take(QUERY_CHARS_SHOWN_MAX).collect();
            let problem = format!("a query fails: {}", error.message);
            self.findings.add(
                Severity::Acceptable("queries"),
                &problem,
                vec![shown],
                "Rewrite it, if the application sends it.",
            );
        }
        self.scratch.say(&format!("tried {} queries", queries.len()));
        Ok(())
    }

    /// Omits queries of the system catalogs, most of which come from tools like this one.
    async fn recorded_queries(&mut self) -> Result<Vec<String>> {
        let home =
            "SELECT extnamespace::regnamespace || '.' FROM pg_extension WHERE extname = 'pg_stat_statements'";
        let sql = format!(
            r"SELECT query FROM {}pg_stat_statements s JOIN pg_database d ON d.oid = s.dbid WHERE datname = current_database()
            AND query ~* '^(\s|\(|/\*.*\*/|--[^\n]*\n)*(select|insert|update|delete|merge|with|values|table)\M'
            AND query !~* '(from|join)\s+pg_|meridian_migrate' GROUP BY query ORDER BY sum(calls) DESC LIMIT {QUERIES_MAX}",
            self.source.text(home).await?
        );
        match self.source.texts(&sql).await {
            Err(error) if error.has_code(&["42P01", "42501", "55000"]) => {
                self.findings.add(
                    Severity::Warning,
                    "the application's queries were not tried",
                    vec!["no readable pg_stat_statements".to_owned()],
                    "Install that extension at the source, or run the application's tests against Meridian.",
                );
                Ok(Vec::new())
            }
            result => result,
        }
    }
}

/// Whether a message has this whole name after a quote or a schema. A table called `type` must not match the message's own words.
fn mentions(message: &str, name: &str) -> bool {
    !name.is_empty()
        && message.match_indices(name).any(|(at, _)| {
            let (before, after) = (&message[..at], &message[at + name.len()..]);
            (before.ends_with(['"', '.']) || before == "function ")
                && !after.starts_with(|c: char| c.is_alphanumeric() || c == '_')
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_mentions_only_whole_names() {
        assert!(mentions("type \"public.hstore[]\" does not exist", "hstore"));
        assert!(mentions("function akeys(text) does not exist", "akeys"));
        assert!(!mentions("relation \"public.film_actor\" does not exist", "film"));
        assert!(!mentions("relation \"public.film_actor\" does not exist", "actor"));
        assert!(!mentions("type \"box\" does not exist", "type"));
        assert!(!mentions("type \"box\" does not exist", ""));
    }
}
