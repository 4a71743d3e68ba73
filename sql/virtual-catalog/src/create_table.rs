//! SHOW CREATE TABLE: the statements that make a table like this one, without its rows, owner and grants.

use super::locality::locality_clause;
use super::{foreign_keys, policies, print, relations, together};
use catalog::{ColumnDescriptor, SequenceDescriptor, TableDescriptor};
use datum::TypeId;
use datum::functions::string_any::{quote_ident, quote_literal};
use planner::REGION_COLUMN;
use planner::parse::ddl::TEMPORARY_SCHEMA;
use tables::SessionCatalog;
use tables::policy::{self, Purpose};
use tables::sequence::CACHE_DEFAULT;

/// Sequences that no column type makes, the table, its other indexes, its comments.
pub fn create_statements(catalog: &SessionCatalog, table: &TableDescriptor) -> String {
    let schema = catalog.snapshot.schema_name(table.schema_id).unwrap_or_default();
    // A session's own schema has another name in every session.
    let schema =
        if catalog.snapshot.is_temporary(table.schema_id) { TEMPORARY_SCHEMA.to_owned() } else { schema };
    let name = print::qualified(&schema, &table.name);
    let is_filled = |c: &ColumnDescriptor| policy::uses(table).any(|(filled, _)| filled.id == c.id);
    // What a policy fills comes with the clause that names it, but a region column that was renamed is named by the locality.
    let is_named = |c: &ColumnDescriptor| c.id == table.locality.column_id && c.name != REGION_COLUMN;
    let shown = |c: &&ColumnDescriptor| {
        c.is_public() && Some(c.id) != table.row_id() && (!is_filled(c) || is_named(c))
    };
    let clauses = together::Clauses::new(catalog, table);
    let mut out = Vec::new();
    let mut owners = Vec::new();
    let mut elements = Vec::new();
    for column in table.columns.iter().filter(shown) {
        let sequence = catalog.snapshot.sequence(column.owned_sequence).map(|(_, s)| &**s);
        let serial = sequence.and_then(|s| serial_type(table, column, s));
        if let Some(s) = sequence.filter(|_| serial.is_none() && column.identity == 0) {
            let own = print::qualified(&schema, &s.name);
            out.push(format!("CREATE SEQUENCE {own}{}", sequence_options(s, TypeId::INT8)));
            owners.push(format!("ALTER SEQUENCE {own} OWNED BY {name}.{}", quote_ident(&column.name)));
        }
        let generated_sql = column
            .generated_sql
            .as_ref()
            .filter(|_| !is_filled(column))
            .map(|sql| catalog.qualify_functions(sql));
        let default_sql = super::defaults::shown(catalog, column).map(|sql| catalog.qualify_functions(&sql));
        let is_virtual = super::relations::shows_as_virtual(table, column);
        let column = ColumnDescriptor { generated_sql, default_sql, is_virtual, ..column.clone() };
        elements.push(column_definition(&column, serial, sequence));
    }
    for key in relations::key_constraints(table).filter(|i| i.is_public()) {
        let definition = print::key_constraint(catalog, table, key, planner::bind::Style::Plain);
        let definition = clauses.definition(key, &definition);
        elements.push(format!("CONSTRAINT {} {definition}", quote_ident(&key.name)));
    }
    for own in super::not_null::of_table(catalog, table) {
        if table.not_null_options.contains_key(&own.column.id) {
            elements.push(format!("CONSTRAINT {} {}", quote_ident(&own.name), super::not_null::clause(&own)));
        }
    }
    for check in table.declared_checks() {
        let definition = catalog.qualify_functions(&print::check_constraint(check, true));
        elements.push(format!("CONSTRAINT {} {definition}", quote_ident(&check.name)));
    }
    let place = [
        super::partitions::clause(catalog, table),
        clauses.of_table(catalog),
        if clauses.is_interleaved() {
            String::new()
        } else {
            policies::clause(catalog, table, Purpose::ShardKey)
        },
        locality_clause(catalog, table),
        policies::clause(catalog, table, Purpose::Region),
    ];
    out.push(format!("CREATE TABLE {name} (\n  {}\n){}", elements.join(",\n  "), place.concat()));
    if table.of_type != 0 {
        out.push(format!("ALTER TABLE {name} OF {}", TypeId(table.of_type)));
    }
    if let Some(call) = policies::watched(catalog, table) {
        out.push(format!("ALTER TABLE {name} SET RESIDENCY {call} MODE MONITOR"));
    }
    out.extend(clauses.citus_call(catalog, &name));
    out.extend(owners);
    for index in table.indexes.iter().filter(|i| i.is_public() && !i.constraint) {
        let definition = print::index_definition(catalog, &name, table, index, planner::bind::Style::Plain);
        out.push(clauses.definition(index, &definition));
    }
    out.extend(super::storage::statements(table, &quote_ident(&schema), &name));
    // After the indexes, since a foreign key may refer to one of its own table.
    for key in table.foreign_keys.iter().filter(|key| clauses.implied_key() != Some(*key)) {
        let definition = foreign_keys::definition(catalog, table, key);
        out.extend(
            definition
                .map(|text| format!("ALTER TABLE {name} ADD CONSTRAINT {} {text}", quote_ident(&key.name))),
        );
    }
    out.extend(super::partitions::attach_statements(catalog, &name, table));
    out.extend(super::row_security::statements(catalog, table, &name));
    out.extend(super::triggers::statements(catalog, table, &name));
    for comment in &table.comments {
        let on = match table.column(comment.column_id) {
            Some(column) => format!("COLUMN {name}.{}", quote_ident(&column.name)),
            None if comment.column_id == 0 => format!("TABLE {name}"),
            None => continue, // the column was dropped
        };
        out.push(format!("COMMENT ON {on} IS {}", quote_literal(&comment.text)));
    }
    out.join(";\n") + ";"
}

fn column_definition(
    column: &ColumnDescriptor,
    serial: Option<&'static str>,
    sequence: Option<&SequenceDescriptor>,
) -> String {
    let ty = serial.map_or_else(|| column.sql_type().to_string(), str::to_owned);
    let mut out = format!("{} {ty}{}", quote_ident(&column.name), super::collations::column_clause(column));
    if column.hidden {
        out += " NOT VISIBLE";
    }
    if column.not_null {
        out += " NOT NULL";
    }
    if column.identity != 0 {
        let kind = if column.identity == 1 { "ALWAYS" } else { "BY DEFAULT" };
        let options = sequence.map_or_else(String::new, |s| sequence_options(s, column.sql_type().id));
        out += &format!(" GENERATED {kind} AS IDENTITY");
        if !options.is_empty() {
            out += &format!(" ({})", options.trim_start());
        }
    } else if let Some(expression) = print::generation(column) {
        let kind = if column.is_virtual { "VIRTUAL" } else { "STORED" };
        out += &format!(" GENERATED ALWAYS AS ({}) {kind}", print::expression(&expression, true));
    } else if let Some(sql) = column.default_sql.as_ref().filter(|_| serial.is_none()) {
        out += &format!(" DEFAULT {sql}");
    }
    out
}

/// The type that makes the column with this very sequence.
fn serial_type(
    table: &TableDescriptor,
    column: &ColumnDescriptor,
    sequence: &SequenceDescriptor,
) -> Option<&'static str> {
    let ty = column.sql_type().id;
    let name = match ty {
        TypeId::INT2 => "smallserial",
        TypeId::INT4 => "serial",
        TypeId::INT8 => "bigserial",
        _ => return None,
    };
    let next = format!("{}'::regclass)", quote_ident(&sequence.name));
    let is_default =
        column.default_sql.as_ref().is_some_and(|d| d.starts_with("nextval('") && d.ends_with(&next));
    let is_plain = column.identity == 0
        && column.not_null
        && sequence.name == format!("{}_{}_seq", table.name, column.name)
        && sequence_options(sequence, ty).is_empty();
    (is_default && is_plain).then_some(name)
}

/// What of a sequence is not as it comes for a column of type `ty`, with a space in front of each.
fn sequence_options(s: &SequenceDescriptor, ty: TypeId) -> String {
    let own = relations::sequence_type(s);
    let (lowest, highest): (i64, i64) = match own {
        TypeId::INT2 => (i16::MIN.into(), i16::MAX.into()),
        TypeId::INT4 => (i32::MIN.into(), i32::MAX.into()),
        _ => (i64::MIN, i64::MAX),
    };
    let (min, max) = if s.increment > 0 { (1, highest) } else { (lowest, -1) };
    let start = if s.increment > 0 { s.min } else { s.max };
    let mut out = String::new();
    if own != ty {
        out += &format!(" AS {own}");
    }
    for (word, value, usual) in [
        ("START WITH", s.start, start),
        ("INCREMENT BY", s.increment, 1),
        ("MINVALUE", s.min, min),
        ("MAXVALUE", s.max, max),
        ("CACHE", s.cache, CACHE_DEFAULT),
    ] {
        if value != usual {
            out += &format!(" {word} {value}");
        }
    }
    if s.cycle {
        out += " CYCLE";
    }
    out
}
