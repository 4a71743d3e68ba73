//! Binds the writes in a statement's WITH, and collects what may become its steps (`crate::steps`).

use super::{Binder, CteEntry, error};
use crate::error::{PlanErrorKind, Result};
use crate::parse::ast::{CommonTable, Query, SetExpr, StatementKind, With, Write};
use crate::plan::{Column, PlanKind, Rel, RelKind, Returning};

#[derive(Default)]
pub(crate) struct Declared {
    /// The position of the statement's own WITH, the only one that may hold writes.
    top_at: Option<usize>,
    pub parts: Vec<Part>,
    /// One of the writes runs a query for each row, which may read the WITH again.
    pub has_row_queries: bool,
}

pub(crate) enum Part {
    /// The common table expression of this number.
    Query(usize),
    /// A write whose RETURNING fills the common table expression of this number.
    Write(usize, PlanKind),
    /// The join of MERGE, which its actions read as the common table expression of this number.
    Matches(usize),
    Action(PlanKind),
}

impl Declared {
    pub fn of(statement: &StatementKind) -> Declared {
        let with = match statement {
            StatementKind::Query(query) => outermost_with(query),
            StatementKind::Insert(insert) => insert.with.as_ref(),
            StatementKind::Update(update) => update.with.as_ref(),
            StatementKind::Delete(delete) => delete.with.as_ref(),
            StatementKind::Merge(merge) => merge.with.as_ref(),
            StatementKind::Copy(copy) => copy.query().and_then(outermost_with),
            _ => None,
        };
        Declared { top_at: with.map(|with| with.at), ..Declared::default() }
    }
}

fn outermost_with(query: &Query) -> Option<&With> {
    match (&query.with, &query.body) {
        (None, SetExpr::Query(inner)) => outermost_with(inner),
        (with, _) => with.as_ref(),
    }
}

/// Holds the place of rows that a step will yield.
pub(crate) fn placeholder(columns: Vec<Column>) -> Rel {
    Rel::new(RelKind::Values(Vec::new()), columns)
}

pub(super) fn misplaced_write<T>(at: usize) -> Result<T> {
    let what = "WITH clause containing a data-modifying statement must be at the top level";
    error(PlanErrorKind::FeatureNotSupported(what.into()), at)
}

pub(crate) fn returning(write: &PlanKind) -> Option<&Returning> {
    match write {
        PlanKind::Insert(insert) => insert.returning.as_ref(),
        PlanKind::Update(update) => update.returning.as_ref(),
        PlanKind::Delete(delete) => delete.returning.as_ref(),
        _ => None,
    }
}

impl Binder<'_> {
    /// Binds the body of a common table expression. Its entry must be the next one in `ctes`.
    pub(super) fn common_table(&mut self, with: &With, cte: &CommonTable, reads_itself: bool) -> Result<Rel> {
        let is_top = self.declared.top_at == Some(with.at) && self.views.is_in_statement();
        let (SetExpr::Write(write), false) = (&cte.query.body, reads_itself) else {
            let rel = if reads_itself { self.recursive(cte)? } else { self.query(&cte.query)? };
            self.declared.parts.extend(is_top.then_some(Part::Query(self.ctes.len())));
            return Ok(rel);
        };
        if !is_top {
            return misplaced_write(cte.at);
        }

        let write = match write {
            Write::Insert(insert) => PlanKind::Insert(Box::new(self.insert(insert)?)),
            Write::Update(update) => PlanKind::Update(Box::new(self.update(update)?)),
            Write::Delete(delete) => PlanKind::Delete(Box::new(self.delete(delete)?)),
            Write::Merge(merge) => self.merge(merge)?,
        };
        let returned = returning(&write).iter().flat_map(|r| &r.columns).cloned().collect();
        self.declared.parts.push(Part::Write(self.ctes.len(), write));
        Ok(placeholder(returned))
    }

    /// Refuses to read a write that returns nothing.
    pub(super) fn check_readable(&self, cte: usize, at: usize) -> Result<()> {
        let is_silent =
            |part: &Part| matches!(part, Part::Write(n, w) if *n == cte && returning(w).is_none());
        if !self.declared.parts.iter().any(is_silent) {
            return Ok(());
        }
        let CteEntry { name, .. } = &self.ctes[cte];
        let what = format!("WITH query \"{name}\" does not have a RETURNING clause");
        error(PlanErrorKind::FeatureNotSupported(what), at)
    }
}
