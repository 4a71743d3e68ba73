//! The operator classes of hash and BRIN (`classes.txt`).
//!
//! Such an index is an ordinary one, whose keys have classes of btree. Tools find an index's method by the classes of its keys,
//! so the catalog shows those that PostgreSQL would give it.

use super::definition::{Rows, row};
use catalog::index::Method;
use catalog::reserved::{PG_CATALOG_OID, ROOT_ROLE_ID};
use datum::TypeId;
use datum::operator_class::{CLASSES, OperatorClass};
use std::collections::BTreeSet;
use std::sync::OnceLock;

struct Listed {
    /// In `pg_am`.
    method: u32,
    class: OperatorClass,
    family_name: &'static str,
}

fn parse(line: &'static str) -> Option<Listed> {
    let words: Vec<&'static str> = line.split(' ').collect();
    let &[method, oid, name, family, family_name, input, is_default] = words.as_slice() else { return None };
    let class = OperatorClass {
        oid: oid.parse().ok()?,
        name,
        family: family.parse().ok()?,
        input: TypeId(input.parse().ok()?),
        is_default: is_default == "t",
    };
    Some(Listed { method: method.parse().ok()?, class, family_name })
}

/// The classes of the types that an index can have as keys.
fn all() -> &'static [Listed] {
    static ALL: OnceLock<Vec<Listed>> = OnceLock::new();
    ALL.get_or_init(|| {
        let is_of_key = |listed: &Listed| CLASSES.iter().any(|btree| btree.input == listed.class.input);
        include_str!("classes.txt").lines().filter_map(parse).filter(is_of_key).collect()
    })
}

pub fn contains(oid: u32) -> bool {
    all().iter().any(|listed| listed.class.oid == oid)
}

/// The class of `method` that stands for a class of btree. It is that class itself if the method has none for its type.
pub fn in_method(method: Method, btree_oid: u32) -> u32 {
    let Some(btree) = OperatorClass::by_oid(btree_oid) else { return btree_oid };
    let of_type =
        || all().iter().filter(|listed| listed.method == method.oid() && listed.class.input == btree.input);
    let namesake = of_type().find(|listed| listed.class.name == btree.name);
    namesake
        .or_else(|| of_type().find(|listed| listed.class.is_default))
        .map_or(btree_oid, |listed| listed.class.oid)
}

pub fn pg_opclass(rows: &mut Rows<'_>) {
    for Listed { method, class, .. } in all() {
        row!(rows, {
            oid: class.oid, opcmethod: *method, opcname: class.name, opcnamespace: PG_CATALOG_OID, opcowner: ROOT_ROLE_ID,
            opcfamily: class.family, opcintype: class.input, opcdefault: class.is_default,
        });
    }
}

pub fn pg_opfamily(rows: &mut Rows<'_>) {
    let families: BTreeSet<(u32, u32, &str)> =
        all().iter().map(|listed| (listed.class.family, listed.method, listed.family_name)).collect();
    for (oid, method, name) in families {
        row!(rows, { oid: oid, opfmethod: method, opfname: name, opfnamespace: PG_CATALOG_OID, opfowner: ROOT_ROLE_ID });
    }
}
