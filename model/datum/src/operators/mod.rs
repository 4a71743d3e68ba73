//! The registry of operators, as in `pg_operator` of PostgreSQL 15: a row for each pair of operand types.
//!
//! All are strict (the caller gives NULL for a NULL operand without a call) but `||` with arrays. `IS DISTINCT FROM`,
//! `BETWEEN` and `IN` are the planner's, over `=`, `>=` and `<=`.

pub mod arithmetic;
pub mod comparison;
pub mod datetime;
pub mod numeric;
mod ordered;
pub mod range_values;
mod record_image;
pub mod text;

use crate::Release;
use crate::TypeId;
use crate::extensions::{self, Lookup};
use crate::function::{EvalFn, Operator, Volatility};
use std::collections::HashMap;

/// Strict and immutable. `left` is absent for a prefix operator.
pub const fn op(
    oid: u32,
    name: &'static str,
    left: Option<TypeId>,
    right: TypeId,
    result: TypeId,
    eval: EvalFn,
) -> Operator {
    Operator {
        oid,
        name,
        left,
        right,
        result,
        volatility: Volatility::Immutable,
        strict: true,
        eval,
        since: Release::Earlier,
    }
}
pub(crate) const fn ops(
    oid: u32,
    name: &'static str,
    left: Option<TypeId>,
    right: TypeId,
    result: TypeId,
    eval: EvalFn,
) -> Operator {
    Operator {
        oid,
        name,
        left,
        right,
        result,
        volatility: Volatility::Stable,
        strict: true,
        eval,
        since: Release::Earlier,
    }
}

/// Is called with NULL operands too.
pub const fn seeing_null(operator: Operator) -> Operator {
    Operator { strict: false, ..operator }
}

static CHAPTERS: &[&[Operator]] = &[
    comparison::OPERATORS,
    arithmetic::OPERATORS,
    numeric::OPERATORS,
    range_values::OPERATORS,
    record_image::OPERATORS,
    text::OPERATORS,
    datetime::OPERATORS,
    &ordered::TIME,
    &ordered::TIMETZ,
    &ordered::BIT,
    &ordered::VARBIT,
    &ordered::MONEY,
    &ordered::PG_LSN,
    &ordered::TID,
    &ordered::XID8,
    &ordered::TSVECTOR,
    &ordered::TSQUERY,
    crate::functions::time::OPERATORS,
    crate::functions::bits::OPERATORS,
    crate::functions::money::OPERATORS,
    crate::functions::lsn::OPERATORS,
    crate::packed::point::OPERATORS,
    crate::functions::array::OPERATORS,
    crate::functions::enums::OPERATORS,
    crate::functions::json_access::OPERATORS,
    crate::functions::json_path::OPERATORS,
    crate::functions::network::OPERATORS,
    crate::functions::system::OPERATORS,
    crate::functions::search::values::OPERATORS,
    crate::functions::search::texts::OPERATORS,
    crate::extensions::pg_trgm::OPERATORS,
];

/// All operators, with those of every extension.
pub fn all() -> impl Iterator<Item = &'static Operator> {
    let added = extensions::added().flat_map(|extension| extension.operators);
    CHAPTERS.iter().flat_map(|chapter| chapter.iter()).chain(added)
}

/// The overloads of an operator's name, prefix and infix; `!=` is `<>`.
pub fn by_name(name: &str) -> &'static [&'static Operator] {
    static NAMES: Lookup<HashMap<&'static str, Vec<&'static Operator>>> = Lookup::new();
    let names = NAMES.get(|| {
        let mut names: HashMap<_, Vec<_>> = HashMap::new();
        for operator in all() {
            names.entry(operator.name).or_default().push(operator);
        }
        names
    });
    names.get(if name == "!=" { "<>" } else { name }).map_or(&[], Vec::as_slice)
}

/// The operator of a `pg_operator` OID.
pub fn by_oid(oid: u32) -> Option<&'static Operator> {
    static OIDS: Lookup<HashMap<u32, &'static Operator>> = Lookup::new();
    OIDS.get(|| all().map(|o| (o.oid, o)).collect()).get(&oid).copied()
}
