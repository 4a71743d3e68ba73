//! The functions behind the system column `ctid`, which is a row's key and stamp as a `tid`. SQL cannot call them by name, and they never fail.

use super::xmin::has_version_identity;
use super::{f, ns, variadic};
use crate::function::Function;
use crate::packed::tid;
use crate::{Datum, DatumError, EvalContext, TypeId as T, binary_format, key};

/// Takes the columns of a key. Different keys of one table give different results.
pub static OF_KEY: Function = variadic(f(0, "ctid", &[T::ANY], T::TID, of_key));
/// Takes the result of `OF_KEY`, and the row's stamp or NULL.
pub static OF_VERSION: Function = ns(0, "ctid_version", &[T::TID, T::INT8], T::TID, of_version);
/// Takes a `ctid` and the types of the first columns of its key, and gives the last of these columns; NULL if it has none such.
/// Of an array it gives the array of what it finds.
pub static KEY_COLUMN: Function = variadic(f(0, "ctid_key", &[T::ANY, T::OID], T::ANYELEMENT, key_column));

/// Whether `KEY_COLUMN` reads columns of the type. Their keys decode to an equal value, and decoding what a client made up is cheap.
pub fn is_recoverable(ty: T) -> bool {
    let is_integer = matches!(ty, T::INT2 | T::INT4 | T::INT8 | T::OID | T::BOOL);
    let is_string = matches!(ty, T::TEXT | T::VARCHAR | T::BPCHAR | T::NAME | T::CHAR | T::BYTEA | T::UUID);
    let is_number = matches!(ty, T::NUMERIC | T::FLOAT4 | T::FLOAT8 | T::MONEY | T::PG_LSN);
    let is_time = matches!(ty, T::DATE | T::TIMESTAMP | T::TIMESTAMPTZ | T::TIME | T::INTERVAL);
    let is_address = matches!(ty, T::INET | T::CIDR | T::MACADDR | T::MACADDR8);
    is_integer || is_string || is_number || is_time || is_address || ty.is_enum()
}

/// Whether a value is or contains a `tid` in the long form, which release 0.7 cannot read.
pub fn holds_long_form(value: &Datum) -> bool {
    match value {
        Datum::Packed(T::TID, bytes) => tid::key(bytes).is_some(),
        Datum::Array(array) if array.element == T::TID || array.element.is_row() => {
            array.values.iter().any(holds_long_form)
        }
        Datum::Record(fields) => fields.iter().any(holds_long_form),
        _ => false,
    }
}

/// The bytes of the result of `OF_KEY`.
pub fn key_bytes(columns: &[Datum]) -> Vec<u8> {
    let short = match columns {
        [only @ (Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_))] => {
            only.as_i64().and_then(tid::of_integer)
        }
        _ => None,
    };
    short.unwrap_or_else(|| {
        let mut encoded = Vec::new();
        columns.iter().for_each(|value| key::encode(&mut encoded, T::UNKNOWN, value));
        tid::of_key(&encoded)
    })
}

fn of_key(_: &EvalContext, columns: &[Datum]) -> Result<Datum, DatumError> {
    Ok(Datum::Packed(T::TID, key_bytes(columns).into()))
}

fn of_version(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    Ok(match args {
        [Datum::Packed(_, row), Datum::Int8(stamp)] if has_version_identity(ctx) => {
            Datum::Packed(T::TID, tid::with_stamp(row, *stamp).into())
        }
        _ => args.first().cloned().unwrap_or(Datum::Null),
    })
}

fn key_column(ctx: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let as_type = |arg: &Datum| if let Datum::Oid(oid) = arg { Some(T(*oid)) } else { None };
    let types: Vec<T> = args.iter().filter_map(as_type).collect();
    let column = |ctid: &Datum| last_column(ctid, &types, ctx);
    Ok(match (args.first(), types.last()) {
        (Some(Datum::Array(all)), Some(ty)) => {
            Datum::array(*ty, all.values.iter().filter_map(column).collect())
        }
        (one, _) => one.and_then(column).unwrap_or(Datum::Null),
    })
}

fn last_column(ctid: &Datum, types: &[T], ctx: &EvalContext) -> Option<Datum> {
    let Datum::Packed(_, bytes) = ctid else { return None };
    if let Some(number) = tid::integer(bytes) {
        return match types {
            [T::INT2] => number.try_into().ok().map(Datum::Int2),
            [T::INT4] => number.try_into().ok().map(Datum::Int4),
            [T::INT8] => Some(Datum::Int8(number)),
            _ => None,
        };
    }

    let (mut rest, (last, before)) = (tid::key(bytes)?, types.split_last()?);
    for ty in before {
        key::decode(*ty, &mut rest).ok()?;
    }

    // The bytes come from a client, and the decoder of keys does not ask whether a value is in range.
    match key::decode(*last, &mut rest).ok()? {
        Datum::Null => None,
        Datum::Numeric(number) => number.checked().ok().map(Datum::Numeric),
        // A key has no label. Without its type, the value still compares by its place.
        mut value @ Datum::Enum(_) => {
            ctx.enums.get(*last).map_or(Ok(()), |ty| ty.name(&mut value)).ok()?;
            Some(value)
        }
        value => {
            let mut sent = Vec::new();
            binary_format::output_into(&mut sent, &value, *last);
            binary_format::input(last.plain(), &sent, ctx).ok()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text_format::{input, output};
    use proptest::prelude::*;

    /// The `ctid` of a key, after a client has read and written it.
    fn printed_and_read(columns: &[Datum]) -> Datum {
        let ctx = EvalContext::default();
        input(T::TID.plain(), &output(&of_key(&ctx, columns).unwrap(), T::TID, &ctx), &ctx).unwrap()
    }

    fn integer_in(ctid: &Datum, types: &[T]) -> Option<i64> {
        last_column(ctid, types, &EvalContext::default())?.as_i64()
    }

    #[test]
    fn integers_of_less_than_47_bits_have_the_short_form() {
        let edge = 1 << 46;
        for (number, is_long) in [
            (0, false),
            (-1, false),
            (edge - 1, false),
            (1 - edge, false),
            (edge, true),
            (-edge, true),
            (i64::MIN, true),
        ] {
            let ctid = printed_and_read(&[Datum::Int8(number)]);
            assert_eq!((holds_long_form(&ctid), integer_in(&ctid, &[T::INT8])), (is_long, Some(number)));
        }
    }

    proptest! {
        #[test]
        fn versions_differ_and_name_their_key(wide: i64, shift in 0..64_u32, stamp in 0..i64::MAX) {
            let (ctx, number) = (EvalContext::default(), wide >> shift);
            let row = printed_and_read(&[Datum::Int8(number)]);
            let version = |stamp| of_version(&ctx, &[row.clone(), stamp]).unwrap();
            let texts = [Datum::Null, Datum::Int8(stamp), Datum::Int8(stamp + 1)].map(|own| output(&version(own), T::TID, &ctx));
            prop_assert!(texts[0] != texts[1] && texts[1] != texts[2]);

            let read = input(T::TID.plain(), &texts[1], &ctx).unwrap();
            prop_assert_eq!(integer_in(&read, &[T::INT8]), Some(number));
            prop_assert_eq!(holds_long_form(&read), !(0..1 << 31).contains(&number));
        }

        #[test]
        fn a_key_comes_back(word in "[a-z,()]{0,9}", number: i64) {
            let ctid = printed_and_read(&[Datum::text(word.as_str()), Datum::Int8(number)]);
            let first = last_column(&ctid, &[T::TEXT], &EvalContext::default()).unwrap();
            prop_assert_eq!(first.as_str(), Some(word.as_str()));
            prop_assert_eq!(integer_in(&ctid, &[T::TEXT, T::INT8]), Some(number));
        }

        #[test]
        fn made_up_bytes_cause_no_panic(bytes in proptest::collection::vec(any::<u8>(), 0..20)) {
            let (ctx, ctid) = (EvalContext::default(), Datum::Packed(T::TID, tid::of_key(&[&[1][..], &bytes[..]].concat()).into()));
            for ty in crate::types::TYPES.iter().map(|info| info.id).filter(|ty| is_recoverable(*ty)) {
                output(&last_column(&ctid, &[ty], &ctx).unwrap_or(Datum::Bool(false)), ty, &ctx);
            }
        }
    }
}
