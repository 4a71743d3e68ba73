//! The functions that ask an index to take in what waits for it. Every write makes all its entries at once, so they find nothing.

use catalog::index::Method;
use catalog::rights::{Need, Object};
use datum::{Datum, DatumError};
use tables::SessionCatalog;

/// Of PostgreSQL's heap. To `brin_summarize_range`, the number after it means all blocks.
const BLOCK_MAX: i64 = u32::MAX as i64 - 1;

/// `oid` names the index, and `block` is the second argument. `None`: the function is not one of these.
pub fn function(
    catalog: &SessionCatalog,
    name: &str,
    oid: u32,
    block: Option<i64>,
) -> Option<Result<Datum, DatumError>> {
    let (method, answer, block_max) = match name {
        "gin_clean_pending_list" => (Method::Gin, Datum::Int8(0), BLOCK_MAX),
        "brin_summarize_new_values" | "brin_summarize_range" => (Method::Brin, Datum::Int4(0), BLOCK_MAX + 1),
        "brin_desummarize_range" => (Method::Brin, Datum::Void, BLOCK_MAX),
        _ => return None,
    };
    if let Some(block) = block.filter(|block| !(0..=block_max).contains(block)) {
        return Some(Err(DatumError::NumericValueOutOfRange(format!("block number out of range: {block}"))));
    }
    Some(check(catalog, oid, method).map(|()| answer))
}

fn check(catalog: &SessionCatalog, oid: u32, method: Method) -> Result<(), DatumError> {
    let Some((table, index)) = catalog.snapshot.index_by_oid(oid) else {
        let name = catalog
            .snapshot
            .table(oid)
            .map_or_else(|| oid.to_string(), |table| table.descriptor.name.clone());
        return Err(DatumError::WrongObjectType(format!("\"{name}\" is not an index")));
    };
    if index.method() != method {
        let text = format!("\"{}\" is not a {} index", index.name, method.name().to_uppercase());
        return Err(DatumError::WrongObjectType(text));
    }
    catalog
        .may(Need::Own(Object::table(&table.descriptor)))
        .map_err(|_| DatumError::InsufficientPrivilege(format!("must be owner of index {}", index.name)))
}
