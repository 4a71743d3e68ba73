//! Finds obstacles in the settings and catalogs of both servers. It changes nothing.

use super::cron;
use super::dump::Object;
use super::error::Result;
use super::findings::{Accepted, Findings, Severity};
use super::inventory::{self, GENERATED_IDENTITY, GENERATED_IDENTITY_PROBLEM, Inventory, RELATIONS};
use super::properties::Properties;
use super::roles::NewRoles;
use super::server::{Migration, Server};
use super::settings::Settings;
use crate::client::{Connection, literal};

/// The user's decisions about tables that cannot be replicated as they are, about where their rows may go, and about blockers.
pub struct TableOptions {
    /// Tables and sequences whose contents stay behind, as `schema.name`.
    pub skipped: Vec<String>,
    /// Allows REPLICA IDENTITY FULL for tables without a replica identity.
    pub replica_identity_full: bool,
    /// Allows a target without regions in a cluster that has several.
    pub any_region: bool,
    pub accepted: Accepted,
}

enum Subjects {
    Query(&'static str),
    /// A condition on `pg_class c`.
    Relations(&'static str),
}

struct Check {
    problem: &'static str,
    subjects: Subjects,
    remedy: &'static str,
}

impl Check {
    async fn run(&self, source: &mut Server, severity: Severity, findings: &mut Findings) -> Result<()> {
        let sql = match self.subjects {
            Subjects::Query(sql) => sql.to_owned(),
            Subjects::Relations(condition) => {
                format!("SELECT n.nspname || '.' || c.relname FROM {RELATIONS} AND {condition} ORDER BY 1")
            }
        };
        findings.add(severity, self.problem, source.texts(&sql).await?, self.remedy);
        Ok(())
    }
}

const BLOCKERS: &[Check] = &[
    Check {
        problem: "the source does not log enough for logical replication",
        subjects: Subjects::Query("SELECT 'wal_level = ' || setting FROM pg_settings WHERE name = 'wal_level' AND setting <> 'logical'"),
        remedy: "Set wal_level = logical, and restart the source.",
    },
    Check {
        problem: "the source is a standby, or older than PostgreSQL 13",
        subjects: Subjects::Query("SELECT version() WHERE pg_is_in_recovery() OR current_setting('server_version_num')::int < 130000"),
        remedy: "Name the primary server with --from, and upgrade it if necessary.",
    },
    Check {
        problem: "the source has fewer than two free replication slots or senders",
        subjects: Subjects::Query(
            "SELECT name || ' = ' || setting FROM pg_settings JOIN (
                SELECT 'max_replication_slots', count(*) FROM pg_replication_slots
                UNION ALL SELECT 'max_wal_senders', count(*) FROM pg_stat_replication) u (name, used) USING (name)
            WHERE setting::int < used + 2",
        ),
        remedy: "Raise the setting and restart the source, or drop unused slots.",
    },
    Check {
        problem: "the role of --from does not own the database",
        subjects: Subjects::Query("SELECT datname FROM pg_database WHERE datname = current_database() AND NOT pg_has_role(datdba, 'USAGE')"),
        remedy: "Connect as a superuser, or grant the owner's role to this one.",
    },
    Check {
        problem: "the role of --from does not own all tables, or row-level security hides rows from it",
        subjects: Subjects::Relations("c.relkind IN ('r', 'p') AND (NOT pg_has_role(c.relowner, 'USAGE') OR row_security_active(c.oid))"),
        remedy: "Connect as a superuser, or give this role the owners' roles and BYPASSRLS.",
    },
    Check {
        problem: "Citus stores the rows of these tables in shards, whose changes would not be replicated",
        subjects: Subjects::Relations(
            "c.oid IN (SELECT tgrelid FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid WHERE proname = 'citus_truncate_trigger')",
        ),
        remedy: "Run undistribute_table for each, or stop the application and move a dump.",
    },
];

/// The blockers that `--accept` accepts, with their names.
const LOSSES: &[(&str, Check)] = &[
    ("large-objects", Check {
        problem: "large objects are not moved",
        subjects: Subjects::Query("SELECT 'pg_largeobject' FROM pg_largeobject_metadata LIMIT 1"),
        remedy: "Store their contents in bytea columns.",
    }),
    ("extension-tables", Check {
        problem: "tables that belong to an extension are not moved",
        subjects: Subjects::Query(
            "SELECT c.oid::regclass::text FROM pg_class c JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = c.oid
            JOIN pg_extension e ON e.oid = refobjid WHERE deptype = 'e' AND relkind IN ('r', 'p') AND extname <> 'pg_cron' ORDER BY 1",
        ),
        remedy: "If the application needs their rows, run ALTER EXTENSION ... DROP TABLE, which makes them ordinary tables.",
    }),
    ("materialized-views", Check {
        problem: "materialized views are refreshed instead of copied, so they lose their present contents",
        subjects: Subjects::Relations("c.relkind = 'm' AND c.relispopulated"),
        remedy: "Turn those whose old contents matter into tables.",
    }),
    ("publications", Check {
        problem: "publications and logical slots are not moved, so their consumers get no more changes after the cut-over",
        subjects: Subjects::Query(
            "SELECT name FROM (
                SELECT pubname FROM pg_publication UNION SELECT slot_name FROM pg_replication_slots
                WHERE database = current_database() AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_'
            ) p (name) WHERE name !~ '^meridian_migrate' ORDER BY 1",
        ),
        remedy: "Create them at the target. A publication FOR ALL TABLES also sends the tables of the schema meridian_migrate, which its subscribers then need.",
    }),
    ("subscriptions", Check {
        problem: "subscriptions are not moved",
        subjects: Subjects::Query(
            "SELECT subname FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
            WHERE datname = current_database() AND subname <> 'meridian_migrate' ORDER BY 1",
        ),
        remedy: "Disable them before the cut-over, and create them at the target afterwards.",
    }),
    ("parameter-privileges", Check {
        problem: "privileges on settings are not moved",
        subjects: Subjects::Query(
            "SELECT pg_describe_object(classid, objid, 0) || ' of ' || pg_get_userbyid(refobjid) FROM pg_shdepend
            WHERE classid = to_regclass('pg_parameter_acl') ORDER BY 1",
        ),
        remedy: "Store the values that these roles need with ALTER ROLE ... SET.",
    }),
    ("catalog-privileges", Check {
        problem: "PUBLIC has lost privileges on these built-in objects, which cannot be revoked at the target",
        subjects: Subjects::Query(
            "SELECT name FROM (
                SELECT 'pg_proc'::regclass, oid, oid::regprocedure::text, proacl, acldefault('f', proowner) FROM pg_proc
                WHERE pronamespace = 'pg_catalog'::regnamespace AND proacl IS NOT NULL
                UNION ALL SELECT 'pg_class'::regclass, oid, relname::text, relacl, NULL FROM pg_class
                WHERE relnamespace = 'pg_catalog'::regnamespace AND relacl IS NOT NULL
            ) o (class, id, name, acl, standard) LEFT JOIN pg_init_privs ON (classoid, objoid, objsubid) = (class, id, 0)
            WHERE EXISTS (SELECT privilege_type FROM aclexplode(coalesce(initprivs, standard)) WHERE grantee = 0
                EXCEPT SELECT privilege_type FROM aclexplode(acl) WHERE grantee = 0) ORDER BY 1",
        ),
        remedy: "Check that every role may use them. Before `start`, also remove their statements from a dump for --schema.",
    }),
    ("libc-collation", Check {
        problem: "Meridian sorts these locales by ICU's rules, which order punctuation and some letters differently than libc",
        subjects: Subjects::Query(
            "SELECT locale FROM (
                SELECT datcollate::text FROM pg_database d
                WHERE datname = current_database() AND coalesce(to_jsonb(d) ->> 'datlocprovider', 'c') = 'c'
                UNION SELECT collcollate::text FROM pg_collation WHERE collprovider = 'c' AND oid IN (SELECT attcollation FROM pg_attribute)
            ) l (locale) WHERE locale !~ '^(C|POSIX|C[.].*)$'",
        ),
        remedy: "Test the queries that depend on the order of text.",
    }),
];

const WARNINGS: &[Check] = &[
    Check {
        problem: "a stalled migration would fill the source's disk",
        subjects: Subjects::Query("SELECT name || ' = -1' FROM pg_settings WHERE name = 'max_slot_wal_keep_size' AND setting = '-1'"),
        remedy: "Set it below the free space, and above the WAL that the source writes during the copy.",
    },
    Check {
        problem: "an ascending primary key sends all inserts to one range",
        subjects: Subjects::Relations(
            "c.oid IN (SELECT indrelid FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[0]
                LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
                WHERE indisprimary AND (attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE 'nextval(%'
                    OR atttypid IN ('timestamp'::regtype, 'timestamptz'::regtype)))",
        ),
        remedy: "If one cell cannot take a table's inserts, append USING HASH to its PRIMARY KEY in a dump for --schema.",
    },
];

pub(super) async fn check_source(
    migration: &Migration,
    source: &mut Server,
    options: &TableOptions,
) -> Result<Findings> {
    let mut findings = Findings::default();
    let blockers = BLOCKERS.iter().map(|check| (Severity::Blocker, check));
    let warnings = WARNINGS.iter().map(|check| (Severity::Warning, check));
    let checks: Vec<(Severity, &Check)> = blockers.chain(warnings).collect();
    for (severity, check) in checks {
        check.run(source, severity, &mut findings).await?;
    }
    check_losses(source, &mut findings).await?;

    // Hosted services grant replication in ways of their own, so only an attempt can tell.
    match Connection::connect(&migration.source.clone().for_replication()).await {
        Ok(connection) => connection.close().await,
        Err(error) => {
            let remedy = "Give the role REPLICATION, and connect without a pooler.";
            findings.add(
                Severity::Blocker,
                "the source refuses a replication connection",
                vec![error.to_string()],
                remedy,
            );
        }
    }
    check_tables(source, options, &mut findings).await?;
    Ok(findings)
}

/// Names the parts of the source that stay behind.
pub(super) async fn check_losses(source: &mut Server, findings: &mut Findings) -> Result<()> {
    for (name, check) in LOSSES {
        check.run(source, Severity::Acceptable(name), findings).await?;
    }
    Ok(())
}

pub(super) fn check_schema(objects: &[Object], findings: &mut Findings) {
    findings.add(
        Severity::Acceptable("replica-triggers"),
        "ALWAYS and REPLICA triggers would also fire for the rows that arrive at the target",
        objects.iter().filter(|object| object.fires_for_replicas).map(Object::label).collect(),
        "Remove their ENABLE statements from a dump for --schema, and run those after the cut-over.",
    );
}

/// Checks the existing target of a migration that has not started.
pub(super) async fn check_empty(target: &mut Server, findings: &mut Findings) -> Result<()> {
    let present = inventory::names(target, "c.relkind IN ('r', 'p')").await?;
    findings.add(
        Severity::Blocker,
        "the target already has tables",
        present.iter().map(ToString::to_string).collect(),
        "Name a new or empty database with --to.",
    );
    Ok(())
}

/// Checks that the user has chosen the regions of the target, which need not exist. `cluster` is any session of Meridian.
pub(super) async fn check_regions(
    migration: &Migration,
    cluster: &mut Server,
    properties: &Properties,
    options: &TableOptions,
    findings: &mut Findings,
) -> Result<()> {
    let name = migration.target.database();
    let sql = format!(
        "SELECT DISTINCT region FROM meridian_catalog.cells WHERE state <> 'decommissioned'
        AND NOT EXISTS (SELECT FROM meridian_catalog.regions WHERE database = {}) ORDER BY region",
        literal(name)
    );
    let regions = cluster.texts(&sql).await?;
    if regions.len() > 1 && !options.any_region {
        let statement = match cluster.database == name {
            true => "ALTER DATABASE ... SET PRIMARY REGION and".to_owned(),
            false => format!("{} PRIMARY REGION ...", properties.statement(name)),
        };
        findings.add(
            Severity::Blocker,
            "the target has no regions, so its rows would be stored in any region of the cluster",
            regions,
            &format!("Run {statement} PLACEMENT RESTRICTED first, or put its regions into a super region instead of that placement. Or pass --any-region."),
        );
    }
    Ok(())
}

/// Tries the settings and cron jobs in a database of Meridian. They need the new roles, so it all happens in one aborted transaction.
pub(super) async fn try_settings_and_jobs(
    migration: &Migration,
    source: &mut Server,
    database: &mut Server,
    roles: &NewRoles,
    findings: &mut Findings,
) -> Result<Settings> {
    let settings = Settings::read(migration, source, findings).await?;
    database.run("BEGIN").await?;
    roles.create(database).await?;
    settings.store(database, findings).await?;
    Box::pin(cron::check(migration, source, database, findings)).await?;
    database.run("ROLLBACK").await?;
    Ok(settings)
}

/// Names the warnings that Meridian has given while it created an object, since each says that something will work differently.
pub(super) fn note_warnings(database: &mut Server, object: &Object, findings: &mut Findings) {
    for warning in database.take_warnings() {
        let remedy = "Check that the application does not rely on it.";
        findings.add(Severity::Acceptable("schema-warnings"), &warning, vec![object.label()], remedy);
    }
}

async fn check_tables(source: &mut Server, options: &TableOptions, findings: &mut Findings) -> Result<()> {
    let known = inventory::names(source, "c.relkind IN ('r', 'S')").await?;
    let unknown =
        options.skipped.iter().filter(|skipped| !known.iter().any(|name| name.to_string() == **skipped));
    let remedy = "Write schema.table without quotes. For a partitioned table, name its partitions.";
    findings.add(Severity::Blocker, "--skip-table names no table", unknown.cloned().collect(), remedy);

    let inventory = Inventory::read(source, &options.skipped).await?;
    let remedy = "Run ALTER TABLE ... SET LOGGED, or leave the rows behind with --skip-table.";
    let unlogged = inventory.select(|table| table.is_unlogged);
    findings.add(Severity::Blocker, "unlogged tables cannot be replicated", unlogged, remedy);

    let generated = inventory::names(source, GENERATED_IDENTITY).await?;
    findings.add(
        Severity::Blocker,
        GENERATED_IDENTITY_PROBLEM,
        generated
            .iter()
            .filter(|name| inventory.tables.contains_key(*name))
            .map(ToString::to_string)
            .collect(),
        "Choose a key of ordinary columns, as the primary key or with REPLICA IDENTITY USING INDEX.",
    );

    if !options.replica_identity_full {
        findings.add(
            Severity::Blocker,
            "the source would refuse UPDATE and DELETE of published tables without a replica identity",
            inventory.select(|table| !table.has_replica_identity),
            "Add primary keys, or pass --replica-identity-full, with which each replicated update searches the table.",
        );
    }
    Ok(())
}
