//! Builds the messages of `pgoutput` from the events of a change stream.

use super::options::ValueFormat;
use super::table::{Table, Tables};
use crate::changes::{Change, Event};
use crate::pgoutput::{Column, Identity, Message, OldRow, Relation, Tuple, Value};
use bytes::BytesMut;
use catalog::storage::ReplicaIdentity;
use datum::Datum;
use router::wire::convert;
use router::wire::row::{Scratch, put_binary, put_text};
use tables::error::{SqlError, SqlResult};

/// Consumers know the types below this OID, and need a Type message for others.
const FIRST_NAMED_TYPE: u32 = 10_000;

/// The message for an event, after the descriptions that the consumer lacks.
pub(super) fn messages(tables: &mut Tables, values: ValueFormat, event: &Event) -> SqlResult<Vec<Message>> {
    let mut messages = Vec::with_capacity(1);
    let last = match event {
        Event::Begin { commit, .. } => {
            Message::Begin { commit: commit.lsn(), commit_micros: commit.micros(), xid: commit.xid() }
        }
        Event::Commit(commit) => {
            Message::Commit { commit: commit.lsn(), end: commit.end_lsn(), commit_micros: commit.micros() }
        }
        Event::Row { relation, change, .. } => {
            let table = tables.of(relation);
            describe(table, &mut messages)?;
            of_change(table, values, change)?
        }
        Event::Truncate { relations, cascades, restarts_identity, .. } => {
            relations.iter().try_for_each(|relation| describe(tables.of(relation), &mut messages))?;
            let relations = relations.iter().map(|relation| relation.id).collect();
            Message::Truncate { relations, cascade: *cascades, restart_identity: *restarts_identity }
        }
        Event::Resolved(_) => return Ok(messages),
    };
    messages.push(last);
    Ok(messages)
}

fn describe(table: &mut Table, messages: &mut Vec<Message>) -> SqlResult<()> {
    if std::mem::replace(&mut table.is_described, true) {
        return Ok(());
    }

    let relation = &table.relation;
    let sent = |name: &str| match table.eval.client_encoding {
        Some(encoding) if !name.is_ascii() => Err(SqlError::unsupported(format!(
            "the name \"{name}\" cannot be streamed in encoding {}",
            encoding.name()
        ))
        .with_hint("Use a consumer whose encoding is UTF8.")),
        _ => Ok(name.to_owned()),
    };

    let mut columns = Vec::new();
    for column in &relation.columns {
        let declared = column.ty.declared();
        if declared.id.0 >= FIRST_NAMED_TYPE {
            // As in PostgreSQL, a domain goes by the name of its base type.
            let named = if declared.id.is_domain() { column.ty.id } else { declared.id };
            let (schema, name) = table.catalog_name(named);
            messages.push(Message::Type { oid: declared.id.0, schema: sent(&schema)?, name: sent(&name)? });
        }
        columns.push(Column {
            is_key: column.is_key,
            name: sent(&column.name)?,
            type_oid: declared.id.0,
            typmod: declared.typmod,
        });
    }

    let identity = match relation.identity {
        ReplicaIdentity::PrimaryKey => Identity::Default,
        ReplicaIdentity::Full => Identity::Full,
        ReplicaIdentity::Nothing => Identity::Nothing,
        ReplicaIdentity::Index => Identity::Index,
    };
    let (schema, name) = (sent(&relation.schema)?, sent(&relation.name)?);
    messages.push(Message::Relation(Relation { id: relation.id, schema, name, identity, columns }));
    Ok(())
}

fn of_change(table: &Table, values: ValueFormat, change: &Change) -> SqlResult<Message> {
    let relation = table.relation.id;
    let is_whole = table.relation.identity == ReplicaIdentity::Full
        || !table.relation.columns.iter().any(|column| column.is_key);
    let old_row =
        |row: &[Datum]| tuple(table, values, row).map(if is_whole { OldRow::Full } else { OldRow::Key });

    Ok(match change {
        Change::Insert { new } => Message::Insert { relation, new: tuple(table, values, new)? },
        Change::Update { old, new, unchanged } => {
            let mut new = tuple(table, values, new)?;
            unchanged.iter().for_each(|at| new[*at] = Value::Unchanged);
            Message::Update { relation, old: old.as_deref().map(old_row).transpose()?, new }
        }
        Change::Delete { old: Some(old) } => Message::Delete { relation, old: old_row(old)? },
        Change::Delete { old: None } => return Err(SqlError::internal("a published deletion lacks its row")),
    })
}

fn tuple(table: &Table, format: ValueFormat, row: &[Datum]) -> SqlResult<Tuple> {
    /// Most rows fit, and their values then share one allocation.
    const ROW_BYTES: usize = 256;

    let (mut buffer, mut scratch) = (BytesMut::with_capacity(ROW_BYTES), Scratch::default());
    let mut tuple = Vec::with_capacity(row.len());
    for (value, column) in row.iter().zip(&table.relation.columns) {
        if value.is_null() {
            tuple.push(Value::Null);
            continue;
        }

        let ty = column.ty.id;
        let format = if datum::binary_format::exists_for(ty) { format } else { ValueFormat::Text };
        match format {
            ValueFormat::Text => put_text(&mut buffer, &mut scratch, &table.eval, ty, value)?,
            ValueFormat::Binary => put_binary(&mut buffer, &mut scratch, ty, value)?,
        }
        if let Some(encoding) = table.eval.client_encoding {
            convert::last_value(&mut buffer, 0, encoding, (format == ValueFormat::Binary).then_some(ty))?;
        }
        tuple.push(match format {
            ValueFormat::Text => Value::Text(buffer.split().freeze()),
            ValueFormat::Binary => Value::Binary(buffer.split().freeze()),
        });
    }
    Ok(tuple)
}
