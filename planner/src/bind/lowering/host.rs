//! Serves the machine of a PL/pgSQL function that the extended evaluator runs. Its queries read no table, so they need no session.

use super::purity::Purity;
use super::rows;
use crate::bind::bind;
use crate::parse::ddl::FetchCount;
use crate::plan::{Plan, PlanKind};
use crate::routine::{Answer, Impure, Level, Rows, Sql, Want, Wanted};
use crate::view::CatalogView;
use datum::record::RowType;
use datum::{Datum, DatumError, EvalContext};
use std::any::Any;
use std::sync::Arc;

/// A planned query of a body. `Sql::kept` holds it for all later calls.
pub struct Prepared {
    plan: Plan,
    pub columns: Arc<RowType>,
}

/// Plans a statement of a body, and adds what it reads to `purity`.
pub fn prepare(sql: &Sql, view: &dyn CatalogView, purity: &mut Purity) -> Result<Arc<Prepared>, Impure> {
    let mut plan = bind(&sql.statement, view, &sql.types).map_err(|error| Impure::unbound_body(&error))?;
    if !matches!(plan.kind, PlanKind::Query(_)) {
        return Err(format!("Its body needs a session for \"{}\".", sql.statement.text).into());
    }
    for access in &plan.access {
        view.check_access(access).map_err(|error| format!("Its body is refused: {error}."))?;
    }
    rows::check_plan(&mut plan, purity)?;

    let names = plan.columns.iter().map(|column| column.name.clone()).collect();
    let columns = Arc::new(RowType::anonymous(names, plan.columns.iter().map(|column| column.ty).collect()));
    let prepared = Arc::new(Prepared { plan, columns });
    sql.kept.get_or_init(|| prepared.clone() as Arc<dyn Any + Send + Sync>);
    Ok(prepared)
}

/// The host's state for one call of a function.
pub struct QueryHost<'a> {
    view: &'a dyn CatalogView,
    ctx: &'a EvalContext,
    /// The unread rows of the open FOR loops, the innermost last.
    loops: Vec<(Arc<RowType>, std::vec::IntoIter<Vec<Datum>>)>,
    /// How many loops were open at each checkpoint. Nothing else needs to be undone.
    checkpoints: Vec<usize>,
}

fn unexpected() -> DatumError {
    DatumError::Internal("a pure routine needs a session".to_owned())
}

impl<'a> QueryHost<'a> {
    pub fn new(view: &'a dyn CatalogView, ctx: &'a EvalContext) -> QueryHost<'a> {
        QueryHost { view, ctx, loops: Vec::new(), checkpoints: Vec::new() }
    }

    /// # Errors
    /// A query fails.
    pub fn serve(&mut self, want: Want) -> Result<Answer, DatumError> {
        match want {
            Want::Run(run) => return Ok(Answer::Rows(self.run(&run.sql, &run.params, run.rows)?)),
            Want::Open(open) => {
                let Rows { columns, rows, .. } = self.run(&open.sql, &open.params, Wanted::All)?;
                self.loops.push((columns.ok_or_else(unexpected)?, rows.into_iter()));
                return Ok(Answer::Opened("loop".into()));
            }
            Want::Fetch { count: FetchCount::Forward(count), .. } => {
                let (columns, unread) = self.loops.last_mut().ok_or_else(unexpected)?;
                let rows: Vec<_> = unread.by_ref().take(count as usize).collect();
                return Ok(Answer::Rows(Rows {
                    columns: Some(columns.clone()),
                    count: rows.len() as u64,
                    rows,
                }));
            }
            Want::Close { .. } => self.loops.truncate(self.loops.len().saturating_sub(1)),

            Want::Checkpoint => self.checkpoints.push(self.loops.len()),
            Want::Release => self.checkpoints.truncate(self.checkpoints.len().saturating_sub(1)),
            Want::Undo { number, .. } => {
                self.loops.truncate(*self.checkpoints.get(number).ok_or_else(unexpected)?);
                self.checkpoints.truncate(number);
            }

            Want::Notice(report) => {
                let is_shown = !matches!(report.level, Level::Debug | Level::Log);
                if let Some(session) = self.ctx.session.as_ref().filter(|_| is_shown) {
                    session.notice(report.message);
                }
            }
            _ => return Err(unexpected()),
        }
        Ok(Answer::Done)
    }

    fn run(&self, sql: &Sql, params: &[Datum], wanted: Wanted) -> Result<Rows, DatumError> {
        // A cast, or a statement over a record of unforeseen fields, is planned only now.
        let prepared = match sql.kept.get().and_then(|kept| kept.clone().downcast::<Prepared>().ok()) {
            Some(prepared) => prepared,
            None => prepare(sql, self.view, &mut Purity::within(self.view)).map_err(|why| {
                DatumError::FeatureNotSupported(format!("a function needs a session: {why}"))
            })?,
        };

        let mut result = Rows { columns: Some(prepared.columns.clone()), ..Rows::default() };
        rows::each_row(&prepared.plan, params, self.ctx, &mut |row| {
            result.count += 1;
            result.rows.extend((wanted != Wanted::Count).then_some(row));
            Ok(wanted != Wanted::First(result.rows.len()))
        })?;
        Ok(result)
    }
}
