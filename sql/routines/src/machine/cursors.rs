//! Cursors. A variable of type `refcursor` holds only a name; the host has the rows.

use super::runner::Runner;
use super::state::{Awaited, Flow, after, fail, retry};
use super::statements::first_word;
use crate::bind::{Typed, check_assignable};
use crate::code::{Direction, Distance, Fetch, Shown, Source, VariableId};
use crate::error::{INVALID_CURSOR_DEFINITION, NULL_VALUE_NOT_ALLOWED};
use datum::Datum;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::parse::cursor::Scroll;
use planner::parse::ddl::FetchCount;
use planner::routine::{Open, Want};
use std::sync::Arc;

/// What a cursor is opened with, beside its statement.
pub struct Opening {
    pub name: Option<Arc<str>>,
    /// `None`: as the statement suggests.
    pub scroll: Option<Scroll>,
    pub is_for_loop: bool,
}

pub fn refuse_as_cursor<T>(statement: &Statement) -> Flow<T> {
    fail(INVALID_CURSOR_DEFINITION, format!("cannot open {} query as cursor", first_word(statement)))
}

/// Whether the text alone shows that a statement returns no rows.
fn has_no_rows(statement: &Statement) -> bool {
    match &statement.kind {
        StatementKind::Insert(insert) => insert.returning.is_empty(),
        StatementKind::Update(update) => update.returning.is_empty(),
        StatementKind::Delete(delete) => delete.returning.is_empty(),
        StatementKind::Merge(merge) => merge.returning.is_empty(),
        kind => matches!(kind, StatementKind::Ddl(_) | StatementKind::Copy(_)),
    }
}

impl Runner<'_> {
    pub fn cursor_name(&self, variable: VariableId) -> Flow<Arc<str>> {
        match &self.state.values[variable] {
            Datum::Text(name) => Ok(name.clone()),
            _ => fail(
                NULL_VALUE_NOT_ALLOWED,
                format!("cursor variable \"{}\" is null", self.code.variables[variable].name),
            ),
        }
    }

    /// Calls `work` with the one statement of a source, which must return rows.
    pub fn with_query<T>(
        &mut self,
        source: Source,
        work: impl FnOnce(&mut Self, &Typed, Shown) -> Flow<T>,
    ) -> Flow<T> {
        let checked = |runner: &mut Self, typed: &Typed, shown| match has_no_rows(&typed.sql.statement) {
            true => refuse_as_cursor(&typed.sql.statement),
            false => work(runner, typed, shown),
        };
        match source {
            Source::Site(site) => {
                let (bound, shown) = (self.bound(site)?, self.code.sites[site].shown.clone());
                checked(self, &bound.typed, shown)
            }
            Source::Dynamic { using } => {
                let script = self.script(using)?;
                match &script.statements[..] {
                    [typed] => checked(self, typed, Shown::statement(script.text.clone())),
                    [] => fail(INVALID_CURSOR_DEFINITION, "cannot open empty query as cursor"),
                    _ => fail(INVALID_CURSOR_DEFINITION, "cannot open multi-query plan as cursor"),
                }
            }
        }
    }

    /// Returns the cursor's name.
    pub fn open_cursor(
        &mut self,
        source: Source,
        Opening { name, scroll, is_for_loop }: Opening,
    ) -> Flow<Arc<str>> {
        if let Some(name) = self.state.opened.take() {
            return Ok(name);
        }
        self.with_query(source, |runner, typed, shown| {
            runner.guard()?;
            let scroll = scroll.unwrap_or_else(|| match &typed.sql.statement.kind {
                StatementKind::Query(query) => Scroll::unsaid(query),
                _ => Scroll::Never,
            });
            let open = Open {
                name,
                sql: typed.sql.clone(),
                params: runner.params(typed, source)?,
                scroll,
                is_for_loop,
            };
            runner.state.awaited = Awaited::Cursor(shown, open.name.clone());
            retry(Want::Open(open))
        })
    }

    /// A variable that is NULL gets the name that the host makes up.
    pub fn open(&mut self, cursor: VariableId, source: Source, scroll: Option<Scroll>) -> Flow<Arc<str>> {
        let name = self.cursor_name(cursor).ok();
        if name.is_none() {
            check_assignable(&self.code.variables[cursor])?;
        }
        let name = self.open_cursor(source, Opening { name, scroll, is_for_loop: false })?;
        self.state.values[cursor] = Datum::Text(name.clone());
        Ok(name)
    }

    pub fn fetch(&mut self, fetch: &Fetch) -> Flow {
        if let Some(result) = self.state.received.take() {
            self.drop_operands(usize::from(fetch.distance == Distance::OnStack));
            self.set_found(result.count > 0);
            (self.state.row_count, self.state.result) = (result.count, result);
            return Ok(());
        }

        let cursor = self.cursor_name(fetch.cursor)?;
        let rows = match fetch.distance {
            Distance::Rows(rows) => Some(rows),
            Distance::All => None,
            Distance::OnStack => match self.integer_of(&self.top())? {
                None => return fail(NULL_VALUE_NOT_ALLOWED, "relative or absolute cursor position is null"),
                rows => rows,
            },
        };
        let count = match (fetch.direction, rows) {
            (Direction::Backward, None) => FetchCount::BackwardAll,
            (_, None) => FetchCount::All,
            (Direction::Forward, Some(rows)) => FetchCount::Forward(rows),
            (Direction::Backward, Some(rows)) => FetchCount::Backward(rows),
            (Direction::Absolute, Some(rows)) => FetchCount::Absolute(rows),
            (Direction::Relative, Some(rows)) => FetchCount::Relative(rows),
        };
        self.guard()?;
        retry(Want::Fetch { cursor, count, is_move: fetch.is_move })
    }

    pub fn close(&mut self, cursor: VariableId) -> Flow {
        let cursor = self.cursor_name(cursor)?;
        self.guard()?;
        after(Want::Close { cursor })
    }
}
