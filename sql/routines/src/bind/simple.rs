//! Sites that the machine evaluates itself: select lists without a table, a subquery, or a call that may have to wait.

use super::sites::{Parameter, Typed};
use crate::error::Result;
use datum::record::RowType;
use datum::{Function, SqlType, TypeId};
use planner::bind::routines::procedure_outputs;
use planner::parse::ast::{Call, ExprKind, StatementKind};
use planner::parse::ddl::Session;
use planner::pure::{OF_CHANCE, OF_SESSION};
use planner::{CatalogView, Scalar};
use std::sync::Arc;

/// Functions that ask the session, but never wait, change nothing, and need nothing loaded.
const ANSWERED_AT_ONCE: [&[&str]; 3] = [&OF_SESSION, &OF_CHANCE, &["name_byte", "pg_trigger_depth"]];

pub enum Evaluation {
    /// The variables are the slots of the expressions.
    Simple {
        columns: Arc<RowType>,
        values: Vec<Scalar>,
    },
    /// A select list that only a statement can evaluate. PostgreSQL would need none, so CONTEXT does not mention it.
    Calling,
    Call {
        outputs: Vec<Output>,
    },
    Statement,
}

/// An output parameter of the procedure that a CALL names.
pub struct Output {
    /// As an error calls it.
    pub parameter: String,
    /// Its argument, if that is a name.
    pub argument: Option<Vec<String>>,
}

impl Evaluation {
    /// # Errors
    /// Those of binding.
    pub fn of(typed: &Typed, catalog: &dyn CatalogView) -> Result<Evaluation> {
        if let StatementKind::Session(session) = &typed.sql.statement.kind
            && let Session::Call(call, _) = &**session
        {
            let outputs = procedure_outputs(&typed.sql.statement, catalog, &typed.sql.types)?;
            return Ok(Evaluation::Call {
                outputs: outputs.into_iter().map(|own| output(call, own)).collect(),
            });
        }

        let Some(list) = select_list(typed, catalog)? else { return Ok(Evaluation::Statement) };
        if list.iter().any(|(_, value)| value.any(&mut needs_statement)) {
            return Ok(Evaluation::Calling);
        }

        let (names, values): (Vec<_>, Vec<_>) = list.into_iter().unzip();
        let columns = RowType::anonymous(names.into(), values.iter().map(Scalar::ty).collect());
        Ok(Evaluation::Simple { columns: Arc::new(columns), values })
    }
}

fn output(call: &Call, (name, place): (String, Option<usize>)) -> Output {
    let argument = place.and_then(|place| match &call.args.get(place)?.expr.kind {
        ExprKind::Column(name) => Some(name.clone()),
        ExprKind::Param(number) => Some(vec![format!("${number}")]),
        _ => None,
    });
    let parameter = match place {
        Some(place) if name.is_empty() => (place + 1).to_string(),
        _ => format!("\"{name}\""),
    };
    Output { parameter, argument }
}

/// The named values of a select list, with the variables as its slots.
///
/// # Errors
/// Those of binding.
fn select_list(typed: &Typed, catalog: &dyn CatalogView) -> Result<Option<Vec<(Arc<str>, Scalar)>>> {
    let mut list = planner::bind::variables::select_list(&typed.sql.statement, catalog, &typed.sql.types)?;
    for (_, value) in list.iter_mut().flatten() {
        value.transform(&mut |part| put_slot(part, &typed.parameters));
        keep_field_types(value);
    }
    Ok(list)
}

fn put_slot(part: &mut Scalar, parameters: &[Parameter]) {
    let Scalar::Param { index, ty } = *part else { return };
    match parameters.get(index) {
        Some(&Parameter::Variable(index)) => *part = Scalar::Slot { index, ty },
        Some(&Parameter::Field(variable, index)) => {
            let arg = Box::new(Scalar::Slot { index: variable, ty: TypeId::RECORD.plain() });
            *part = Scalar::Field { arg, index, ty };
        }
        _ => {}
    }
}

/// The value of ROW would not tell the types of its fields, which a record variable must know.
fn keep_field_types(value: &mut Scalar) {
    let Scalar::Row(fields) = value else { return };
    let settled = |ty: SqlType| if ty.id == TypeId::UNKNOWN { TypeId::TEXT.plain() } else { ty };
    let row_type = Arc::new(RowType::unnamed(fields.iter().map(Scalar::ty).map(settled).collect()));
    *value = Scalar::WholeRow { row_type, fields: std::mem::take(fields), witness: None };
}

/// Of one node. The name of a relation or a type is read only after a statement has had it loaded.
fn needs_statement(part: &Scalar) -> bool {
    let may_wait = |function: &Function| {
        datum::functions::asks_session(function)
            && !ANSWERED_AT_ONCE.iter().any(|names| names.contains(&function.name))
    };
    let has_name = |own: &Scalar| {
        let ty = own.ty().id.innermost();
        ty.is_reg() && !(ty.names_search_object() && own.as_const().is_some())
    };
    match part {
        Scalar::Call { function, .. } if may_wait(function) => true,
        Scalar::Routine { .. } => true,
        Scalar::Checked { .. } if planner::calls::suspends(part) => true,
        Scalar::Const { .. } | Scalar::Slot { .. } => false,
        _ => part.children().into_iter().chain([part]).any(has_name),
    }
}
