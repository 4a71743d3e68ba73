//! Logs the plans of slow statements, by the settings of PostgreSQL's `auto_explain`.
//!
//! A log may be read in any region, and a plan may be made for its values. So text and plan are logged without any constant.

use super::keys_read::read;
use planner::Plan;
use planner::explain::{Costs, Profile, Timing, Value};
use planner::parse::Statement;
use planner::parse::normal_form::normal_text;
use std::sync::Arc;
use std::time::Duration;
use tables::SessionCatalog;
use tables::error::{Severity, SqlError, SqlResult, SqlState};

/// What LOAD takes. They are always there.
pub const LIBRARIES: &[&str] = &["auto_explain", "pg_stat_statements", "plpgsql"];
/// The parts of a statement and of its plan that a line holds.
const TEXT_BYTES_MAX: usize = 16 << 10;
const PLAN_BYTES_MAX: usize = 256 << 10;
/// The levels of messages, from the lowest. A client gets those of `info` in any case.
const LEVELS: [&str; 8] = ["debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning"];

/// # Errors
/// 58P01: it is none of `LIBRARIES`.
pub fn load(library: &str) -> SqlResult<()> {
    let name = library.strip_prefix("$libdir/").unwrap_or(library);
    if LIBRARIES.contains(&name.strip_suffix(".so").unwrap_or(name)) {
        return Ok(());
    }
    let text = format!("could not access file \"{library}\": No such file or directory");
    let hint = format!("No library can be added. These are built in: {}.", LIBRARIES.join(", "));
    Err(SqlError::new(SqlState::UNDEFINED_FILE, text).with_hint(hint))
}

/// The settings, while they ask for plans.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    min_duration: Duration,
    pub sample_rate: f64,
    /// `None`: operators are not counted.
    analysis: Option<Timing>,
    is_json: bool,
    /// With which the client gets the plan too.
    told_as: Option<Severity>,
    /// The planner's settings that are not at their defaults, if they are wanted.
    settings: Vec<String>,
}

impl Options {
    /// `get` gives the value of a setting, and `changed` those that bear on plans and differ from their defaults.
    pub fn new(
        min_duration: Duration,
        get: impl Fn(&str) -> String,
        changed: impl FnOnce() -> Vec<String>,
    ) -> Options {
        let is_on = |name: &str| get(name) == "on";
        let timing = if is_on("auto_explain.log_timing") { Timing::On } else { Timing::Off };
        Options {
            min_duration,
            sample_rate: get("auto_explain.sample_rate").parse().unwrap_or(1.0),
            analysis: is_on("auto_explain.log_analyze").then_some(timing),
            is_json: get("auto_explain.log_format") == "json",
            told_as: told_as(&get("auto_explain.log_level"), &get("client_min_messages")),
            settings: if is_on("auto_explain.log_settings") { changed() } else { Vec::new() },
        }
    }
}

/// The severity with which a client gets a message of `level`, given its `client_min_messages`.
pub(crate) fn told_as(level: &str, least: &str) -> Option<Severity> {
    let rank = |name: &str| {
        let name = match name {
            "debug" => "debug2",
            "info" => "notice",
            name => name,
        };
        LEVELS.iter().position(|level| *level == name).unwrap_or(LEVELS.len())
    };
    match level {
        "info" => Some(Severity::Info),
        _ if rank(level) < rank(least) => None,
        "warning" => Some(Severity::Warning),
        "notice" => Some(Severity::Notice),
        "log" => Some(Severity::Log),
        _ => Some(Severity::Debug),
    }
}

/// Follows one execution. One that gives its rows in portions is logged when this is dropped with them.
pub struct Watch {
    options: Arc<Options>,
    pid: i32,
    user: Arc<str>,
    pub profile: Option<Arc<Profile>>,
    pub statement: Arc<Statement>,
    /// What ran last. A statement such as CREATE TABLE AS runs the plan of another.
    pub ran: Option<(Arc<Plan>, Arc<SessionCatalog>)>,
    /// Counted for an analysis, unless other statements run between the portions.
    pub reads: Option<txn::ReadsCount>,
    /// With the rows, of all that has succeeded so far; `None`: nothing has.
    done: Option<(Duration, u64)>,
}

impl Watch {
    pub fn new(options: Arc<Options>, pid: i32, user: Arc<str>, statement: Arc<Statement>) -> Box<Watch> {
        let profile = options.analysis.map(Profile::new);
        Box::new(Watch { options, pid, user, profile, statement, ran: None, reads: None, done: None })
    }

    pub fn add(&mut self, took: Duration, rows: u64) {
        let done = self.done.get_or_insert_default();
        *done = (done.0 + took, done.1 + rows);
    }

    /// Logs the plan if the execution was slow, and gives what the client is to be told.
    pub fn end(&mut self) -> Option<SqlError> {
        let (took, rows) = self.done.take().filter(|(took, _)| *took >= self.options.min_duration)?;
        let (plan, catalog) = self.ran.take()?;
        let (sql, plan) = (normal_text(&self.statement.text, TEXT_BYTES_MAX), self.shown(&plan, &catalog));
        let duration_ms = took.as_micros() as f64 / 1e3;
        tracing::info!(
            target: "auto_explain",
            pid = self.pid,
            user = &*self.user,
            database = &*catalog.database,
            queryid = self.statement.fingerprint.cast_signed(),
            duration_ms,
            rows,
            sql,
            plan,
        );

        let severity = self.options.told_as?;
        let query = if self.options.is_json { String::new() } else { format!("Query Text: {sql}\n") };
        Some(
            SqlError::notice(format!("duration: {duration_ms:.3} ms  plan:\n{query}{plan}"))
                .with_severity(severity),
        )
    }

    fn shown(&self, plan: &Arc<Plan>, catalog: &SessionCatalog) -> String {
        // The statement in an EXPLAIN ANALYZE is counted there.
        let profile =
            self.profile.as_ref().filter(|profile| profile.plan().is_some_and(|ran| Arc::ptr_eq(&ran, plan)));
        let plan = planner::values::without_values(plan);
        let mut root = planner::explain::tree(&plan, Costs::Shown, &mut |rel, node| {
            profile.iter().for_each(|profile| profile.describe(rel, node));
        });
        root.rewrite(&|text| catalog.name_types(text).into_owned());

        let mut summary = Vec::new();
        if let Some(reads) = &self.reads {
            summary.push(("read".to_owned(), read(&reads.so_far(), catalog)));
        }
        if !self.options.settings.is_empty() {
            summary.push(("Settings".to_owned(), Value::List(self.options.settings.clone())));
        }
        let mut text = if self.options.is_json {
            root.json(&summary)
        } else {
            let summary = summary.iter().map(|(name, value)| format!("{name}: {value}"));
            root.text().into_iter().chain(summary).collect::<Vec<_>>().join("\n")
        };
        text.truncate(text.floor_char_boundary(PLAN_BYTES_MAX));
        text
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.end();
    }
}
