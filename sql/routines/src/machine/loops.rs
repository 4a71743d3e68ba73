//! FOR and FOREACH, and leaving blocks and loops.

use super::cursors::{Opening, refuse_as_cursor};
use super::runner::Runner;
use super::state::{Control, Flow, RowLoop, Value, fail, retry};
use super::statements::is_write;
use super::values::fields_of;
use crate::code::{SiteId, Source, TargetId, VariableId};
use crate::error::{
    ARRAY_SUBSCRIPT_ERROR, DATATYPE_MISMATCH, Error, INVALID_PARAMETER_VALUE, NULL_VALUE_NOT_ALLOWED,
};
use datum::array::Dimension;
use datum::{Array, Datum};
use planner::parse::Statement;
use planner::parse::ast::{SetExpr, StatementKind};
use planner::parse::cursor::Scroll;
use planner::parse::ddl::FetchCount;
use planner::routine::{Want, Wanted};

/// How many rows a loop over a query reads ahead: few at first, because it may end early.
const FIRST_ROWS: usize = 10;
const LATER_ROWS: usize = 50;

/// Whether a statement is a query that writes nothing.
fn only_reads(statement: &Statement) -> bool {
    let StatementKind::Query(query) = &statement.kind else { return false };
    query.with.iter().flat_map(|with| &with.ctes).all(|cte| !matches!(cte.query.body, SetExpr::Write(_)))
}

fn misplaced<T>() -> Flow<T> {
    Err(Error::internal("a round of a loop that is not open").into())
}

impl Runner<'_> {
    /// Leaves blocks and loops until `depth` are open.
    pub fn unwind(&mut self, depth: usize) -> Flow {
        while self.state.controls.len() > depth {
            match self.state.controls.pop() {
                Some(Control::Guard { has_checkpoint: true, .. }) => return retry(Want::Release),
                Some(Control::Range { has_run, .. }) => self.set_found(has_run),
                Some(Control::Elements { next, .. }) => self.set_found(next > 0),
                Some(Control::Rows(rows)) => {
                    self.set_found(rows.has_run);
                    if let Some(variable) = rows.unnames {
                        self.state.values[variable] = Datum::Null;
                    }
                    if let Some(cursor) = rows.cursor {
                        return retry(Want::Close { cursor });
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub fn enter_range(&mut self, is_reverse: bool, has_step: bool) -> Flow {
        let (count, mut numbers) = (2 + usize::from(has_step), [0, 0, 1]);
        let names = ["lower bound", "upper bound", "BY value"];
        for ((value, name), number) in self.operands(count).iter().zip(names).zip(&mut numbers) {
            let Some(given) = self.integer_of(value)? else {
                return fail(NULL_VALUE_NOT_ALLOWED, format!("{name} of FOR loop cannot be null"));
            };
            *number = given;
        }
        let [next, last, step] = numbers;
        if step <= 0 {
            return fail(INVALID_PARAMETER_VALUE, "BY value of FOR loop must be greater than zero");
        }

        self.drop_operands(count);
        self.state.controls.push(Control::Range {
            next,
            last,
            step: if is_reverse { -step } else { step },
            has_run: false,
        });
        Ok(())
    }

    /// These three say whether there is another round.
    pub fn next_integer(&mut self, variable: VariableId) -> Flow<bool> {
        let Some(Control::Range { next, last, step, has_run }) = self.state.controls.last_mut() else {
            return misplaced();
        };
        let goes_on = if *step > 0 { *next <= *last } else { *next >= *last };
        if goes_on {
            self.state.values[variable] = Datum::Int4(*next as i32);
            (*next, *has_run) = (*next + *step, true);
        }
        Ok(goes_on)
    }

    pub fn next_element(&mut self, targets: &[TargetId]) -> Flow<bool> {
        let Some(Control::Elements { array, ty, slice, next }) = self.state.controls.last() else {
            return misplaced();
        };
        let Some(first) = array.values.get(*next) else { return Ok(false) };
        let dimensions: Vec<Dimension> = array.dimensions().skip(array.dimension_count() - slice).collect();
        let length: usize = dimensions.iter().map(|dimension| dimension.length).product();
        let value = match ty.element().filter(|_| *slice == 0) {
            Some(element) => Value { datum: first.clone(), ty: element },
            None => {
                let values = array.values[*next..*next + length].to_vec();
                Value { datum: Array::shaped(array.element, &dimensions, values)?.into(), ty: *ty }
            }
        };

        match (targets, &value.datum) {
            ([_], _) => self.store_list(targets, &[value])?,
            (_, Datum::Record(record)) => self.store_list(targets, &fields_of(record))?,
            (_, Datum::Null) => self.store_list(targets, &[])?,
            _ => return fail(DATATYPE_MISMATCH, "cannot assign non-composite value to a row variable"),
        }
        if let Some(Control::Elements { next, .. }) = self.state.controls.last_mut() {
            *next += length;
        }
        Ok(true)
    }

    /// A loop without rows leaves NULLs in its targets.
    pub fn next_row(&mut self, targets: &[TargetId]) -> Flow<bool> {
        let Some(Control::Rows(rows)) = self.state.controls.last_mut() else { return misplaced() };
        let wanted = match (rows.is_bound, rows.has_run) {
            (true, _) => 1,
            (false, false) => FIRST_ROWS,
            (false, true) => LATER_ROWS,
        };
        if let Some(fetched) = self.state.received.take() {
            (rows.is_exhausted, rows.columns) = (fetched.rows.len() < wanted, fetched.columns);
            rows.rows.extend(fetched.rows);
        }
        if let Some(cursor) = rows.cursor.clone().filter(|_| rows.rows.is_empty() && !rows.is_exhausted) {
            return retry(Want::Fetch { cursor, count: FetchCount::Forward(wanted as i64), is_move: false });
        }

        let row = rows.rows.front().cloned();
        if let Some(columns) = rows.columns.clone().filter(|_| row.is_some() || !rows.has_run) {
            self.store_row(targets, &columns, row.as_deref())?;
        }
        if let Some(Control::Rows(rows)) = self.state.controls.last_mut() {
            rows.has_run |= rows.rows.pop_front().is_some();
        }
        Ok(row.is_some())
    }

    /// `target` is `None` for a list.
    pub fn enter_array(&mut self, slice: usize, target: Option<TargetId>) -> Flow {
        let Value { datum, ty } = self.top();
        let array = match datum {
            Datum::Array(array) => array,
            Datum::Null => return fail(NULL_VALUE_NOT_ALLOWED, "FOREACH expression must not be null"),
            _ => {
                return fail(
                    DATATYPE_MISMATCH,
                    format!("FOREACH expression must yield an array, not type {}", ty.id),
                );
            }
        };
        let count = array.dimension_count();
        if slice > count {
            let message = format!("slice dimension ({slice}) is out of the valid range 0..{count}");
            return fail(ARRAY_SUBSCRIPT_ERROR, message);
        }

        let target = target.map(|target| self.load(&self.layout.targets[target])).transpose()?;
        match (slice, target.is_some_and(|target| target.ty.id.element().is_some())) {
            (1.., false) => {
                return fail(DATATYPE_MISMATCH, "FOREACH ... SLICE loop variable must be of an array type");
            }
            (0, true) if !ty.id.is_nested_array() => {
                return fail(DATATYPE_MISMATCH, "FOREACH loop variable must not be of an array type");
            }
            _ => {}
        }
        self.drop_operands(1);
        self.state.controls.push(Control::Elements { array, ty: ty.base(), slice, next: 0 });
        Ok(())
    }

    /// A statement that is no plain query runs to its end before the first round.
    pub fn enter_query(&mut self, source: Source) -> Flow {
        let sql = self.with_query(source, |_, typed, _| Ok(typed.sql.clone()))?;
        let rows = if only_reads(&sql.statement) {
            let opening = Opening { name: None, scroll: Some(Scroll::Never), is_for_loop: true };
            RowLoop { cursor: Some(self.open_cursor(source, opening)?), ..RowLoop::default() }
        } else {
            let result = self.rows_of(source, Wanted::All)?;
            if result.columns.is_none() {
                return refuse_as_cursor(&sql.statement);
            }
            let writes = is_write(&sql.statement) || matches!(sql.statement.kind, StatementKind::Query(_));
            RowLoop {
                columns: result.columns,
                rows: result.rows.into(),
                is_exhausted: true,
                writes,
                ..RowLoop::default()
            }
        };
        self.state.controls.push(Control::Rows(Box::new(rows)));
        Ok(())
    }

    pub fn enter_cursor(&mut self, variable: VariableId, query: SiteId, scroll: Option<Scroll>) -> Flow {
        let unnames = self.state.values[variable].is_null().then_some(variable);
        let cursor = Some(self.open(variable, Source::Site(query), scroll)?);
        self.state.controls.push(Control::Rows(Box::new(RowLoop {
            cursor,
            is_bound: true,
            unnames,
            ..RowLoop::default()
        })));
        Ok(())
    }
}
