//! Enum support functions and operators (manual 9.10). The binder gives a value for each NULL: without one nothing would
//! tell the type.

use super::args::{get, pure};
use super::ns;
use crate::function::{Function, Operator};
use crate::operators::op;
use crate::{Datum, DatumError, EnumValue, EvalContext, TypeId as T};

/// All values of the type of the first argument.
fn members<'a>(ctx: &'a EvalContext, args: &[Datum]) -> Result<&'a [EnumValue], DatumError> {
    let value: &EnumValue = get(args, 0)?;
    Ok(ctx.enums.get(value.ty)?.members())
}
fn one(member: Option<&EnumValue>) -> Datum {
    member.cloned().map_or(Datum::Null, Datum::Enum)
}
fn enum_first(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(one(members(ctx, args)?.first()))
}
fn enum_last(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(one(members(ctx, args)?.last()))
}
/// From the first argument to the second, both included.
fn enum_range(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let from: &EnumValue = get(args, 0)?;
    let to: Option<&EnumValue> = if args.len() > 1 { Some(get(args, 1)?) } else { None };
    let within = |m: &&EnumValue| match to {
        Some(to) => m.place() >= from.place() && m.place() <= to.place(),
        None => true,
    };
    let found = members(ctx, args)?.iter().filter(within).cloned().map(Datum::Enum);
    Ok(Datum::array(from.ty, found.collect()))
}

pub static FUNCTIONS: &[Function] = &[
    ns(3528, "enum_first", &[T::ANYENUM], T::ANYENUM, enum_first),
    ns(3529, "enum_last", &[T::ANYENUM], T::ANYENUM, enum_last),
    ns(3530, "enum_range", &[T::ANYENUM, T::ANYENUM], T::ANYARRAY, enum_range),
    ns(3531, "enum_range", &[T::ANYENUM], T::ANYARRAY, enum_range),
];

macro_rules! compare {
    ($oid:literal, $name:literal, $test:tt) => {
        op(
            $oid,
            $name,
            Some(T::ANYENUM),
            T::ANYENUM,
            T::BOOL,
            pure!(|a: &EnumValue, b: &EnumValue| a.place() $test b.place()),
        )
    };
}
pub static OPERATORS: &[Operator] = &[
    compare!(3516, "=", ==),
    compare!(3517, "<>", !=),
    compare!(3518, "<", <),
    compare!(3519, ">", >),
    compare!(3520, "<=", <=),
    compare!(3521, ">=", >=),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EnumType, text_format};

    #[test]
    fn ranges_follow_the_declared_order() {
        let mood = T(16_384);
        let mut ctx = EvalContext::default();
        ctx.enums.insert(EnumType::new(mood, [("P", "sad"), ("8", "zest"), ("g", "ok")]));
        let value = |label| text_format::input(mood.plain(), label, &ctx).unwrap();
        let shown = |v: Datum| text_format::output(&v, v.natural_type(), &ctx);
        assert_eq!(shown(enum_range(&ctx, &[value("ok")]).unwrap()), "{zest,sad,ok}");
        assert_eq!(shown(enum_range(&ctx, &[value("sad"), value("ok")]).unwrap()), "{sad,ok}");
        assert_eq!(shown(enum_range(&ctx, &[value("ok"), value("sad")]).unwrap()), "{}");
        assert_eq!(shown(enum_first(&ctx, &[value("ok")]).unwrap()), "zest");
        assert_eq!(shown(enum_last(&ctx, &[value("sad")]).unwrap()), "ok");
    }
}
