//! A fragment as bytes, and its result.
//!
//! ```text
//! fragment   version, region, may spill, settings, tables, common table expressions, the top operator, delivery
//! operator   tag, number, estimates, columns, inputs, what else it has
//! page       for each row: the byte 1, then its values
//! ```
//! Tables go as whole descriptors, so a cell reads by the gateway's catalog even if that is old or not committed. An expression is
//! written over the outer rows, the outermost first, followed by its own row. A golden test pins the bytes.

mod choices;
mod delivery;
mod put;
mod take;

pub use delivery::{Answer, Request};

use super::bytes::{Reader, Writer};
use super::{CODE_BYTES_MAX, put_settings, take_settings};
use crate::distribute::Fragment;
use crate::plan::{Cte, Rel, RelKind};
use crate::view::TableRef;
use catalog::TableDescriptor;
use datum::{Datum, value_format};
use delivery::{put_delivery, take_delivery};
use prost::Message;
use put::TreeWriter;
use std::sync::Arc;
use take::TreeReader;

/// Of a fragment and of its result. A change to either, or to what an operator means, needs the next version.
pub const VERSION: u32 = 3;
/// It gives a row without columns a size.
const ROW: u8 = 1;

/// `None`: the fragment cannot leave the gateway.
pub fn encode(fragment: &Fragment) -> Option<Vec<u8>> {
    let mut out = Writer::default();
    out.number(VERSION.into());
    out.bytes(fragment.region.as_bytes());
    out.flag(fragment.may_spill);
    put_settings(&mut out, &fragment.settings)?;

    let trees = || fragment.ctes.iter().map(|cte| &cte.rel).chain([&fragment.rel]);
    let mut tables = Vec::new();
    trees().for_each(|tree| add_tables(tree, &mut tables));
    out.number(tables.len() as u64);
    for table in tables {
        out.number(table.id.into());
        out.number(table.version);
        out.bytes(&for_reading(&table.descriptor).encode_to_vec());
    }

    out.number(fragment.ctes.len() as u64);
    let mut writer = TreeWriter { out, outer: Vec::new() };
    trees().try_for_each(|tree| writer.operator(tree))?;
    put_delivery(&mut writer.out, &fragment.delivery)?;
    Some(writer.out.0).filter(|code| code.len() <= CODE_BYTES_MAX)
}

/// `None`: the bytes are malformed, of another version, or name what this binary lacks.
pub fn decode(code: &[u8]) -> Option<Fragment> {
    let mut input = Reader::new(code);
    if code.len() > CODE_BYTES_MAX || input.number::<u32>()? != VERSION {
        return None;
    }
    let (region, may_spill) = (input.text()?.to_owned(), input.flag()?);
    let settings = take_settings(&mut input)?;
    let tables = input.list(|input| {
        let (id, version) = (input.number()?, input.number()?);
        Some(TableRef { id, version, descriptor: Arc::new(TableDescriptor::decode(input.bytes()?).ok()?) })
    })?;

    let count: usize = input.number()?;
    let mut reader = TreeReader { input, tables, ctes: Vec::new(), outer: Vec::new(), depth: 0 };
    for _ in 0..count {
        let rel = reader.operator()?;
        reader.ctes.push(Cte { name: "".into(), rel });
    }
    let rel = reader.operator()?;
    let delivery = take_delivery(&mut reader.input, rel.columns.len())?;
    reader.input.is_empty().then_some(Fragment {
        region,
        may_spill,
        ctes: reader.ctes,
        rel,
        settings,
        delivery,
    })
}

/// Appends a row to a result.
pub fn put_row(result: &mut Vec<u8>, row: &[Datum]) {
    result.push(ROW);
    row.iter().for_each(|value| value_format::encode_named(result, value));
}

/// Reads the row at the front of a result. `None`: the bytes are malformed.
pub fn take_row(result: &mut &[u8], columns: usize) -> Option<Vec<Datum>> {
    *result = result.strip_prefix(&[ROW])?;
    (0..columns).map(|_| value_format::decode(result).ok()).collect()
}

fn add_tables<'p>(rel: &'p Rel, tables: &mut Vec<&'p TableRef>) {
    if let RelKind::Scan(scan) = &rel.kind
        && tables.iter().all(|table| table.id != scan.table.id)
    {
        tables.push(&scan.table);
    }
    rel.inputs().into_iter().for_each(|input| add_tables(input, tables));
}

/// Leaves out what may be long and concerns no read.
fn for_reading(table: &TableDescriptor) -> TableDescriptor {
    TableDescriptor {
        grants: Default::default(),
        comments: Default::default(),
        defined_statistics: Default::default(),
        storage: None,
        index_comments: Default::default(),
        constraint_comments: Default::default(),
        ..table.clone()
    }
}
