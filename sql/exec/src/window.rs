//! The operator of window functions. It gathers their rows, and `planner::eval::window` computes their values.

mod stream;

use crate::ExecError;
use crate::rows::{Node, Row, chunks, later, only};
use crate::scope::Scope;
use planner::plan::{Rel, WindowRel};
use std::sync::Arc;

pub(crate) fn lower(rel: &Rel, w: &WindowRel, scope: &Scope) -> Result<Node, ExecError> {
    let (w, s) = (Arc::new(w.clone()), scope.clone());
    scope.node("Window", rel, &[&w.clone().input], move |inputs| {
        let (w, s, input) = (w.clone(), s.clone(), only(inputs));
        if w.is_sorted {
            return stream::rows(w, s, input, compute);
        }
        later(async move {
            let rows = s.gather(input, "window").await?;
            Ok(chunks(compute(&w, &s, &rows.rows)?))
        })
    })
}

fn compute(window: &WindowRel, scope: &Scope, rows: &[Row]) -> Result<Vec<Row>, ExecError> {
    Ok(scope.with_env(|env| planner::eval::window::compute(window, env, rows))?)
}
