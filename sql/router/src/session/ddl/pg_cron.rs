//! CREATE EXTENSION and DROP EXTENSION of `pg_cron`, whose members the session makes and drops by ordinary statements.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use catalog::pg_cron::NAME;
use catalog::rights::Need;
use planner::parse::ddl::Ddl;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::SqlResult;

const CREATE_SCRIPT: &str = include_str!("pg_cron.sql");
/// The rules for rows of `cron.job`. It replaces those of an earlier release.
const RULES_SCRIPT: &str = include_str!("pg_cron_rules.sql");

const DROPPED: [&str; 4] = [
    "TABLE IF EXISTS cron.job, cron.job_run_details",
    "SEQUENCE IF EXISTS cron.jobid_seq, cron.runid_seq",
    "FUNCTION IF EXISTS cron.schedule(text, text), cron.schedule(text, text, text), cron.schedule_in_database, \
     cron.alter_job, cron.unschedule(bigint), cron.unschedule(text), cron.check_job, cron.check_target",
    "SCHEMA IF EXISTS cron",
];

/// The statements that complete `ddl`, if it creates or drops the extension.
pub(super) fn script(catalog: &SessionCatalog, ddl: &Ddl) -> Option<String> {
    match ddl {
        Ddl::CreateExtension(create) if create.name == NAME && catalog.extension(NAME).is_none() => {
            Some([CREATE_SCRIPT, RULES_SCRIPT].concat())
        }
        // A dump has this statement before its jobs, also if the database has had the extension since 0.10.
        Ddl::CreateExtension(create) if create.name == NAME && catalog.may(Need::Superuser).is_ok() => {
            Some(RULES_SCRIPT.to_owned())
        }
        Ddl::DropExtension { names, cascade, .. }
            if names.iter().any(|name| name == NAME) && catalog.extension(NAME).is_some() =>
        {
            let behaviour = if *cascade { "CASCADE" } else { "RESTRICT" };
            Some(DROPPED.map(|objects| format!("DROP {objects} {behaviour};")).concat())
        }
        _ => None,
    }
}

impl Session {
    /// # Errors
    /// For the client, or for a retry; nothing of the statement is left in the transaction then.
    pub(crate) async fn change_with_script(
        &mut self,
        wire: &mut Wire,
        catalog: &Arc<SessionCatalog>,
        (ddl, text): (&Ddl, &Arc<str>),
        script: &str,
    ) -> SqlResult<String> {
        let (start, depth) = (self.mark_steps(), self.savepoints_len());
        self.shared.settings.lock().push_savepoint();
        let changed: SqlResult<String> = async {
            let (tag, _) = Box::pin(self.ddl(catalog, text, ddl)).await?;

            // No object of a user may stand in for a built-in one.
            let path = ["pg_catalog".to_owned(), "pg_temp".to_owned()];
            self.shared.set("search_path", Some(&path[..]), true)?;
            let mode = Mode { describe: false, rows_max: 0, autocommit: false, discard: false };
            for statement in planner::parse::parse(script)? {
                let prepared = Prepared::new(Arc::new(statement), Vec::new());
                self.attempt_inner(
                    wire,
                    &Bound { prepared, params: Arc::default(), formats: Vec::new() },
                    mode,
                )
                .await?;
            }
            Ok(tag)
        }
        .await;

        {
            let mut settings = self.shared.settings.lock();
            settings.rollback_to_savepoint(depth);
            settings.release_savepoints(depth);
        }
        self.end_steps(start, changed)
    }
}
