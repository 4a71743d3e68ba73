//! The rows that COPY ... ON_ERROR ignore has skipped, and the notices about them.
//!
//! The notices wait for the end of the statement, because a restart reads the same rows again.

use planner::plan::{CopyOptions, CopyVerbosity};
use tables::error::{SqlError, SqlResult, SqlState};

/// The rows that LOG_VERBOSITY verbose reports one by one.
const REPORTED_MAX: u64 = 10_000;

#[derive(Default)]
pub struct SkippedRows {
    count: u64,
    pub notices: Vec<SqlError>,
}

impl SkippedRows {
    /// Counts a row whose value in `column` is invalid. `shown` is that value in quotes, or `None` for NULL.
    ///
    /// # Errors
    /// 22P02: the row exceeds REJECT_LIMIT.
    pub fn add(
        &mut self,
        options: &CopyOptions,
        line: u64,
        column: &str,
        shown: Option<&str>,
    ) -> SqlResult<()> {
        self.count += 1;
        if options.verbosity == CopyVerbosity::Verbose && self.count <= REPORTED_MAX {
            let value = shown.unwrap_or("null input");
            self.notices.push(SqlError::notice(format!(
                "skipping row due to data type incompatibility at line {line} for column \"{column}\": {value}"
            )));
        }

        match options.reject_limit {
            Some(limit) if self.count > limit => Err(SqlError::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("skipped more than REJECT_LIMIT ({limit}) rows due to data type incompatibility"),
            )),
            _ => Ok(()),
        }
    }

    /// The notice at the end of a COPY that has succeeded.
    pub fn summary(&self, options: &CopyOptions) -> Option<SqlError> {
        if self.count == 0 || options.verbosity == CopyVerbosity::Silent {
            return None;
        }

        let rows = if self.count == 1 { "row was" } else { "rows were" };
        let notice =
            SqlError::notice(format!("{} {rows} skipped due to data type incompatibility", self.count));
        if options.verbosity == CopyVerbosity::Verbose && self.count > REPORTED_MAX {
            return Some(notice.with_detail(format!("Only the first {REPORTED_MAX} were reported.")));
        }
        Some(notice)
    }
}
