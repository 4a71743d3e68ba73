//! What the generated columns of new rows hold. A policy or a function of WebAssembly is asked about many rows at once; everything else
//! is computed row by row.

use super::eval::{Env, eval};
use crate::policy::NEW_SHARD_KEY;
use datum::{Datum, DatumError};
use planner::Scalar;
use planner::plan::Generated;

/// Answers a policy's function for the arguments of each row.
pub type Ask<'a> = &'a dyn Fn(&str, &[&[Datum]]) -> Result<Vec<Datum>, DatumError>;

/// Fills the generated columns of rows that are about to be written.
///
/// # Errors
/// For the client: what an expression says of these values.
pub fn compute(generated: &[Generated], rows: &mut [Vec<Datum>], env: Env<'_>) -> Result<(), DatumError> {
    compute_by(generated, rows, env, &|function, questions| {
        let function = if function == "policy_shard_key" { NEW_SHARD_KEY } else { function };
        match &env.ctx.session {
            Some(session) => session.catalog_function_of_rows(function, questions),
            None => Err(DatumError::Internal("a policy is asked outside a session".into())),
        }
    })
}

/// As `compute`, for whoever has no session.
///
/// # Errors
/// As `compute`.
pub fn compute_by(
    generated: &[Generated],
    rows: &mut [Vec<Datum>],
    env: Env<'_>,
    ask: Ask<'_>,
) -> Result<(), DatumError> {
    let width = rows.first().map_or(0, Vec::len);
    for g in generated {
        if let Scalar::Pure { routine, args, .. } = &g.value
            && routine.body.is_batched()
        {
            let of_row =
                |row: &Vec<Datum>| args.iter().map(|arg| eval(arg, row, env)).collect::<Result<Vec<_>, _>>();
            let values = rows.iter().map(of_row).collect::<Result<Vec<_>, _>>()?;
            let results =
                routine.call_rows(&values.iter().map(Vec::as_slice).collect::<Vec<_>>(), env.ctx)?;
            rows.iter_mut().zip(results).for_each(|(row, result)| row[g.column] = result);
            continue;
        }
        match Asked::of(&g.value, width) {
            Some(asked) => asked.compute(g.column, rows, env, ask)?,
            None => {
                for row in &mut *rows {
                    row[g.column] = eval(&g.value, row, env)?;
                }
            }
        }
    }
    Ok(())
}

/// Whether modules are asked about new rows: many at once take little longer than one.
pub fn asks_policies(generated: &[Generated]) -> bool {
    let is_batched =
        |value: &Scalar| matches!(value, Scalar::Pure { routine, .. } if routine.body.is_batched());
    generated.iter().any(|g| is_batched(&g.value) || g.value.any(&mut |s| is_policy(s)))
}
fn is_policy(s: &Scalar) -> bool {
    matches!(s, Scalar::Call { function, .. } if function.name.starts_with("policy_"))
}

/// An expression around the call of a policy.
struct Asked {
    function: &'static str,
    args: Vec<Scalar>,
    /// The expression over a row that has the policy's answer as its last column.
    rest: Scalar,
}

impl Asked {
    fn of(value: &Scalar, width: usize) -> Option<Asked> {
        if !value.any(&mut |s| is_policy(s)) {
            return None;
        }
        let (mut rest, mut call) = (value.clone(), None);
        rest.transform(&mut |s| {
            if is_policy(s) && call.is_none() {
                let answer = Scalar::column(width, s.ty());
                call = Some(std::mem::replace(s, answer));
            }
        });
        let Some(Scalar::Call { function, args, .. }) = call else { return None };
        Some(Asked { function: function.name, args, rest })
    }
    fn compute(
        &self,
        column: usize,
        rows: &mut [Vec<Datum>],
        env: Env<'_>,
        ask: Ask<'_>,
    ) -> Result<(), DatumError> {
        let mut values = Vec::with_capacity(rows.len() * self.args.len());
        for row in &*rows {
            for arg in &self.args {
                values.push(eval(arg, row, env)?);
            }
        }
        // There is one argument at least: the module.
        let questions: Vec<&[Datum]> = values.chunks_exact(self.args.len()).collect();
        let answers = ask(self.function, &questions)?;
        let is_answer = matches!(self.rest, Scalar::Column { .. });
        for (row, answer) in rows.iter_mut().zip(answers) {
            if is_answer {
                row[column] = answer;
                continue;
            }
            row.push(answer);
            let value = eval(&self.rest, row, env);
            row.pop();
            row[column] = value?;
        }
        Ok(())
    }
}
