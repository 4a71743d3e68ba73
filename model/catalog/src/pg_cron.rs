//! The names of the extension `pg_cron`. Its members are ordinary tables and routines, which CREATE EXTENSION makes in their own schema.

use crate::descriptor::{DatabaseDescriptor, StoredSetting};
use datum::text_format::parse_bool;

pub const NAME: &str = "pg_cron";
pub const SCHEMA: &str = "cron";
pub const JOB: &str = "job";
pub const JOB_RUN_DETAILS: &str = "job_run_details";
/// Its tables and sequences. A dump has their contents, and not their definitions.
pub const RELATIONS: [&str; 4] = [JOB, "jobid_seq", JOB_RUN_DETAILS, "runid_seq"];
pub const ROUTINES: [&str; 6] =
    ["alter_job", "check_job", "check_target", "schedule", "schedule_in_database", "unschedule"];

/// A database that stores this setting as `off` starts no job.
pub const LAUNCH_SETTING: &str = "cron.launch_active_jobs";

pub fn launches_jobs(database: &DatabaseDescriptor) -> bool {
    let is_off = |own: &StoredSetting| {
        own.name.eq_ignore_ascii_case(LAUNCH_SETTING) && !parse_bool(&own.value).unwrap_or(false)
    };
    database.extension(NAME).is_some() && !database.settings.iter().any(is_off)
}

pub fn pause(database: &mut DatabaseDescriptor) {
    database.settings.retain(|own| !own.name.eq_ignore_ascii_case(LAUNCH_SETTING));
    database.settings.push(StoredSetting {
        database_id: 0,
        name: LAUNCH_SETTING.to_owned(),
        value: "off".to_owned(),
    });
}
