//! What release 0.7 cannot bind in a stored expression or query.
//!
//! The functions, types and operators that it has added to those of 0.6 are listed, so later ones are noticed without another line
//! here. Everything else is named below.

use super::ast::ExprKind;
use super::nodes::Node;
use super::vocabulary::{Vocabulary, calls_one_of};

const KNOWN: Vocabulary =
    Vocabulary(concat!(include_str!("release_0_6.txt"), include_str!("release_0_7.txt")));
/// Release 0.7 binds these, and refuses every call.
const REFUSED_FUNCTIONS: [&str; 6] = [
    "pgp_armor_headers",
    "pgp_key_id",
    "pgp_pub_decrypt",
    "pgp_pub_decrypt_bytea",
    "pgp_pub_encrypt",
    "pgp_pub_encrypt_bytea",
];
/// Functions of pgcrypto, the position of the argument that chooses an algorithm, and words in it that release 0.7 refuses.
const NEW_ALGORITHMS: [(&[&str], usize, &[&str]); 6] = [
    (&["digest"], 1, NEW_DIGESTS),
    (&["hmac"], 2, NEW_DIGESTS),
    (&["gen_salt"], 0, &["des"]),
    (&["encrypt", "decrypt"], 2, NEW_CIPHERS),
    (&["encrypt_iv", "decrypt_iv"], 3, NEW_CIPHERS),
    (
        &["pgp_sym_encrypt", "pgp_sym_encrypt_bytea", "pgp_sym_decrypt", "pgp_sym_decrypt_bytea"],
        2,
        &["compress-algo=1", "compress-algo=2", "3des", "cast5", "ripemd160", "expect-", "debug"],
    ),
];
const NEW_DIGESTS: &[&str] = &["sha3-", "sha512-", "ripemd160", "rmd160"];
const NEW_CIPHERS: &[&str] = &["des", "cast5", "-cfb"];

/// Of one node, without what it contains.
pub(super) fn is_unknown_to_0_7(node: Node<'_>) -> bool {
    KNOWN.lacks_name_in(node)
        || calls_one_of(&REFUSED_FUNCTIONS, node)
        || has_long_tid(node)
        || names_new_algorithm(node)
}

/// Whether the node may mean the system column `ctid`. Only a query can: elsewhere the name is that of an ordinary column.
pub(super) fn names_ctid(node: Node<'_>) -> bool {
    let Node::Expr(expr) = node else { return false };
    match &expr.kind {
        ExprKind::Column(parts) => parts.last().is_some_and(|name| name == "ctid"),
        ExprKind::Field { name, .. } => name == "ctid",
        _ => false,
    }
}

/// A literal has no type yet, so its form decides. It may be an array or a row.
fn has_long_tid(node: Node<'_>) -> bool {
    let Node::Expr(expr) = node else { return false };
    let ExprKind::String(text) = &expr.kind else { return false };
    text.split("(0x")
        .skip(1)
        .any(|rest| rest.trim_start_matches(|c: char| c.is_ascii_hexdigit()).starts_with(",0)"))
}

/// Only a literal tells. An algorithm that a column names is not noticed.
fn names_new_algorithm(node: Node<'_>) -> bool {
    let Node::Expr(expr) = node else { return false };
    let ExprKind::Call(call) = &expr.kind else { return false };
    let Some((_, at, words)) = NEW_ALGORITHMS.iter().find(|(names, ..)| calls_one_of(names, node)) else {
        return false;
    };

    let Some(mut argument) = call.args.get(*at).map(|argument| &argument.expr) else { return false };
    while let ExprKind::Cast { expr, .. } = &argument.kind {
        argument = expr;
    }
    let ExprKind::String(text) = &argument.kind else { return false };
    let text = text.to_ascii_lowercase().replace(char::is_whitespace, "");
    words.iter().any(|word| text.contains(*word))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_gated(sql: &str) -> bool {
        let query = crate::parse::view::parse_query(sql).unwrap();
        Node::Query(&query).any(|node| is_unknown_to_0_7(node) || names_ctid(node))
    }

    #[test]
    fn ctid_and_public_keys_are_gated() {
        for sql in [
            "select ctid from t",
            "select from t where exists (select (t).ctid)",
            "select '(0x01ab,0)'::tid",
            "select pgp_pub_encrypt(a, b) from t",
            "select * from pgp_armor_headers('')",
            "select digest(a, 'SHA3-256'::text) from t",
            "select pgp_sym_encrypt(a, b, 'compress-algo = 1') from t",
        ] {
            assert!(is_gated(sql), "{sql}");
        }
    }

    #[test]
    fn what_the_release_could_store_is_not_gated() {
        for sql in [
            "select lower(a), hashtext(a), a::xid8, a *= b, '(1,2)'::tid, min(b), tideq(a, b) from t",
            "select pgp_sym_encrypt(a, b), armor(a), 1 as ctid from pg_snapshot_xip(a)",
            "select digest('sha3-', 'sha384'), encrypt(a, 'des', 'aes'), pgp_sym_encrypt(a, b, 'compress-algo=0')",
        ] {
            assert!(!is_gated(sql), "{sql}");
        }
    }
}
