//! Finds out whether the source could follow the target after a cut-over. It changes nothing.

use super::error::Result;
use super::findings::{Findings, Severity};
use super::inventory::{self, RELATIONS, REPLICA_TRIGGERS};
use super::server::{Server, rejection};
use super::stream::Export;
use std::collections::BTreeMap;

/// The rules that keep rows from some regions. A residency policy counts, since it may protect columns.
const BORDERS: &str = "SELECT 'PLACEMENT RESTRICTED' FROM meridian_catalog.databases WHERE name = current_database() AND placement = 'restricted'
    UNION ALL SELECT 'super region ' || super_region_name FROM meridian_catalog.super_regions WHERE database_name = current_database()
    UNION ALL SELECT 'the policy of ' || schema_name || '.' || table_name FROM meridian_catalog.tables
        WHERE database = current_database() AND residency <> ''";
/// The settings that leave no room for a subscription. PostgreSQL 18 has a setting of its own for origins.
const EXHAUSTED_SETTINGS: &str = "SELECT name || ' = ' || setting FROM pg_settings
    WHERE name IN ('max_logical_replication_workers', 'max_worker_processes', 'max_active_replication_origins') AND setting = '0'";
const UNPRIVILEGED_ROLE: &str = "SELECT rolname FROM pg_roles WHERE rolname = current_user AND NOT rolsuper
    AND NOT coalesce(pg_has_role(to_regrole('pg_create_subscription')::oid, 'USAGE'), false)";

/// Adds the obstacles with this severity, and returns whether there are none.
pub(super) async fn check(
    source: &mut Server,
    skipped: &[String],
    severity: Severity,
    findings: &mut Findings,
) -> Result<bool> {
    let triggered = inventory::names(source, REPLICA_TRIGGERS).await?;
    let obstacles = [
        (
            "on the way back, PostgreSQL cannot find a row to update or delete, because it has no key and these columns have no equality",
            columns_without_equality(source, skipped).await?,
            "Add a primary key, unless rows are only inserted.",
        ),
        (
            "on the way back, ALWAYS and REPLICA triggers would fire a second time",
            triggered.iter().map(ToString::to_string).filter(|name| !skipped.contains(name)).collect(),
            "Make them ordinary with ALTER TABLE ... ENABLE TRIGGER.",
        ),
        (
            "on the way back, the source cannot run a subscription",
            source.texts(EXHAUSTED_SETTINGS).await?,
            "Raise the setting, and restart the source.",
        ),
        (
            "on the way back, the role of --from may be unable to create a subscription",
            source.texts(UNPRIVILEGED_ROLE).await?,
            "Connect as a superuser, or from PostgreSQL 16 on as a member of pg_create_subscription.",
        ),
    ];

    let is_clear = obstacles.iter().all(|(_, subjects, _)| subjects.is_empty());
    for (problem, subjects, remedy) in obstacles {
        findings.add(severity, problem, subjects, remedy);
    }
    Ok(is_clear)
}

/// The command cannot know where PostgreSQL stores its rows, so every border needs the user's consent.
pub(super) async fn check_borders(
    target: &mut Server,
    export: Export,
    findings: &mut Findings,
) -> Result<()> {
    if export == Export::Forbidden {
        findings.add(
            Severity::Blocker,
            "a border confines the database's rows, and PostgreSQL would store those of all regions",
            target.texts(BORDERS).await?,
            "If its server may store them all, pass --may-export.",
        );
    }
    Ok(())
}

/// Without a key, PostgreSQL compares whole rows by each type's default operator class. `DISTINCT` looks up the same one, also through
/// domains, arrays and composite types.
async fn columns_without_equality(source: &mut Server, skipped: &[String]) -> Result<Vec<String>> {
    let sql = format!(
        "SELECT name, attname, format_type(atttypid, NULL) FROM pg_attribute JOIN (
            SELECT c.oid, n.nspname || '.' || c.relname FROM {RELATIONS} AND c.relkind = 'r'
            AND c.oid NOT IN (SELECT indrelid FROM pg_index WHERE indisprimary AND indimmediate OR indisreplident)
        ) keyless (oid, name) ON attrelid = oid WHERE attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY 1, attnum"
    );
    let (mut lacks_equality, mut columns) = (BTreeMap::new(), Vec::new());
    for row in source.run(&sql).await? {
        let (table, kind) = (row.text(0)?.to_owned(), row.text(2)?);
        if !lacks_equality.contains_key(kind) {
            let error = rejection(source.prepare(&format!("SELECT DISTINCT NULL::{kind}")).await)?;
            lacks_equality.insert(kind.to_owned(), error.is_some_and(|error| error.code == "42883"));
        }
        if lacks_equality.get(kind) == Some(&true) && !skipped.contains(&table) {
            columns.push(format!("{table}.{}", row.text(1)?));
        }
    }
    Ok(columns)
}
