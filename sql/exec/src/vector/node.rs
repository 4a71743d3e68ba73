//! An expression as a tree whose nodes each compute a vector for the rows that reach them.

use super::branches::{Branch, compact, merge};
use super::kernel::Kernel;
use super::members::Membership;
use super::values::{Values, Vector};
use crate::ExecError;
use crate::lean::Coded;
use crate::rows::row_size;
use arrow::array::{Array, ArrayRef};
use datum::{Datum, SqlType, TypeId};
use planner::pure::Pure;
use planner::rules::used_by;
use planner::{Env, Scalar, eval_in};

/// What the values that one node computes for several rows may take. Beyond it the node fails, and its rows are evaluated singly.
pub(super) const VECTOR_BYTES_MAX: usize = 16 << 20;

pub(super) enum Node {
    Column(usize, TypeId),
    /// Names no column, and is computed once for all rows.
    Constant(Scalar),
    Call(Box<Call>),
    /// AND, which a false argument decides, or OR, which a true one does.
    Junction {
        decisive: bool,
        args: Vec<Node>,
    },
    Case {
        whens: Vec<(Node, Node)>,
        otherwise: Box<Node>,
    },
    Coalesce(Vec<Node>),
}

/// A function of arguments that are evaluated first.
pub(super) struct Call {
    /// The function for the row evaluator: its columns are positions in `args`.
    scalar: Scalar,
    args: Vec<Node>,
    /// `args` are the operands of `scalar`, and not the columns that it uses.
    has_own_arguments: bool,
    kernel: Option<Kernel>,
    /// Of its results for several rows.
    bytes_max: usize,
    /// The one column on which it depends, if its arguments show that.
    only_column: Option<usize>,
}

/// The columns that a scalar uses, and the scalar over just these.
pub(crate) fn over_used(scalar: &Scalar) -> (Scalar, Vec<usize>) {
    let mut used: Vec<usize> = used_by(scalar).into_iter().collect();
    used.sort_unstable();
    let mut scalar = scalar.clone();
    scalar.transform(&mut |s| {
        if let Scalar::Column { index, .. } = s
            && let Ok(at) = used.binary_search(index)
        {
            *index = at;
        }
    });
    (scalar, used)
}

fn has_column(scalar: &Scalar) -> bool {
    scalar.any(&mut |s| matches!(s, Scalar::Column { .. }))
}

fn is_string(ty: TypeId) -> bool {
    matches!(ty, TypeId::TEXT | TypeId::VARCHAR | TypeId::BPCHAR)
}

impl Node {
    /// The tree of a scalar that calls nothing volatile.
    pub fn new(scalar: Scalar, input: &[SqlType]) -> Node {
        if !has_column(&scalar) {
            return Node::Constant(scalar);
        }

        let node = |scalar| Node::new(scalar, input);
        let nodes = |scalars: Vec<Scalar>| scalars.into_iter().map(node).collect();
        match scalar {
            Scalar::Column { index, .. } => Node::Column(index, input[index].id),
            Scalar::Relabel { arg, .. } => node(*arg),
            Scalar::Cast { cast, arg, ty, .. }
                if ty.typmod < 0
                    && cast.from != TypeId::BPCHAR
                    && is_string(cast.from)
                    && is_string(cast.to) =>
            {
                node(*arg)
            }
            Scalar::And(args) => Node::Junction { decisive: false, args: nodes(args) },
            Scalar::Or(args) => Node::Junction { decisive: true, args: nodes(args) },
            Scalar::Case { whens, otherwise, .. } => Node::Case {
                whens: whens.into_iter().map(|(condition, result)| (node(condition), node(result))).collect(),
                otherwise: Box::new(node(*otherwise)),
            },
            Scalar::Coalesce { args, .. } => Node::Coalesce(nodes(args)),
            Scalar::InList { operator, all, .. } | Scalar::Quantified { operator, all, .. }
                if !scalar.children()[1..].iter().any(|item| has_column(item)) =>
            {
                Node::call(scalar, 1, Membership::of(operator, all).map(Kernel::Member), input)
            }
            // These skip some of their children, or give them more to see than the row.
            Scalar::InList { .. }
            | Scalar::Let { .. }
            | Scalar::RowCompare { .. }
            | Scalar::WholeRow { .. } => Node::by_rows(&scalar, input, VECTOR_BYTES_MAX),
            Scalar::Call { function, .. } if std::ptr::eq(function, &planner::eval::FAILS) => {
                Node::by_rows(&scalar, input, VECTOR_BYTES_MAX)
            }
            _ => {
                let kernel = Kernel::of(&scalar);
                Node::call(scalar, usize::MAX, kernel, input)
            }
        }
    }

    /// Leaves all of a scalar to the row evaluator.
    pub fn by_rows(scalar: &Scalar, input: &[SqlType], bytes_max: usize) -> Node {
        let (scalar, used) = over_used(scalar);
        let args = used.into_iter().map(|index| Node::Column(index, input[index].id)).collect();
        Node::Call(Box::new(Call {
            scalar,
            args,
            has_own_arguments: false,
            kernel: None,
            bytes_max,
            only_column: None,
        }))
    }

    /// Takes the first `args_max` children out of a scalar as its arguments.
    fn call(mut scalar: Scalar, args_max: usize, kernel: Option<Kernel>, input: &[SqlType]) -> Node {
        let mut args = Vec::new();
        scalar.for_each_child_mut(&mut |child| {
            if args.len() < args_max {
                let column = Scalar::column(args.len(), child.ty());
                args.push(Node::new(std::mem::replace(child, column), input));
            }
        });

        let mut columns = args.iter().filter(|arg| !matches!(arg, Node::Constant(_))).map(Node::only_column);
        let only_column = columns.next().flatten().filter(|first| columns.all(|other| other == Some(*first)));
        Node::Call(Box::new(Call {
            scalar,
            args,
            only_column,
            has_own_arguments: true,
            kernel,
            bytes_max: VECTOR_BYTES_MAX,
        }))
    }

    fn only_column(&self) -> Option<usize> {
        match self {
            Node::Column(index, _) => Some(*index),
            Node::Call(call) => call.only_column,
            _ => None,
        }
    }

    /// Its values for `rows`, of which there is at least one.
    pub fn evaluate<'a>(
        &self,
        columns: &'a [ArrayRef],
        rows: &[u32],
        env: &Env<'_>,
    ) -> Result<Vector<'a>, ExecError> {
        let evaluate = |node: &Node, rows: &[u32]| node.evaluate(columns, rows, env);
        match self {
            Node::Column(index, ty) => Vector::read(columns[*index].as_ref(), *ty, rows),
            Node::Constant(scalar) => Ok(Vector::from_datums(vec![eval_in(scalar, &[], env)?])),
            Node::Call(call) => match call.by_dictionary(columns, rows, env) {
                Some(verdicts) => Ok(verdicts),
                None => call.evaluate(rows, env, &evaluate),
            },
            Node::Junction { decisive, args } => junction(*decisive, args, rows, &evaluate),
            Node::Case { whens, otherwise } => case(whens, otherwise, rows, &evaluate),
            Node::Coalesce(args) => coalesce(args, rows, &evaluate),
        }
    }
}

type Evaluate<'e, 'a> = &'e dyn Fn(&Node, &[u32]) -> Result<Vector<'a>, ExecError>;

impl Call {
    /// Tests each text of a dictionary once, if it is a condition on one such column and the rows are more. `None` also if a text
    /// fails: no row may have it.
    fn by_dictionary<'a>(&self, columns: &[ArrayRef], rows: &[u32], env: &Env<'_>) -> Option<Vector<'a>> {
        let at = self.only_column?;
        let coded = Coded::of(columns[at].as_ref())?;
        let len = coded.dictionary.len();
        if self.scalar.ty().id != TypeId::BOOL || len >= rows.len() || coded.codes.null_count() > 0 {
            return None;
        }

        let mut distinct = columns.to_vec();
        distinct[at] = coded.dictionary.clone();
        let evaluate = |node: &Node, rows: &[u32]| node.evaluate(&distinct, rows, env);
        let all: Vec<u32> = (0..len as u32).collect();
        let Vector { values: Values::Bool(verdicts), nulls } = self.evaluate(&all, env, &evaluate).ok()?
        else {
            return None;
        };

        let codes: Vec<u32> = rows.iter().map(|row| coded.codes.value(*row as usize).into()).collect();
        Some(Vector { values: Values::Bool(verdicts), nulls }.take(&codes))
    }

    fn evaluate<'a>(
        &self,
        rows: &[u32],
        env: &Env<'_>,
        evaluate: Evaluate<'_, 'a>,
    ) -> Result<Vector<'a>, ExecError> {
        let mut args = Vec::with_capacity(self.args.len());
        for arg in &self.args {
            args.push(evaluate(arg, rows)?);
        }
        datum::budget::spend(rows.len())?;
        match self.kernel.as_ref().and_then(|kernel| kernel.apply(&self.scalar, &args, env)) {
            Some(result) => Ok(result),
            None => match &self.scalar {
                Scalar::Pure { routine, .. } if routine.body.is_batched() && self.has_own_arguments => {
                    self.at_once(routine, &args, rows.len(), env)
                }
                _ => self.row_by_row(&args, rows.len(), env),
            },
        }
    }

    fn at_once<'a>(
        &self,
        routine: &Pure,
        args: &[Vector<'_>],
        len: usize,
        env: &Env<'_>,
    ) -> Result<Vector<'a>, ExecError> {
        let row =
            |row: usize| args.iter().map(|arg| arg.datum(row.min(arg.len() - 1)).into_owned()).collect();
        let rows: Vec<Vec<Datum>> = (0..len).map(row).collect();
        let results = routine.call_rows(&rows.iter().map(Vec::as_slice).collect::<Vec<_>>(), env.ctx)?;

        if row_size(&results) > self.bytes_max && len > 1 {
            return Err(ExecError::MemoryExceeded { limit_bytes: self.bytes_max });
        }
        Ok(Vector::from_datums(results))
    }

    fn row_by_row<'a>(
        &self,
        args: &[Vector<'_>],
        len: usize,
        env: &Env<'_>,
    ) -> Result<Vector<'a>, ExecError> {
        let mut values = vec![Datum::Null; args.len()];
        let (mut results, mut size_bytes) = (Vec::with_capacity(len), 0);
        for row in 0..len {
            for (value, arg) in values.iter_mut().zip(args).filter(|(_, arg)| row < arg.len()) {
                *value = arg.datum(row).into_owned();
            }
            results.push(eval_in(&self.scalar, &values, env)?);

            size_bytes += row_size(&results[row..]);
            if size_bytes > self.bytes_max && len > 1 {
                return Err(ExecError::MemoryExceeded { limit_bytes: self.bytes_max });
            }
        }
        Ok(Vector::from_datums(results))
    }
}

fn junction<'a>(
    decisive: bool,
    args: &[Node],
    rows: &[u32],
    evaluate: Evaluate<'_, 'a>,
) -> Result<Vector<'a>, ExecError> {
    // A NULL decides nothing, so its row goes on to the next argument.
    let mut open = Branch::all(rows);
    let mut met_null: Option<Vec<bool>> = None;
    for arg in args {
        if open.rows.is_empty() {
            break;
        }
        let vector = evaluate(arg, &open.rows)?;
        if vector.nulls.is_some() {
            let met_null = met_null.get_or_insert_with(|| vec![false; rows.len()]);
            for (row, place) in open.places.iter().enumerate() {
                met_null[*place as usize] |= vector.is_null(row);
            }
        }
        open.remove(&vector.equals(decisive, open.rows.len()));
    }

    let mut results = vec![decisive; rows.len()];
    open.places.iter().for_each(|place| results[*place as usize] = !decisive);
    let is_unknown = |(met_null, result): (bool, &bool)| met_null && *result != decisive;
    let nulls = met_null.map(|met_null| met_null.into_iter().zip(&results).map(is_unknown).collect());
    Ok(Vector { values: Values::Bool(results), nulls })
}

fn case<'a>(
    whens: &[(Node, Node)],
    otherwise: &Node,
    rows: &[u32],
    evaluate: Evaluate<'_, 'a>,
) -> Result<Vector<'a>, ExecError> {
    let (mut open, mut parts) = (Branch::all(rows), Vec::new());
    for (condition, result) in whens {
        let holds = evaluate(condition, &open.rows)?.equals(true, open.rows.len());
        let taken = open.marked(&holds);
        if taken.rows.is_empty() {
            continue;
        }

        parts.push((taken.places, evaluate(result, &taken.rows)?));
        open.remove(&holds);
        if open.rows.is_empty() {
            return Ok(merge(rows.len(), parts));
        }
    }

    parts.push((open.places, evaluate(otherwise, &open.rows)?));
    Ok(merge(rows.len(), parts))
}

fn coalesce<'a>(args: &[Node], rows: &[u32], evaluate: Evaluate<'_, 'a>) -> Result<Vector<'a>, ExecError> {
    let (mut open, mut parts) = (Branch::all(rows), Vec::new());
    for arg in args {
        let vector = evaluate(arg, &open.rows)?;
        let has_value: Vec<bool> = (0..open.rows.len()).map(|row| !vector.is_null(row)).collect();
        if !has_value.contains(&false) {
            parts.push((open.places, vector));
            break;
        }

        let all: Vec<u32> = (0..open.rows.len() as u32).collect();
        let taken = compact(&all, &has_value, true);
        if !taken.is_empty() {
            parts.push((compact(&open.places, &has_value, true), vector.take(&taken)));
            open.remove(&has_value);
        }
    }
    Ok(merge(rows.len(), parts))
}
