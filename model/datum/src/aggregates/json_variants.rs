//! The strict and unique JSON aggregates, which skip NULL values and refuse repeated keys. Each wraps a plain JSON aggregate.

use super::aggregate;
use super::collect::sees_null;
use super::json::{json, jsonb, key};
use crate::function::{Accumulator, Aggregate};
use crate::functions::args::get;
use crate::json::Kind;
use crate::json::convert::is_json_null;
use crate::json::unique_keys::Keys;
use crate::{Array, Datum, DatumError, EvalContext, Jsonb, Release, TypeId as T};

struct Variant {
    plain: Box<dyn Accumulator>,
    kind: Kind,
    result: T,
    is_strict: bool,
    /// Present if keys must be unique. The keys of skipped values count too.
    keys: Option<Keys>,
    /// With rows that were all skipped, the result is an empty container and not NULL.
    has_rows: bool,
}

impl Accumulator for Variant {
    fn add(&mut self, ctx: &EvalContext, args: &[Datum]) -> Result<(), DatumError> {
        self.has_rows = true;
        if self.kind == Kind::Object {
            let key = key(ctx, args)?;
            self.keys.as_mut().map_or(Ok(()), |keys| keys.add(&key))?;
        }

        let makes_jsonb_object = self.kind == Kind::Object && self.result == T::JSONB;
        let is_absent = |value: &Datum| value.is_null() || makes_jsonb_object && is_json_null(value);
        if self.is_strict && args.last().is_some_and(is_absent) {
            return Ok(());
        }
        self.plain.add(ctx, args)
    }

    fn state(&self) -> Vec<Datum> {
        let keys = self.keys.iter().flat_map(Keys::iter).map(Datum::text).collect();
        [vec![Datum::Bool(self.has_rows), Datum::array(T::TEXT, keys)], self.plain.state()].concat()
    }

    fn merge(&mut self, ctx: &EvalContext, state: &[Datum]) -> Result<(), DatumError> {
        self.has_rows |= get::<bool>(state, 0)?;
        let others: &Array = get(state, 1)?;
        if let Some(keys) = &mut self.keys {
            others.values.iter().filter_map(Datum::as_str).try_for_each(|key| keys.add(key))?;
        }
        self.plain.merge(ctx, &state[2..])
    }

    fn result(&self, ctx: &EvalContext) -> Result<Datum, DatumError> {
        let empty = if self.kind == Kind::Object { "{  }" } else { "[]" };
        match self.plain.result(ctx)? {
            Datum::Null if self.has_rows && self.result == T::JSONB => Jsonb::parse(empty).map(Datum::Jsonb),
            Datum::Null if self.has_rows => Ok(Datum::Json(empty.into())),
            value => Ok(value),
        }
    }

    fn size(&self) -> usize {
        size_of::<Self>() + self.plain.size() + self.keys.as_ref().map_or(0, Keys::size)
    }
}

/// The options of a variant, as bits.
const JSONB: u8 = 1;
const OBJECT: u8 = 2;
const STRICT: u8 = 4;
const UNIQUE: u8 = 8;

fn create<const OPTIONS: u8>(_: &[T]) -> Box<dyn Accumulator> {
    let has = |option: u8| OPTIONS & option != 0;
    let kind = if has(OBJECT) { Kind::Object } else { Kind::Array };
    let (plain, result) = if has(JSONB) { (jsonb(kind), T::JSONB) } else { (json(kind), T::JSON) };
    let keys = has(UNIQUE).then(Keys::default);
    Box::new(Variant { plain, kind, result, is_strict: has(STRICT), keys, has_rows: false })
}

const fn variant<const OPTIONS: u8>(oid: u32, name: &'static str) -> Aggregate {
    let args: &[T] = if OPTIONS & OBJECT == 0 { &[T::ANYELEMENT] } else { &[T::ANY, T::ANY] };
    let (result, state): (T, &[T]) = if OPTIONS & JSONB == 0 {
        (T::JSON, &[T::BOOL, T::TEXT_ARRAY, T::TEXT, T::BOOL])
    } else {
        (T::JSONB, &[T::BOOL, T::TEXT_ARRAY, T::JSONB_ARRAY])
    };
    sees_null(aggregate(oid, name, args, result, state, create::<OPTIONS>)).since(Release::V0_10)
}

pub static AGGREGATES: &[Aggregate] = &[
    variant::<STRICT>(6276, "json_agg_strict"),
    variant::<{ OBJECT | STRICT }>(6280, "json_object_agg_strict"),
    variant::<{ OBJECT | UNIQUE }>(6281, "json_object_agg_unique"),
    variant::<{ OBJECT | UNIQUE | STRICT }>(6282, "json_object_agg_unique_strict"),
    variant::<{ JSONB | STRICT }>(6284, "jsonb_agg_strict"),
    variant::<{ JSONB | OBJECT | STRICT }>(6288, "jsonb_object_agg_strict"),
    variant::<{ JSONB | OBJECT | UNIQUE }>(6289, "jsonb_object_agg_unique"),
    variant::<{ JSONB | OBJECT | UNIQUE | STRICT }>(6290, "jsonb_object_agg_unique_strict"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_refused_if_another_partial_state_has_it() {
        let ctx = EvalContext::default();
        let mut partial = create::<{ OBJECT | UNIQUE | STRICT }>(&[]);
        partial.add(&ctx, &[Datum::text("a"), Datum::Null]).unwrap();

        let mut merged = create::<{ OBJECT | UNIQUE | STRICT }>(&[]);
        merged.merge(&ctx, &partial.state()).unwrap();
        assert!(matches!(merged.result(&ctx), Ok(Datum::Json(text)) if &*text == "{  }"));
        assert!(merged.merge(&ctx, &partial.state()).is_err());
    }
}
