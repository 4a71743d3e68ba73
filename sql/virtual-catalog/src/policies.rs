//! Policy modules, and the tables that use them.

use super::cluster::micros;
use super::definition::{Rows, row, texts};
use super::{audience, names};
use catalog::{PolicyKind, TableDescriptor, WatchedWrites};
use datum::Datum;
use datum::functions::string_any::quote_ident;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::policy::{self, Purpose, Use};
use tables::query::QueryError;

pub fn policy_modules(rows: &mut Rows<'_>, catalog: &SessionCatalog) {
    let snapshot = &catalog.snapshot;
    for (id, module) in snapshot.policy_modules() {
        let d = &module.descriptor;
        let kind = match d.policy_kind() {
            Some(PolicyKind::ShardKey) => "shard key",
            Some(PolicyKind::Residency) => "residency",
            None => "unknown",
        };
        let is_user = |t: &TableDescriptor| policy::all_uses(t).any(|u| u.module == id);
        let users = snapshot.tables(d.database_id).filter(|(_, t)| is_user(t));
        let settings = d.settings.iter().map(|s| format!("{}={}", s.name, s.value));
        let sha256: String = d.sha256.iter().map(|byte| format!("{byte:02x}")).collect();
        row!(rows, {
            database: snapshot.database_by_id(d.database_id).map(|d| &d.name), name: &d.name, kind: kind,
            owner: names::role_name(snapshot, d.owner), bytes: i64::from(d.code_bytes), sha256: sha256,
            settings: audience::sees_settings(catalog, d).then(|| texts(settings)),
            used_by: texts(users.map(|(_, t)| t.name.clone())), comment: d.comment.as_ref(),
        });
    }
}

/// Names in the settings of policies that nothing has.
pub async fn policy_warnings(rows: &mut Rows<'_>, catalog: &Arc<SessionCatalog>) -> Result<(), QueryError> {
    let catalog = catalog.clone();
    // Modules compute.
    let look = move || {
        let snapshot = &catalog.snapshot;
        let told = |(id, module): (u32, &Arc<policy::PolicyModule>)| {
            // One that does not load protects nothing either.
            let warnings = policy::warnings(snapshot, id, module).unwrap_or_else(|e| vec![e.0.message]);
            let d = &module.descriptor;
            (snapshot.database_by_id(d.database_id).map(|d| d.name.clone()), d.name.clone(), warnings)
        };
        let seen =
            snapshot.policy_modules().filter(|(_, m)| audience::sees_settings(&catalog, &m.descriptor));
        seen.map(told).collect::<Vec<_>>()
    };
    let lost = |e| QueryError::Internal(format!("asking policy modules: {e}"));
    for (database, policy, warnings) in tokio::task::spawn_blocking(look).await.map_err(lost)? {
        for warning in warnings {
            row!(rows, { database: database.as_ref(), policy: &policy, warning: warning });
        }
    }
    Ok(())
}

/// Tables with a policy in MODE MONITOR, and what it would have done with the rows that were written since it is there.
pub fn watched_policies(rows: &mut Rows<'_>, catalog: &SessionCatalog, counted: &[(u32, WatchedWrites)]) {
    let snapshot = &catalog.snapshot;
    let bigint = |v: u64| i64::try_from(v).unwrap_or(i64::MAX);
    for (database_id, database) in snapshot.databases() {
        for (id, table) in snapshot.tables(database_id).filter(|(_, t)| t.watched_residency.is_some()) {
            let is_of_it = |(of, writes): &&(u32, WatchedWrites)| {
                *of == id && table.watched_residency.as_ref() == Some(&writes.sql)
            };
            let found = counted.iter().find(is_of_it).map(|(_, writes)| writes);
            let writes = found.cloned().unwrap_or_default();
            row!(rows, {
                database: &database.name, schema_name: snapshot.schema_name(table.schema_id).unwrap_or_default(),
                table_name: &table.name, policy: watched(catalog, table),
                since: found.map(|w| Datum::Timestamptz(micros(w.since))), stays: bigint(writes.stays),
                moves: bigint(writes.moves), refused: bigint(writes.refused), failed: bigint(writes.failed),
                skipped: bigint(writes.skipped),
            });
        }
    }
}

/// RESIDENCY or SHARD BY of CREATE TABLE, with a space in front; empty: the table has none.
pub fn clause(catalog: &SessionCatalog, table: &TableDescriptor, purpose: Purpose) -> String {
    let (words, used, border) = match purpose {
        Purpose::Region => ("RESIDENCY", policy::residency(table), border_clause(table)),
        Purpose::ShardKey => {
            ("SHARD BY", policy::uses(table).map(|(_, used)| used).find(|used| used.purpose == purpose), "")
        }
    };
    let call = used.and_then(|used| call(catalog, &used));
    call.map_or(String::new(), |call| format!(" {words} {call}{border}"))
}

fn border_clause(table: &TableDescriptor) -> &'static str {
    if table.is_residency_within_super_region { " WITHIN SUPER REGION" } else { "" }
}

/// The residency policy in force and the one that is watched, as `"module"("column", ...)`: with all quotes, so that it can be compared.
pub fn residency(catalog: &SessionCatalog, table: &TableDescriptor) -> (Option<String>, Option<String>) {
    let text = |used: Option<Use>| call_with(catalog, &used?, quoted);
    (text(policy::residency(table)).map(|call| call + border_clause(table)), text(policy::watched(table)))
}

/// The SHARD BY that is in force, written as by `residency`.
pub fn shard_by(catalog: &SessionCatalog, table: &TableDescriptor) -> Option<String> {
    call_with(catalog, &policy::shard_key(table)?, quoted)
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The policy that a table watches without following it, as SET RESIDENCY names it.
pub fn watched(catalog: &SessionCatalog, table: &TableDescriptor) -> Option<String> {
    call(catalog, &policy::watched(table)?)
}

fn call(catalog: &SessionCatalog, used: &Use) -> Option<String> {
    call_with(catalog, used, quote_ident)
}
fn call_with(catalog: &SessionCatalog, used: &Use, quote: impl Fn(&str) -> String) -> Option<String> {
    let module = catalog.snapshot.policy_module(used.module)?;
    let columns: Vec<String> = used.columns.iter().map(|c| quote(c)).collect();
    Some(format!("{}({})", quote(&module.descriptor.name), columns.join(", ")))
}
