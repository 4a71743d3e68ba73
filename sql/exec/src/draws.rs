//! Allocates sequence values for a whole batch of a select list, so that its rows need not wait for the session.

use crate::ExecError;
use crate::rows::RowStream;
use crate::scope::Scope;
use datum::{Datum, Function};
use futures::{StreamExt, TryStreamExt};
use planner::Scalar;
use planner::calls::{Wait, Wanted};
use planner::rules::{is_volatile, used_by};
use std::sync::Arc;

/// Passes each batch on once the session has the values that `exprs` are certain to draw for it.
pub(crate) fn with_values_for(input: RowStream, exprs: &[Scalar], scope: &Scope) -> RowStream {
    let calls: Arc<[(&'static Function, u32)]> =
        exprs.iter().filter_map(|expr| drawn_by(expr, scope)).collect();
    if calls.is_empty() {
        return input;
    }

    let (scope, mut is_used) = (scope.clone(), false);
    let batches = input.and_then(move |batch| {
        let (scope, calls, is_first) = (scope.clone(), calls.clone(), !std::mem::replace(&mut is_used, true));
        async move {
            if is_first {
                for &(_, id) in calls.iter() {
                    scope.ask(Wanted::Wait(Wait::SequenceUse(id))).await?;
                }
            }
            let source = &scope.run.ctx.source;
            source.draw(&calls, batch.len()).await.map_err(|error| ExecError::Source(error.into()))?;
            Ok(batch)
        }
    });
    batches.boxed()
}

/// The function and the sequence of an expression that is `nextval` of one sequence, perhaps converted.
fn drawn_by(expr: &Scalar, scope: &Scope) -> Option<(&'static Function, u32)> {
    match expr {
        Scalar::Cast { arg, .. } | Scalar::Relabel { arg, .. } => drawn_by(arg, scope),
        Scalar::Call { function, args, .. } if function.name == "nextval" => {
            let named = args.first().filter(|arg| used_by(arg).is_empty() && !is_volatile(arg))?;
            if let Ok(Datum::Oid(id)) = scope.eval(named, &[]) { Some((*function, id)) } else { None }
        }
        _ => None,
    }
}
