//! The functions and operators of ltree.

use super::condition::{Condition, paths};
use super::lquery::{LQUERY, LQUERY_ARRAY};
use super::ltxtquery::LTXTQUERY;
use super::path::{LTREE, LTREE_ARRAY, Path, common_ancestor, parse};
use crate::function_operator::operator_of;
use datum::functions::args::{IntoDatum, eval, get, pure};
use datum::functions::f;
use datum::functions::send::send;
use datum::{Datum, DatumError, EvalContext, Function, Operator, TypeId as T};

fn lca(_: &EvalContext, args: &[Datum]) -> Result<Datum, DatumError> {
    let all = args.iter().map(paths).collect::<Result<Vec<_>, _>>()?.concat();
    Ok(common_ancestor(&all).into_datum())
}

/// Whether a path of the argument at `subject` meets `path operator operand`. The other argument is the operand.
fn holds(operator: &str, args: &[Datum], subject: usize) -> Result<Datum, DatumError> {
    let condition = Condition::of(operator, get(args, 1 - subject)?)?;
    Ok(Datum::Bool(condition.first_match(get(args, subject)?)?.is_some()))
}

/// The first path of an array that meets `path operator operand`.
fn extract(operator: &str, args: &[Datum]) -> Result<Datum, DatumError> {
    let condition = Condition::of(operator, get(args, 1)?)?;
    Ok(condition.first_match(get(args, 0)?)?.into_datum())
}

pub const FUNCTIONS: &[Function] = &[
    f(15_000, "ltree_cmp", &[LTREE, LTREE], T::INT4, pure!(|a: Path, b: Path| a.cmp(&b) as i32)),
    f(15_001, "ltree_lt", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a < b)),
    f(15_002, "ltree_le", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a <= b)),
    f(15_003, "ltree_eq", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a == b)),
    f(15_004, "ltree_ge", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a >= b)),
    f(15_005, "ltree_gt", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a > b)),
    f(15_006, "ltree_ne", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a != b)),
    f(
        15_007,
        "subltree",
        &[LTREE, T::INT4, T::INT4],
        LTREE,
        eval!(|a: Path, from: i32, to: i32| a.between(from.into(), to.into())),
    ),
    f(
        15_008,
        "subpath",
        &[LTREE, T::INT4, T::INT4],
        LTREE,
        eval!(|a: Path, at: i32, length: i32| a.subpath(at, Some(length))),
    ),
    f(15_009, "subpath", &[LTREE, T::INT4], LTREE, eval!(|a: Path, at: i32| a.subpath(at, None))),
    f(15_010, "index", &[LTREE, LTREE], T::INT4, pure!(|a: Path, b: Path| a.position_of(b, 0))),
    f(
        15_011,
        "index",
        &[LTREE, LTREE, T::INT4],
        T::INT4,
        pure!(|a: Path, b: Path, at: i32| a.position_of(b, at)),
    ),
    f(15_012, "nlevel", &[LTREE], T::INT4, pure!(|a: Path| a.level_count() as i32)),
    f(15_013, "ltree2text", &[LTREE], T::TEXT, pure!(|a: Path| a.text())),
    f(
        15_014,
        "text2ltree",
        &[T::TEXT],
        LTREE,
        eval!(|text: &str| parse(text).map(|held| Path(&held).into_datum())),
    ),
    f(15_015, "lca", &[LTREE_ARRAY], LTREE, lca),
    f(15_016, "lca", &[LTREE; 2], LTREE, lca),
    f(15_017, "lca", &[LTREE; 3], LTREE, lca),
    f(15_018, "lca", &[LTREE; 4], LTREE, lca),
    f(15_019, "lca", &[LTREE; 5], LTREE, lca),
    f(15_020, "lca", &[LTREE; 6], LTREE, lca),
    f(15_021, "lca", &[LTREE; 7], LTREE, lca),
    f(15_022, "lca", &[LTREE; 8], LTREE, lca),
    f(15_023, "ltree_addltree", &[LTREE, LTREE], LTREE, eval!(|a: Path, b: Path| a.followed_by(b))),
    f(
        15_024,
        "ltree_addtext",
        &[LTREE, T::TEXT],
        LTREE,
        eval!(|a: Path, b: &str| a.followed_by(Path(&parse(b)?))),
    ),
    f(
        15_025,
        "ltree_textadd",
        &[T::TEXT, LTREE],
        LTREE,
        eval!(|a: &str, b: Path| Path(&parse(a)?).followed_by(b)),
    ),
    f(15_026, "ltree_isparent", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| a.is_ancestor_of(b))),
    f(15_027, "ltree_risparent", &[LTREE, LTREE], T::BOOL, pure!(|a: Path, b: Path| b.is_ancestor_of(a))),
    f(15_028, "ltq_regex", &[LTREE, LQUERY], T::BOOL, |_, args| holds("~", args, 0)),
    f(15_029, "ltq_rregex", &[LQUERY, LTREE], T::BOOL, |_, args| holds("~", args, 1)),
    f(15_030, "lt_q_regex", &[LTREE, LQUERY_ARRAY], T::BOOL, |_, args| holds("?", args, 0)),
    f(15_031, "lt_q_rregex", &[LQUERY_ARRAY, LTREE], T::BOOL, |_, args| holds("?", args, 1)),
    f(15_032, "ltxtq_exec", &[LTREE, LTXTQUERY], T::BOOL, |_, args| holds("@", args, 0)),
    f(15_033, "ltxtq_rexec", &[LTXTQUERY, LTREE], T::BOOL, |_, args| holds("@", args, 1)),
    f(15_034, "_ltq_regex", &[LTREE_ARRAY, LQUERY], T::BOOL, |_, args| holds("~", args, 0)),
    f(15_035, "_ltq_rregex", &[LQUERY, LTREE_ARRAY], T::BOOL, |_, args| holds("~", args, 1)),
    f(15_036, "_lt_q_regex", &[LTREE_ARRAY, LQUERY_ARRAY], T::BOOL, |_, args| holds("?", args, 0)),
    f(15_037, "_lt_q_rregex", &[LQUERY_ARRAY, LTREE_ARRAY], T::BOOL, |_, args| holds("?", args, 1)),
    f(15_038, "_ltxtq_exec", &[LTREE_ARRAY, LTXTQUERY], T::BOOL, |_, args| holds("@", args, 0)),
    f(15_039, "_ltxtq_rexec", &[LTXTQUERY, LTREE_ARRAY], T::BOOL, |_, args| holds("@", args, 1)),
    f(15_040, "_ltree_isparent", &[LTREE_ARRAY, LTREE], T::BOOL, |_, args| holds("@>", args, 0)),
    f(15_041, "_ltree_r_isparent", &[LTREE, LTREE_ARRAY], T::BOOL, |_, args| holds("@>", args, 1)),
    f(15_042, "_ltree_risparent", &[LTREE_ARRAY, LTREE], T::BOOL, |_, args| holds("<@", args, 0)),
    f(15_043, "_ltree_r_risparent", &[LTREE, LTREE_ARRAY], T::BOOL, |_, args| holds("<@", args, 1)),
    f(15_044, "_ltree_extract_isparent", &[LTREE_ARRAY, LTREE], LTREE, |_, args| extract("@>", args)),
    f(15_045, "_ltree_extract_risparent", &[LTREE_ARRAY, LTREE], LTREE, |_, args| extract("<@", args)),
    f(15_046, "_ltq_extract_regex", &[LTREE_ARRAY, LQUERY], LTREE, |_, args| extract("~", args)),
    f(15_047, "_ltxtq_extract_exec", &[LTREE_ARRAY, LTXTQUERY], LTREE, |_, args| extract("@", args)),
    f(15_048, "hash_ltree", &[LTREE], T::INT4, pure!(|a: Path| a.hash(0) as i32)),
    f(
        15_049,
        "hash_ltree_extended",
        &[LTREE, T::INT8],
        T::INT8,
        pure!(|a: Path, seed: i64| a.hash(seed as u64) as i64),
    ),
    f(15_050, "ltree_send", &[LTREE], T::BYTEA, send),
    f(15_051, "lquery_send", &[LQUERY], T::BYTEA, send),
    f(15_052, "ltxtq_send", &[LTXTQUERY], T::BYTEA, send),
];

const fn operator(oid: u32, name: &'static str) -> Operator {
    operator_of(FUNCTIONS, oid, name)
}

/// No index serves those that begin with `^`.
pub const OPERATORS: &[Operator] = &[
    operator(15_001, "<"),
    operator(15_002, "<="),
    operator(15_003, "="),
    operator(15_004, ">="),
    operator(15_005, ">"),
    operator(15_006, "<>"),
    operator(15_023, "||"),
    operator(15_024, "||"),
    operator(15_025, "||"),
    operator(15_026, "@>"),
    Operator { oid: 15_150, ..operator(15_026, "^@>") },
    operator(15_027, "<@"),
    Operator { oid: 15_151, ..operator(15_027, "^<@") },
    operator(15_028, "~"),
    Operator { oid: 15_152, ..operator(15_028, "^~") },
    operator(15_029, "~"),
    Operator { oid: 15_153, ..operator(15_029, "^~") },
    operator(15_030, "?"),
    Operator { oid: 15_154, ..operator(15_030, "^?") },
    operator(15_031, "?"),
    Operator { oid: 15_155, ..operator(15_031, "^?") },
    operator(15_032, "@"),
    Operator { oid: 15_156, ..operator(15_032, "^@") },
    operator(15_033, "@"),
    Operator { oid: 15_157, ..operator(15_033, "^@") },
    operator(15_034, "~"),
    Operator { oid: 15_158, ..operator(15_034, "^~") },
    operator(15_035, "~"),
    Operator { oid: 15_159, ..operator(15_035, "^~") },
    operator(15_036, "?"),
    Operator { oid: 15_160, ..operator(15_036, "^?") },
    operator(15_037, "?"),
    Operator { oid: 15_161, ..operator(15_037, "^?") },
    operator(15_038, "@"),
    Operator { oid: 15_162, ..operator(15_038, "^@") },
    operator(15_039, "@"),
    Operator { oid: 15_163, ..operator(15_039, "^@") },
    operator(15_040, "@>"),
    Operator { oid: 15_164, ..operator(15_040, "^@>") },
    operator(15_041, "<@"),
    Operator { oid: 15_165, ..operator(15_041, "^<@") },
    operator(15_042, "<@"),
    Operator { oid: 15_166, ..operator(15_042, "^<@") },
    operator(15_043, "@>"),
    Operator { oid: 15_167, ..operator(15_043, "^@>") },
    operator(15_044, "?@>"),
    operator(15_045, "?<@"),
    operator(15_046, "?~"),
    operator(15_047, "?@"),
];
