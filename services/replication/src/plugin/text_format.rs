//! Prints the events of a change stream in the format of PostgreSQL's `test_decoding`:
//!
//! ```text
//! table public.t: UPDATE: old-key: id[integer]:1 new-tuple: id[integer]:2 note[text]:'it''s'
//! ```

use super::options::TextOptions;
use super::table::{Table, Tables};
use crate::changes::{Change, Commit, Event};
use datum::functions::string_any::quote_ident;
use datum::text_format::try_output;
use datum::{Datum, TypeId};
use tables::error::SqlResult;
use tables::names::qualified;

#[derive(Clone, Copy, PartialEq)]
enum Nulls {
    Printed,
    Omitted,
}

pub(super) fn line(tables: &mut Tables, options: TextOptions, event: &Event) -> SqlResult<Option<String>> {
    let xid = |commit: &Commit| if options.has_xids { format!(" {}", commit.xid()) } else { String::new() };
    Ok(Some(match event {
        Event::Begin { commit, .. } => format!("BEGIN{}", xid(commit)),
        Event::Commit(commit) if options.has_timestamps => {
            let at = try_output(&Datum::Timestamptz(commit.micros()), TypeId::TIMESTAMPTZ, &tables.eval)?;
            format!("COMMIT{} (at {at})", xid(commit))
        }
        Event::Commit(commit) => format!("COMMIT{}", xid(commit)),
        Event::Row { relation, change, .. } => {
            format!(
                "table {}: {}",
                qualified(&relation.schema, &relation.name),
                of_change(tables.of(relation), change)?
            )
        }
        Event::Truncate { relations, cascades, restarts_identity, .. } => {
            let names: Vec<_> = relations.iter().map(|table| qualified(&table.schema, &table.name)).collect();
            let flags = match (restarts_identity, cascades) {
                (false, false) => "(no-flags)",
                (false, true) => "cascade",
                (true, false) => "restart_seqs",
                (true, true) => "restart_seqs cascade",
            };
            format!("table {}: TRUNCATE: {flags}", names.join(", "))
        }
        Event::Resolved(_) => return Ok(None),
    }))
}

fn of_change(table: &Table, change: &Change) -> SqlResult<String> {
    let before = |row: &[Datum]| columns(table, row, Nulls::Omitted, &[]);
    let after = |row: &[Datum], unchanged: &[usize]| columns(table, row, Nulls::Printed, unchanged);
    Ok(match change {
        Change::Insert { new } => format!("INSERT:{}", after(new, &[])?),
        Change::Update { old: None, new, unchanged } => format!("UPDATE:{}", after(new, unchanged)?),
        Change::Update { old: Some(old), new, unchanged } => {
            format!("UPDATE: old-key:{} new-tuple:{}", before(old)?, after(new, unchanged)?)
        }
        Change::Delete { old: Some(old) } => format!("DELETE:{}", before(old)?),
        Change::Delete { old: None } => "DELETE: (no-tuple-data)".to_owned(),
    })
}

fn columns(table: &Table, row: &[Datum], nulls: Nulls, unchanged: &[usize]) -> SqlResult<String> {
    let mut out = String::new();
    for (at, (value, column)) in row.iter().zip(&table.relation.columns).enumerate() {
        let type_name = &table.type_names[at];
        let value = match value {
            _ if unchanged.contains(&at) => "unchanged-toast-datum".to_owned(),
            Datum::Null if nulls == Nulls::Omitted => continue,
            Datum::Null => "null".to_owned(),
            _ => literal(column.ty.declared().id, try_output(value, column.ty.id, &table.eval)?),
        };
        out += &format!(" {}[{type_name}]:{value}", quote_ident(&column.name));
    }
    Ok(out)
}

fn literal(ty: TypeId, text: String) -> String {
    use TypeId as T;
    match ty {
        T::INT2 | T::INT4 | T::INT8 | T::OID | T::FLOAT4 | T::FLOAT8 | T::NUMERIC => text,
        T::BOOL => (text == "t").to_string(),
        T::BIT | T::VARBIT => format!("B'{text}'"),
        _ => format!("'{}'", text.replace('\'', "''")),
    }
}
