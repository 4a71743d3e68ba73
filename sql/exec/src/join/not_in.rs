//! NOT IN as an anti join in which an unknown comparison keeps a row out.

use crate::ExecError;
use crate::key::common;
use crate::rows::{Node, Row, later, only};
use crate::scope::Scope;
use planner::Scalar;
use planner::plan::{Join, Rel};

/// A left row stays if for each right row the condition is false (not NULL).
pub(super) fn lower(rel: &Rel, j: &Join, scope: &Scope) -> Result<Node, ExecError> {
    let mut tests: Vec<Scalar> = j.on.iter().map(|k| k.as_condition(j.left.columns.len())).collect();
    tests.extend(j.residual.clone());
    let test = Scalar::conjunction(tests).unwrap_or_else(|| Scalar::bool(true));
    let (output, s) = (j.output.clone(), scope.clone());
    let simple = j.on.len() == 1 && j.residual.is_none();
    let simple = simple.then(|| (j.on[0].clone(), common(j.on[0].left.ty().id, j.on[0].right.ty().id)));

    scope.node("NullAwareAntiJoin", rel, &[&j.left, &j.right], move |mut inputs| {
        let (s, test, output, simple) = (s.clone(), test.clone(), output.clone(), simple.clone());
        let right = inputs.pop();
        let left = only(inputs);
        later(async move {
            let Some(right) = right else { return Ok(left) };
            let held = s.gather(right, "anti join").await?;

            // With one key and no other condition, a set saves comparing each pair of rows.
            let mut keys = None;
            if let Some((key, Some(target))) = &simple {
                let mut set = std::collections::HashSet::new();
                let mut null = false;
                for row in held.rows.iter() {
                    datum::budget::poll()?;
                    let v = s.eval(&key.right, row)?;
                    null |= v.is_null();
                    set.insert(crate::key::value_key(&v, *target));
                }
                keys = Some((key.left.clone(), *target, set, null));
            }

            Ok(crate::rows::each(left, move |batch| {
                let mut out = Vec::new();
                for row in batch {
                    let stays = if held.rows.is_empty() {
                        true
                    } else if let Some((left, target, set, null)) = &keys {
                        let v = s.eval(left, &row)?;
                        !v.is_null() && !null && !set.contains(&crate::key::value_key(&v, *target))
                    } else {
                        let mut all_false = true;
                        for other in held.rows.iter() {
                            datum::budget::poll()?;
                            let both: Row = row.iter().chain(other).cloned().collect();
                            if s.eval(&test, &both)?.as_bool() != Some(false) {
                                all_false = false;
                                break;
                            }
                        }
                        all_false
                    };
                    if stays {
                        out.push(output.iter().map(|p| row[*p].clone()).collect());
                    }
                }
                Ok(out)
            }))
        })
    })
}
