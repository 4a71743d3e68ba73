//! Which expressions give the same in a cell as in the session, once the gateway has computed what depends on no row.

use crate::eval::{Env, FAILS, eval_in};
use crate::rules::is_volatile;
use crate::scalar::Scalar;
use datum::{Datum, Function, TypeId};

/// How deep the expressions of a program may nest.
pub(crate) const DEPTH_MAX: usize = 48;

/// A number says how large their results are, so a block of rows could exhaust a cell's memory.
const UNBOUNDED: [&str; 10] = [
    "repeat",
    "lpad",
    "rpad",
    "array_fill",
    "format",
    "crypt",
    "pgp_sym_decrypt",
    "pgp_sym_decrypt_bytea",
    "pgp_pub_decrypt",
    "pgp_pub_decrypt_bytea",
];

/// Whether a cell can evaluate it after [`with_values`].
pub fn is_portable(scalar: &Scalar) -> bool {
    !is_volatile(scalar) && is_portable_within(scalar, DEPTH_MAX)
}

fn is_portable_within(scalar: &Scalar, depth: usize) -> bool {
    if depth == 0 {
        return false;
    }
    !reads_row(scalar)
        || needs_no_session(scalar) && scalar.children().into_iter().all(|c| is_portable_within(c, depth - 1))
}

/// Replaces what depends on no row by its value. What fails stays, because no row may ever reach it.
pub fn with_values(scalar: &mut Scalar, env: &Env<'_>) {
    if scalar.as_const().is_some() {
        return;
    }
    if !reads_row(scalar)
        && let Ok(value) = eval_in(scalar, &[], env)
    {
        *scalar = Scalar::constant(value, scalar.ty());
        return;
    }
    scalar.for_each_child_mut(&mut |child| with_values(child, env));
}

fn reads_row(scalar: &Scalar) -> bool {
    scalar.any(&mut |part| matches!(part, Scalar::Column { .. } | Scalar::Operand { .. }))
}

/// Of one node, without its operands. The wire format has exactly these nodes.
pub(crate) fn needs_no_session(scalar: &Scalar) -> bool {
    let is_known = match scalar {
        Scalar::Const { .. } | Scalar::Column { .. } => return true,
        _ if crate::eval::incomparable::is_comparison(scalar) => false,
        _ if crate::bind::locale::reads_locale(scalar) => false,
        Scalar::Call { function, .. } => is_self_contained(function),
        Scalar::CastViaText { ty, .. } => ty.id.catalog_type().is_none(),
        Scalar::Operator { operator, .. } => !datum::search::operator_reads_setting(operator),
        Scalar::Cast { .. }
        | Scalar::Relabel { .. }
        | Scalar::CastArray { .. }
        | Scalar::Typmod { .. }
        | Scalar::And(_)
        | Scalar::Or(_)
        | Scalar::Not(_)
        | Scalar::IsNull { .. }
        | Scalar::IsBool { .. }
        | Scalar::IsDistinct { .. }
        | Scalar::Case { .. }
        | Scalar::Let { .. }
        | Scalar::Operand { .. }
        | Scalar::Coalesce { .. }
        | Scalar::NullIf { .. }
        | Scalar::MinMax { .. }
        | Scalar::InList { .. }
        | Scalar::Quantified { .. }
        | Scalar::Array { .. }
        | Scalar::Subscript { .. }
        | Scalar::RowCompare { .. } => true,
        Scalar::Outer { .. }
        | Scalar::Param { .. }
        | Scalar::Slot { .. }
        | Scalar::Routine { .. }
        | Scalar::Pure { .. }
        | Scalar::Checked { .. }
        | Scalar::Row(_)
        | Scalar::WholeRow { .. }
        | Scalar::Field { .. }
        | Scalar::Subquery(_)
        | Scalar::Placeholder { .. } => false,
    };
    let is_call =
        matches!(scalar, Scalar::Call { function, .. } if function.args.first() == Some(&TypeId::REGCONFIG));
    let parts =
        scalar.children().into_iter().filter(|child| !(is_call && is_predefined_configuration(child)));
    is_known && parts.chain([scalar]).all(|part| is_known_to_cells(part.ty().id))
}

/// Cells of release 0.6 do not know nested arrays, nor those of 0.8 the later types. Reading `xml` takes the session's `xmloption` too.
/// The types of text search are of use only with their functions, and a cell that lacks one leaves the work to the gateway.
/// No database has an extension before all cells do.
fn is_known_to_cells(ty: TypeId) -> bool {
    matches!(ty, TypeId::TSVECTOR | TypeId::TSQUERY)
        || ty.is_of_extension()
        || !may_print_names(ty) && !ty.is_nested_array() && ty.since() == datum::Release::Earlier
}

fn is_predefined_configuration(scalar: &Scalar) -> bool {
    let is_predefined = |oid: u32| datum::search::predefined().iter().any(|own| own.oid == oid);
    scalar.ty().id == TypeId::REGCONFIG
        && matches!(scalar.as_const(), Some(Datum::Oid(oid)) if is_predefined(*oid))
}

fn is_self_contained(function: &Function) -> bool {
    !datum::functions::asks_session(function)
        && !UNBOUNDED.contains(&function.name)
        && !std::ptr::eq(function, &FAILS)
}

/// Without a session these print as numbers, and nothing fails.
fn may_print_names(ty: TypeId) -> bool {
    let ty = ty.innermost();
    ty.is_reg() || ty.is_row()
}
