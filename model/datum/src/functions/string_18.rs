//! The functions of strings and bytes that PostgreSQL 16 to 18 added (manual 9.4 and 9.5).

use super::args::{eval, pure};
use super::f;
use super::text::in_pieces;
use crate::function::Function;
use crate::{Release::V0_10, TypeId as T};
use icu_casemap::CaseMapperBorrowed;
use regex::Regex;
use std::sync::LazyLock;

/// The remainder of each byte under a reflected polynomial.
const fn crc_table(polynomial: u32) -> [u32; 256] {
    let (mut table, mut byte) = ([0; 256], 0);
    while byte < table.len() {
        let (mut remainder, mut bit) = (byte as u32, 0);
        while bit < 8 {
            remainder = (remainder >> 1) ^ if remainder & 1 == 1 { polynomial } else { 0 };
            bit += 1;
        }
        table[byte] = remainder;
        byte += 1;
    }
    table
}

static IEEE: [u32; 256] = crc_table(0xEDB8_8320);
static CASTAGNOLI: [u32; 256] = crc_table(0x82F6_3B78);

fn crc(table: &[u32; 256], bytes: &[u8]) -> i64 {
    let step = |sum: u32, byte: &u8| table[usize::from(sum as u8 ^ byte)] ^ (sum >> 8);
    i64::from(!bytes.iter().fold(u32::MAX, step))
}

/// Folds each character to one character. A collation with full case mapping has another row.
fn fold_simply(text: &str) -> String {
    text.chars().map(|c| CaseMapperBorrowed::new().simple_fold(c)).collect()
}

fn is_assigned(text: &str) -> bool {
    static UNASSIGNED: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\p{Cn}").expect("the general categories are compiled in"));
    !UNASSIGNED.is_match(text)
}

fn unicode_version() -> String {
    format!("{}.{}", char::UNICODE_VERSION.0, char::UNICODE_VERSION.1)
}

pub static FUNCTIONS: &[Function] = &[
    f(6330, "to_bin", &[T::INT4], T::TEXT, pure!(|n: i32| format!("{n:b}"))).since(V0_10),
    f(6331, "to_bin", &[T::INT8], T::TEXT, pure!(|n: i64| format!("{n:b}"))).since(V0_10),
    f(6332, "to_oct", &[T::INT4], T::TEXT, pure!(|n: i32| format!("{n:o}"))).since(V0_10),
    f(6333, "to_oct", &[T::INT8], T::TEXT, pure!(|n: i64| format!("{n:o}"))).since(V0_10),
    f(6364, "crc32", &[T::BYTEA], T::INT8, pure!(|bytes: &[u8]| crc(&IEEE, bytes))).since(V0_10),
    f(6365, "crc32c", &[T::BYTEA], T::INT8, pure!(|bytes: &[u8]| crc(&CASTAGNOLI, bytes))).since(V0_10),
    f(
        6382,
        "reverse",
        &[T::BYTEA],
        T::BYTEA,
        pure!(|bytes: &[u8]| Vec::from_iter(bytes.iter().rev().copied())),
    )
    .since(V0_10),
    f(6412, "casefold", &[T::TEXT], T::TEXT, eval!(|text: &str| in_pieces(text, fold_simply))).since(V0_10),
    f(6105, "unicode_assigned", &[T::TEXT], T::BOOL, pure!(|text: &str| is_assigned(text))).since(V0_10),
    f(4549, "unicode_version", &[], T::TEXT, pure!(|| unicode_version())).since(V0_10),
];
