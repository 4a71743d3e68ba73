//! The extension hstore: sets of keys and values in one column.

mod value;
mod text;
mod convert;
mod index;
mod functions;
#[cfg(test)]
mod tests;

use datum::extensions::{Class, Codec, Extension, Inverted, Order, SIGLEN, Type, Wire, WireTexts};
use datum::function::{EvalFn, Volatility};
use datum::{Cast, CastContext, TypeId as T, extension_type};
use value::{HSTORE, Hstore};

const CODEC: Codec = Codec {
    wire: Some(Wire {
        send: |out, held| out.extend_from_slice(held),
        receive: value::receive,
        texts: WireTexts::Counted,
    }),
    order: Order::Keyed { encode: |held| Hstore(held).sort_key(), decode: value::from_sort_key },
    hash: Some(|held, seed| Hstore(held).hash(seed)),
    assign_subscript: Some(&functions::ASSIGN_SUBSCRIPT),
    ..Codec::new(text::parse, text::write, value::is_well_formed)
};

const TYPES: &[Type] = &[extension_type!(12910, "hstore", CODEC)];

const fn cast(from: T, to: T, eval: EvalFn) -> Cast {
    Cast { from, to, context: CastContext::Explicit, volatility: Volatility::Immutable, eval }
}

const CASTS: &[Cast] = &[
    cast(T::TEXT_ARRAY, HSTORE, convert::from_array),
    cast(HSTORE, T::JSON, convert::to_json),
    cast(HSTORE, T::JSONB, convert::to_jsonb),
];

const INVERTED: Option<Inverted> = Some(Inverted {
    terms: index::terms,
    operators: &[("@>", HSTORE), ("?", T::TEXT), ("?|", T::TEXT_ARRAY), ("?&", T::TEXT_ARRAY)],
    commutators: &[],
    search: index::search,
});

const CLASSES: &[Class] = &[
    Class::new(15_290, "btree_hstore_ops", "btree", HSTORE),
    Class::new(15_291, "hash_hstore_ops", "hash", HSTORE),
    Class { options: &[SIGLEN], inverted: INVERTED, ..Class::new(15_292, "gist_hstore_ops", "gist", HSTORE) },
    Class { inverted: INVERTED, ..Class::new(15_293, "gin_hstore_ops", "gin", HSTORE) },
];

pub const EXTENSION: Extension = Extension {
    types: TYPES,
    functions: functions::FUNCTIONS,
    row_functions: functions::ROW_FUNCTIONS,
    table_functions: functions::TABLE_FUNCTIONS,
    operators: functions::OPERATORS,
    casts: CASTS,
    classes: CLASSES,
    ..Extension::new("hstore", "1.8", "sets of keys and values")
};
