//! The plans of INSERT, UPDATE, DELETE and COPY.

use super::{Column, PlanKind, Rel, Sources};
use crate::row_check::RowCheck;
use crate::row_query::{ConflictQueries, RowQuery, ViewCheck};
use crate::scalar::Scalar;
use crate::view::TableRef;
use std::sync::Arc;

/// A CHECK constraint over a written row; violated if false (NULL passes).
#[derive(Clone)]
pub struct Check {
    pub name: String,
    pub condition: Scalar,
}

impl Check {
    /// Whether it stands for a residency policy that is about to be in force, instead of a constraint.
    pub fn is_of_residency(&self) -> bool {
        self.name.is_empty()
    }
}

/// A column whose value the executor computes from the rest of a written row.
#[derive(Clone)]
pub struct Generated {
    /// Its position in the row.
    pub column: usize,
    pub value: Scalar,
}

/// RETURNING: over the written row ++ the extra columns of the source. Under ON CONFLICT there is one extra column, which
/// is true if the row was updated, and otherwise NULL.
#[derive(Clone)]
pub struct Returning {
    pub exprs: Vec<Scalar>,
    pub columns: Vec<Column>,
    pub query: Option<RowQuery>,
    /// Under ON CONFLICT the row that was updated follows that extra column, or NULLs in its place.
    pub reads_conflicting_row: bool,
}

/// Writes new rows.
#[derive(Clone)]
pub struct Insert {
    pub table: TableRef,
    /// Its row is `columns`, all filled (defaults bound, casts done). A hidden row id without a default comes as NULL, and
    /// the executor makes it. Extra columns may follow, for the RETURNING of MERGE and for `sources`.
    pub source: Rel,
    /// Ids of every column that writes touch (public and write-only), in the descriptor's order.
    pub columns: Vec<u32>,
    /// Over the row of `columns`, in which they come as NULL; also over a row that ON CONFLICT has changed.
    pub generated: Vec<Generated>,
    /// Over the row of `columns`. NOT NULL is the executor's, by the descriptor.
    pub checks: Vec<Check>,
    /// Present if the statement names a view: the conditions of CHECK OPTION.
    pub view_checks: Option<Vec<ViewCheck>>,
    pub row_checks: Vec<RowCheck>,
    pub on_conflict: Option<OnConflict>,
    pub returning: Option<Returning>,
    /// Ids of columns that every new row gets from a default that makes values that are nowhere else.
    pub made_unique: Vec<u32>,
    pub sources: Arc<Sources>,
}

#[derive(Clone)]
pub struct OnConflict {
    /// Indexes (ids) whose conflicts count; empty: any unique one.
    pub arbiters: Vec<u32>,
    pub action: ConflictAction,
    pub queries: ConflictQueries,
    /// The conditions of the views that the statement writes through, the innermost first. A row that fails one must not be updated.
    pub visible: Vec<ViewCheck>,
}

#[derive(Clone)]
pub enum ConflictAction {
    Nothing,
    /// Over existing row ++ proposed row (`excluded`), each laid out as `Insert::columns`. `assignments`: position and new value.
    Update {
        assignments: Vec<(usize, Scalar)>,
        filter: Option<Scalar>,
    },
}

/// Changes rows that its source has found and locked.
#[derive(Clone)]
pub struct Update {
    pub table: TableRef,
    /// Its row: `columns` of the old row, then extra columns of FROM. A target row may come more than once; the first counts.
    pub source: Rel,
    pub columns: Vec<u32>,
    /// Position in `columns`, and the new value over the source's row.
    pub assignments: Vec<(usize, Scalar)>,
    /// Over the new row: those that the assignments may change.
    pub generated: Vec<Generated>,
    /// Over the new row.
    pub checks: Vec<Check>,
    /// It fills a new column for ALTER TABLE, so a row may go on violating a NOT VALID check, and no change stream gets it.
    pub fills_column: bool,
    /// As `Insert::view_checks`.
    pub view_checks: Option<Vec<ViewCheck>>,
    pub row_checks: Vec<RowCheck>,
    /// Over new row ++ extra columns.
    pub returning: Option<Returning>,
    pub sources: Arc<Sources>,
}

/// Removes rows that its source has found and locked.
#[derive(Clone)]
pub struct Delete {
    pub table: TableRef,
    /// Its row: `columns` of the old row, then extra columns of USING. A target row may come more than once.
    pub source: Rel,
    pub columns: Vec<u32>,
    pub row_checks: Vec<RowCheck>,
    /// Over old row ++ extra columns.
    pub returning: Option<Returning>,
    /// Only the row of a view has any, which goes to its triggers.
    pub sources: Arc<Sources>,
}

/// `COPY t FROM STDIN`.
#[derive(Clone)]
pub struct CopyFrom {
    pub table: TableRef,
    /// Columns of the data, in its order: position in `columns`.
    pub input: Vec<usize>,
    pub columns: Vec<u32>,
    /// A value for each of `columns`, over the row of input values (already read by type). With the option DEFAULT, that row
    /// continues with a boolean for each input value, which is true if its field is the marker.
    pub values: Vec<Scalar>,
    /// WHERE, over the row of `columns`.
    pub filter: Option<Scalar>,
    /// Over the row of `columns`.
    pub generated: Vec<Generated>,
    pub checks: Vec<Check>,
    pub options: CopyOptions,
}

impl CopyFrom {
    /// Columns that the data does not give and whose defaults are unique over all regions.
    pub fn made_unique(&self) -> Vec<u32> {
        let is_made = |id: &u32| self.table.descriptor.column(*id).is_some_and(|c| c.makes_unique_values());
        let ids =
            self.columns.iter().enumerate().filter(|(at, _)| !self.input.contains(at)).map(|(_, id)| *id);
        ids.filter(is_made).collect()
    }

    /// Only the defaults can bring values of other rows.
    pub fn sources(&self) -> Sources {
        let has_routines =
            self.values.iter().any(|value| value.any(&mut |part| matches!(part, Scalar::Routine { .. })));
        Sources { has_routines, ..Sources::default() }
    }

    /// The expression for the field at this position in the data, if it checks the constraints of a domain.
    pub fn domain_check(&self, field: usize) -> Option<&Scalar> {
        let value = &self.values[self.input[field]];
        value.any(&mut |part| matches!(part, Scalar::Checked { .. })).then_some(value)
    }
}

/// `COPY t TO STDOUT`, `COPY (query) TO STDOUT`.
#[derive(Clone)]
pub struct CopyTo {
    pub source: Rel,
    pub options: CopyOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum CopyFormat {
    #[default]
    Text,
    Csv,
    Binary,
}

/// LOG_VERBOSITY: how much COPY FROM says about the rows that it skips.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyVerbosity {
    Silent,
    Default,
    Verbose,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyOptions {
    pub format: CopyFormat,
    pub delimiter: u8,
    pub null: String,
    pub header: bool,
    /// HEADER MATCH.
    pub header_match: bool,
    pub quote: u8,
    pub escape: u8,
    pub freeze: bool,
    /// Absent: the client's.
    pub encoding: Option<datum::encoding::Encoding>,
    /// CSV: columns (positions in the data) always quoted; `None`: FORCE_QUOTE *.
    pub force_quote: Option<Vec<usize>>,
    pub force_not_null: Vec<usize>,
    pub force_null: Vec<usize>,
    /// DEFAULT: the text of a field that stands for its column's default.
    pub default_marker: Option<String>,
    /// The positions in the data at which that marker is an error.
    pub without_default: Vec<usize>,
    /// ON_ERROR ignore.
    pub skips_bad_rows: bool,
    pub reject_limit: Option<u64>,
    pub verbosity: CopyVerbosity,
}

impl Default for CopyOptions {
    fn default() -> Self {
        CopyOptions {
            format: CopyFormat::Text,
            delimiter: b'\t',
            null: "\\N".into(),
            header: false,
            header_match: false,
            quote: b'"',
            escape: b'"',
            freeze: false,
            encoding: None,
            force_quote: Some(Vec::new()),
            force_not_null: Vec::new(),
            force_null: Vec::new(),
            default_marker: None,
            without_default: Vec::new(),
            skips_bad_rows: false,
            reject_limit: None,
            verbosity: CopyVerbosity::Default,
        }
    }
}

impl PlanKind {
    /// The sources of the values that an INSERT, UPDATE or DELETE writes.
    pub fn sources(&self) -> Option<&Arc<Sources>> {
        match self {
            PlanKind::Insert(insert) => Some(&insert.sources),
            PlanKind::Update(update) => Some(&update.sources),
            PlanKind::Delete(delete) => Some(&delete.sources),
            _ => None,
        }
    }

    /// The expressions that it evaluates beyond its source.
    pub fn own_scalars(&self) -> Vec<&Scalar> {
        let mut all: Vec<&Scalar> = self.row_checks().iter().filter_map(RowCheck::condition).collect();
        let (mut checks, mut view_checks, mut returning) = (&[][..], &None, &None);
        match self {
            PlanKind::Insert(insert) => {
                (checks, view_checks, returning) = (&insert.checks, &insert.view_checks, &insert.returning);
                if let Some(OnConflict {
                    action: ConflictAction::Update { assignments, filter },
                    visible,
                    ..
                }) = &insert.on_conflict
                {
                    all.extend(assignments.iter().map(|(_, value)| value).chain(filter));
                    all.extend(visible.iter().map(|check| &check.condition));
                }
            }
            PlanKind::Update(update) => {
                (checks, view_checks, returning) = (&update.checks, &update.view_checks, &update.returning);
                all.extend(update.assignments.iter().map(|(_, value)| value));
            }
            PlanKind::Delete(delete) => returning = &delete.returning,
            PlanKind::CopyFrom(copy) => {
                checks = &copy.checks;
                all.extend(copy.values.iter().chain(&copy.filter));
            }
            PlanKind::Call(procedure) => all.extend(&procedure.args),
            _ => {}
        }

        all.extend(checks.iter().map(|check| &check.condition));
        all.extend(view_checks.iter().flatten().map(|check| &check.condition));
        all.extend(returning.iter().flat_map(|returning| &returning.exprs));
        all
    }
}
