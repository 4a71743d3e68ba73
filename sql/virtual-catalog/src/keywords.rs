//! The rows of `pg_get_keywords()`, from the parser's lists.

use datum::{Datum, TypeId};
use planner::parse::words;

/// An array with a record for each keyword, in alphabetical order.
pub fn all(version: datum::PostgresVersion) -> Datum {
    let restricted = [words::RESERVED, words::TYPE_FUNC, words::COL_NAME].concat();
    let mut all: Vec<&str> = words::UNRESERVED.split_ascii_whitespace().chain(restricted).collect();
    if version.is_18() {
        all.retain(|word| *word != "recheck");
        all.extend(words::OF_18.split_ascii_whitespace().chain(["system_user"]));
        all.extend_from_slice(words::SYNTAX_FUNCTIONS_OF_18);
    }
    all.sort_unstable();
    Datum::array(TypeId::RECORD, all.into_iter().map(record).collect())
}

fn record(word: &str) -> Datum {
    let (code, category) = match word {
        _ if words::is_reserved(word) || word == "system_user" => (b'R', "reserved"),
        _ if words::is_type_func(word) => (b'T', "reserved (can be function or type name)"),
        _ if words::is_col_name(word) || word.starts_with("json") || word == "merge_action" => {
            (b'C', "unreserved (cannot be function or type name)")
        }
        _ => (b'U', "unreserved"),
    };
    let is_bare = words::is_bare_label(word);
    let label = if is_bare { "can be bare label" } else { "requires AS" };

    let fields = [
        Datum::text(word),
        Datum::Char(code),
        Datum::Bool(is_bare),
        Datum::text(category),
        Datum::text(label),
    ];
    Datum::Record(fields.into())
}
