//! Finds the expressions that read `lc_monetary`, `lc_numeric` or `lc_time`. Only the session knows these, so such an expression is
//! neither folded nor sent to a cell.

use crate::scalar::Scalar;
use datum::format::locale::{Category, of_session};
use datum::format::may_read_locale;
use datum::{Datum, DatumError, EvalContext, TypeId};

fn is_money(ty: TypeId) -> bool {
    ty.innermost() == TypeId::MONEY
}

/// Whether this node itself may read one.
pub(crate) fn reads_locale(scalar: &Scalar) -> bool {
    match scalar {
        Scalar::Cast { arg, ty, .. }
        | Scalar::CastArray { arg, ty, .. }
        | Scalar::CastViaText { arg, ty } => is_money(arg.ty().id) != is_money(ty.id),
        Scalar::Call { function, args, .. }
            if may_read_locale(function, args.last().and_then(Scalar::as_const).and_then(Datum::as_str)) =>
        {
            true
        }
        // Text and JSON are made of an amount by its output function.
        Scalar::Call { args, ty, .. } | Scalar::Operator { args, ty, .. } => {
            matches!(ty.id, TypeId::TEXT | TypeId::JSON | TypeId::JSONB)
                && args.iter().any(|arg| is_money(arg.ty().id))
        }
        _ => false,
    }
}

/// Checks an expression that a job will evaluate without the session, and therefore under the locale C.
///
/// # Errors
/// `FeatureNotSupported`: it reads a locale, and one of the session's is not known.
pub fn check_for_job(value: &Scalar, ctx: &EvalContext) -> Result<(), DatumError> {
    if !value.any(&mut |part| reads_locale(part)) {
        return Ok(());
    }
    let categories = [Category::Monetary, Category::Numeric, Category::Time];
    categories.into_iter().try_for_each(|category| of_session(ctx, category).map(drop))
}

/// Whether the locale decides what a literal means.
pub(super) fn depends_on_locale(ty: TypeId, text: &str) -> bool {
    is_money(ty) && text.contains(['.', ','])
}
